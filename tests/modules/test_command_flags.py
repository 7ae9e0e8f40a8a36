"""As Redis 8.10, the commands of modules have the flags and tips that clients have recorded."""

import pytest

from pyredis_cluster import Server
from tests.modules.recorded import Talk, notation

FLAGS_AND_TIPS = {
    "FT.SEARCH": "readonly dont_cache",
    "FT.CREATE": "write denyoom dont_cache",
    "FT.SUGGET": "readonly",
    "JSON.GET": "readonly",
    "JSON.DEBUG": "readonly movablekeys dont_cache",
    "JSON.TOGGLE": "write",
    "TS.RANGE": "readonly",
    "TS.MRANGE": "readonly dont_cache",
    "TS.READ": "readonly dont_cache",
    "TS.CREATERULE": "write fast",
    "CMS.INFO": "readonly dont_cache",
    "TOPK.COUNT": "readonly",
    "TDIGEST.MERGE": "write denyoom movablekeys",
}


@pytest.fixture(scope="module")
def talk():
    with Server(redis_version="8.10") as server, Talk(server.port) as talk:
        yield talk


@pytest.mark.parametrize(("name", "expected"), FLAGS_AND_TIPS.items())
def test_a_command_has_the_recorded_flags_and_tips(talk, name, expected):
    (described,) = talk.ask("COMMAND", "INFO", name).items
    shown = {each.text.decode() for each in [*described.items[2].items, *described.items[7].items]}
    assert shown == {"module", *expected.split()}


@pytest.mark.parametrize(
    ("line", "keys"),
    [("TDIGEST.MERGE a 2 b c OVERRIDE", '["a" "b" "c"]'), ("JSON.DEBUG MEMORY a $", '["a"]')],
)
def test_movable_keys_are_found(talk, line, keys):
    assert notation(talk.ask("COMMAND", "GETKEYS", *line.split())) == keys


@pytest.mark.parametrize(("version", "reply"), [("8.0", "-ERR Write commands"), ("8.10", "[:0]")])
def test_topk_count_becomes_a_read(version, reply):
    with Server(redis_version=version) as server, Talk(server.port) as talk:
        talk.ask("TOPK.RESERVE", "top", "1")
        script = "return redis.call('TOPK.COUNT', KEYS[1], 'x')"
        assert notation(talk.ask("EVAL_RO", script, "1", "top")).startswith(reply)
