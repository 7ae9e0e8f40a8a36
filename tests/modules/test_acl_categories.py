"""The commands of modules have the ACL categories of Redis 8's command reference."""

import pytest

from pyredis_cluster import Server
from tests.modules.recorded import Talk, notation

DOCUMENTED = {
    "FT.CREATE": "@search",
    "FT.INFO": "@search",
    "FT.SEARCH": "@search @read",
    "FT.DROPINDEX": "@search @write @dangerous @slow",
    "FT._LIST": "@search @admin @slow",
    "FT.CONFIG": "@search @admin",
    "JSON.SET": "@json @write",
    "TS.GET": "@timeseries @read @fast",
    "BF.RESERVE": "@bloom @write @fast",
    "TOPK.COUNT": "@topk @read",
    "TDIGEST.CDF": "@tdigest @read @fast",
    "BF.SCANDUMP": "@bloom @read",
    "CMS.INCRBY": "@cms @write",
}


def categories_of(talk, name):
    (described,) = talk.ask("COMMAND", "INFO", name).items
    return {each.text.decode() for each in described.items[6].items}


@pytest.mark.parametrize("version", ["8.0", "8.10"])
def test_redis_8_has_the_documented_categories(version):
    with Server(redis_version=version) as server, Talk(server.port) as talk:
        for name, categories in DOCUMENTED.items():
            assert categories_of(talk, name) == set(categories.split()), name
        assert '"FT.SEARCH"' in notation(talk.ask("ACL", "CAT", "search"))


def test_redis_stack_has_only_the_category_that_stored_users_may_name():
    with Server(redis_version="7.4", modules="all") as server, Talk(server.port) as talk:
        for name in DOCUMENTED:
            expected = {"@search"} if name.startswith("FT.") else set()
            assert categories_of(talk, name) == expected, name


def test_reading_and_writing_does_not_include_managing_indexes():
    with Server(redis_version="8.0") as server, Talk(server.port) as talk:
        talk.ask("FT.CREATE", "index", "SCHEMA", "text", "TEXT")
        talk.ask("ACL", "SETUSER", "default", "-@all", "+@read", "+@write", "-@dangerous", "+ft._list")
        assert notation(talk.ask("FT.SEARCH", "index", "*")) == "[:0]"
        assert notation(talk.ask("FT._LIST")) == "[+index]"
        for line in "FT.INFO index", "FT.CREATE other SCHEMA text TEXT", "FT.DROPINDEX index":
            assert "NOPERM" in notation(talk.ask(*line.split()))
