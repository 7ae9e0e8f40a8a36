"""A page of a result reads the documents of that page, and is the same as that part of the whole result."""

import pytest

from pyredis_cluster.modules.search.index.index import Index
from pyredis_cluster.modules.search.index.tables import Numbers
from tests.support.inprocess import Harness

COUNT = 500


@pytest.fixture(scope="module")
def harness():
    harness = Harness(modules="all")
    harness.run(
        "FT.CREATE i SCHEMA t TEXT n NUMERIC SORTABLE v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2"
    )
    for number in range(COUNT):
        harness.run(f"HSET {number} t w{number} n {number * 7 % 100} v aa{chr(65 + number % 26)}a")
    harness.run("FT.INFO i")  # This indexes the last one.
    return harness


@pytest.fixture
def reads(monkeypatch):
    """The keys that were read."""
    keys, content = set(), Index.content
    monkeypatch.setattr(Index, "content", lambda index, key: keys.add(key) or content(index, key))
    return keys


@pytest.mark.parametrize(
    ("request_", "most"),
    [
        ("* LOAD 1 t", 15),
        ("* LOAD *", 15),
        ("-w3 ADDSCORES LOAD 1 t APPLY upper(@t) AS t", 15),
        ("* LOAD 2 t n APPLY @n+1 AS n FILTER @n%2", 30),
        ("* LOAD 2 t n FILTER @n==3||@n==4||@n==5", COUNT),
        ("* LOAD 1 t SORTBY 2 @n ASC", 15),
        ("* LOAD 1 t SORTBY 2 @n DESC", 15),
        ("*=>[KNN,400,@v,$v] PARAMS 2 v aaaa DIALECT 2 LOAD 1 t", 15),
    ],
)
def test_a_page_of_an_aggregation(harness, reads, request_, most):
    page = harness.run(f"FT.AGGREGATE i {request_} LIMIT 5 10")
    assert len(reads) <= most
    total, *rows = harness.run(f"FT.AGGREGATE i {request_} LIMIT 0 {COUNT}")
    assert page[1:] == rows[5:15]
    assert len(page) == 11
    assert "SORTBY" not in request_ or page[0] == total == COUNT


@pytest.mark.parametrize("request_", ["*", "* SORTBY n", "*=>[KNN,450,@v,$v] PARAMS 2 v aaaa DIALECT 2"])
def test_a_late_page_of_a_search(harness, reads, request_):
    page = harness.run(f"FT.SEARCH i {request_} LIMIT 400 10")
    assert len(reads) == 10
    total, *rows = harness.run(f"FT.SEARCH i {request_} LIMIT 0 {COUNT}")
    assert page == [total, *rows[800:820]]


def test_counting_reads_nothing(harness, reads):
    assert harness.run("FT.AGGREGATE i * LOAD * LIMIT 0 0") == [COUNT]
    assert not reads


def test_a_wide_range_is_not_listed_for_a_few_documents(harness, monkeypatch):
    monkeypatch.delattr(Numbers, "between")
    assert len(harness.run("FT.AGGREGATE i @n:[1,inf] LIMIT 0 10")) == 11
    assert harness.run("FT.SEARCH i @n:[1,inf] INKEYS 3 0 1 none NOCONTENT") == [1, b"1"]
