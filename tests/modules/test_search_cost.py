"""A page of a result reads only its own documents, and a look-up of words reads only those near them."""

from itertools import product

import pytest
from sortedcontainers import SortedSet

from pyredis_cluster.modules.search.index.index import Index
from pyredis_cluster.modules.search.index.tables import Numbers
from pyredis_cluster.modules.search.query import matching
from pyredis_cluster.modules.search.suggestions import Suggestions
from pyredis_cluster.modules.search.text.similarity import similar_words
from tests.support.cost import lines_run, peak_bytes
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
        harness.run(f"FT.SUGADD suggestions w{number} 1")
        harness.run(f"FT.DICTADD words w{number}")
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


@pytest.mark.parametrize(
    "request_",
    [
        "FT.SPELLCHECK i other",
        "FT.SPELLCHECK i other TERMS INCLUDE words",
        "FT.SEARCH i %other%",
        "FT.SUGGET suggestions other FUZZY",
        "MEMORY USAGE suggestions",
    ],
)
def test_not_every_word_is_visited(harness, request_):
    assert not isinstance(harness.run(request_), Exception)
    assert lines_run(lambda: harness.run(request_)) < 4 * COUNT


@pytest.mark.parametrize(
    "request_", ["FT.DICTADD many new", "FT.DICTDEL many new", "FT.SPELLCHECK i w1 TERMS EXCLUDE many"]
)
def test_a_dictionary_is_not_copied(harness, request_):
    harness.run("FT.DICTADD many " + " ".join(map(str, range(5000))))
    harness.run(request_)
    assert peak_bytes(lambda: harness.run(request_)) < 40_000


def test_a_wildcard_tries_only_the_words_with_its_beginning(harness, monkeypatch):
    tried = []
    monkeypatch.setattr(matching, "compile_glob", lambda pattern: tried.append)
    harness.run("FT.SEARCH", "i", "w'w49?'", "DIALECT", "2")
    assert tried == [b"w49", *[b"w49%d" % digit for digit in range(10)]]


def test_the_size_of_suggestions_follows_their_changes():
    changed, fresh = Suggestions(), Suggestions()
    for text, payload in (b"a", b"x" * 100), (b"b", b""), (b"a", b"y"):
        changed.put(text, 1, payload)
    assert changed.delete(b"b")
    assert not changed.delete(b"b")
    fresh.put(b"a", 1, b"y")
    assert changed.copy().memory_bytes() == fresh.memory_bytes() > Suggestions().memory_bytes()


def distances(wanted, word):
    """The Levenshtein distance of `wanted` from each prefix of `word`, from the whole table."""
    text = word.decode("utf-8", "replace")
    row = list(range(len(text) + 1))
    for letter in wanted.decode("utf-8", "replace"):
        above, row = row, [row[0] + 1]
        for at, other in enumerate(text):
            row.append(min(above[at] + (letter != other), above[at + 1] + 1, row[at] + 1))
    return row


@pytest.mark.parametrize("wanted", [b"", b"a", b"aa\xc3\xa4", b"\xffa\xc3", b"a\xc3\xa4aaaa"])
def test_skipping_loses_no_similar_word(wanted):
    letters = b"", b"a", b"\xc3", b"\xa4", b"\xff", "\U0010ffff".encode()
    words, suggestions = SortedSet(map(b"".join, product(letters, repeat=4))), Suggestions()
    table = {word: distances(wanted, word) for word in words}
    for most in range(1, 5):
        assert list(similar_words(wanted, words, most)) == [each for each in words if table[each][-1] <= most]
    for word in words:
        suggestions.put(word, 1, b"")
    found = suggestions.best(wanted, len(words), is_fuzzy=True)
    assert {each.text for each in found} == {each for each in words if min(table[each]) <= 1}
