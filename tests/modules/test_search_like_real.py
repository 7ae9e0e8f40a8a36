"""Random queries on random documents get the replies of the real module."""

import os
from random import Random

import pytest

from pyredis_cluster import Server
from tests.modules import random_search
from tests.modules.recorded import Talk, notation, real_modules

pytestmark = [pytest.mark.slow, pytest.mark.real_server]

SEEDS = range(int(os.environ.get("PYREDIS_TEST_SEARCH_SEEDS", "4")))


@pytest.fixture(scope="module")
def ports():
    with real_modules() as real, Server(redis_version="7.4", modules="all") as ours:
        yield real.port, ours.port


@pytest.fixture
def ask_both(ports, seed, is_json):
    """Fill both servers. The result sends a request to both, and compares the replies."""
    with Talk(ports[0], 2 + seed % 2) as real, Talk(ports[1], 2 + seed % 2) as ours:

        def ask(*request, mark=""):
            expected = notation(real.ask(*request), mark)
            # The real parser refuses a few valid queries with many brackets.
            if not expected.startswith("-Syntax error"):
                assert notation(ours.ask(*request), mark) == expected, f"{request}"

        ask("FLUSHALL")
        for request in [random_search.creation(is_json), *random_search.writes(Random(seed), 40, is_json)]:
            ask(*request)
        yield ask


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("is_json", [False, True], ids=["hash", "json"])
class TestRandomRequests:
    def test_documents(self, ask_both, seed):
        random = Random(seed)
        for _ in range(100):
            ask_both(*random_search.search(random))
            ask_both(*random_search.aggregation(random))

    @pytest.mark.parametrize("scorer", ["TFIDF", "BM25STD", "DISMAX"])
    def test_scores(self, ask_both, seed, scorer):
        """Within an intersection, the real module sometimes counts only one part of a union: none has one."""
        random = Random(seed)
        for _ in range(30):
            words = random.sample(random_search.WORDS[:9], random.randint(1, 3))
            text = random.choice([" ", "|"]).join(words + random.choice([[], ["@tag:{aa}"]]))
            options = ["WITHSCORES", "SCORER", scorer, "NOCONTENT", "LIMIT", 0, 100, "DIALECT", 2]
            ask_both("FT.SEARCH", "index", text, *options, *["VERBATIM"] * (text not in words), mark="%~~")
