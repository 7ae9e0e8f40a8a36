"""No request makes Search raise anything but an error reply, and its limits hold."""

import os
import re
from functools import cache
from random import Random

import pytest

from pyredis_cluster.modules.search import Search
from pyredis_cluster.modules.search.text.similarity import distances_of_prefixes
from pyredis_cluster.protocol.words import split_words
from tests.modules.recorded import TRANSCRIPTS, sections_of
from tests.support.inprocess import Harness

ROUNDS = int(os.environ.get("PYREDIS_TEST_DAMAGES", "3"))
PIECES = [
    *b"( ) [ ] { } | - ~ * % \" ' \\ @ $ : ; => , ^ ! \xff \0".split(b" "),
    *(b"@t:", b"@n", b"@g:{", b"w'", b"ismissing(", b"inf", b"nan", b"1e999", b"-1", b"0"),
    *(b"", b" ", b"9" * 30, b"18446744073709551615", b"9223372036854775807", b"1e308", b"AS", b"NULL"),
]


def damaged(words, random):
    at, piece = random.randrange(1, len(words)), random.choice(PIECES)
    cut = random.randint(0, len(words[at]))
    word = words[at]
    options = [[], [piece], [word, word], [word[:cut] + piece + word[cut:]], [word[:cut] + word[cut + 1 :]]]
    return [*words[:at], *random.choice(options), *words[at + 1 :]]


@pytest.fixture
def harness():
    harness = Harness(modules="all")
    harness.run("FT.CREATE i SCHEMA t TEXT n NUMERIC SORTABLE")
    harness.run("HSET a t word n 1")
    return harness


@pytest.mark.parametrize("version", ["7.4", "8.6"])
def test_damaged_requests_of_the_transcripts(version):
    """A handler that raises anything but CommandError fails the test."""
    random, harness, count = Random(version), Harness(redis_version=version, modules="all"), 0
    for path in sorted(TRANSCRIPTS.glob("search*.txt")):
        for lines in sections_of(path).values():
            harness.run("SELECT 0")
            harness.run("FLUSHALL")
            for line in [line.partition(" ")[2] for line in lines if line.startswith(">")]:
                words = split_words(line.encode())
                harness.run(*words)
                for _ in range(ROUNDS if len(words) > 1 else 0):
                    harness.run(*damaged(words, random))
                    count += 1
    assert count > 1000


@pytest.mark.parametrize(
    ("words", "cause"),
    [
        (["FT.SEARCH", "i", "(" * 5000 + "word" + ")" * 5000], "nested more than 80 levels"),
        (["FT.SEARCH", "i", "-" * 5000 + "word", "DIALECT", "2"], "nested more than 80 levels"),
        (["FT.SEARCH", "i", "a|" * 60_000 + "a"], "more than 100000 parts"),
        (["FT.AGGREGATE", "i", "*", "APPLY", "(" * 100 + "1" + ")" * 100], "nested more than 50 levels"),
        (["FT.AGGREGATE", "i", "*", "APPLY", "1 + " * 200 + "1"], "more than 300 parts"),
        (["FT.AGGREGATE", "i", "*", *["FILTER", "1"] * 300], "limited to 200 steps"),
        (
            ["FT.CREATE", "j", "LANGUAGE", "chinese", "SCHEMA", "t", "TEXT"],
            "LANGUAGE chinese is not supported",
        ),
        (
            ["FT.AGGREGATE", "i", "*", "APPLY", "split('a,b')", "AS", "x", "GROUPBY", "21", *["@x"] * 21],
            "limited to 1000000 groups",
        ),
        (
            [
                "FT.AGGREGATE",
                "i",
                "*",
                "APPLY",
                "'a'",
                "AS",
                "x",
                *["APPLY", "format('%s%s', @x, @x)", "AS", "x"] * 25,
            ],
            "format are limited to 16777216 bytes",
        ),
        (["FT.AGGREGATE", "i", "*", "APPLY", f"timefmt(0, '{'%c' * 600}')"], "date is limited to 1023 bytes"),
        (["FT.ADD", "i", "a", "1", "FIELDS", "t", "x"], "FT.ADD is not supported"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_what_exceeds_a_limit_or_is_left_out_is_refused_by_name(harness, words, cause):
    assert re.search(cause, str(harness.run(*words)))


def test_the_deepest_query_runs(harness):
    query = "(x|(word " * 39 + "word" + "))" * 39
    assert harness.run("FT.SEARCH", "i", query, "NOCONTENT", "WITHSCORES", "EXPLAINSCORE", "DIALECT", "2")[
        :2
    ] == [1, b"a"]


def test_a_long_fuzzy_term_takes_linear_time(harness):
    harness.run("HSET", "long", "t", "ab" * 15_000)
    assert harness.run("FT.SEARCH", "i", "%%" + "ba" * 15_000 + "%%", "NOCONTENT") == [1, b"long"]


def test_edit_distances_are_those_of_the_definition():
    @cache
    def distance(first, second):
        if not first or not second:
            return len(first + second)
        replacing = distance(first[1:], second[1:]) + (first[0] != second[0])
        return min(replacing, distance(first[1:], second) + 1, distance(first, second[1:]) + 1)

    random = Random(1)
    for _ in range(3000):
        wanted, text = ("".join(random.choices("ab", k=random.randrange(9))) for _ in range(2))
        most = random.randint(1, 4)
        distances = distances_of_prefixes(wanted, text, most)
        for length, found in enumerate(distances + [most + 1] * (len(text) + 1 - len(distances))):
            assert min(found, most + 1) == min(distance(wanted, text[:length]), most + 1)


def test_lists_of_lists_cannot_grow_without_end(harness):
    copy = f"APPLY split('{','.join(map(str, range(1000)))}') AS k GROUPBY 1 @k REDUCE FIRST_VALUE 1 @x AS x"
    step = f"{copy} GROUPBY 0 REDUCE RANDOM_SAMPLE 2 @x 1000 AS x "
    reply = harness.run(*f"FT.AGGREGATE i * APPLY 1 AS x {step * 3}".split())
    assert "steps of a request are limited" in str(reply)


@pytest.mark.parametrize(
    "last",
    ["APPLY @x AS y", "FILTER strlen(@x)", "GROUPBY 0 REDUCE FIRST_VALUE 1 @x AS x"],
)
def test_the_limit_on_texts_counts_all_rows_and_steps(last):
    """Each text of 8 MB is allowed, but not forty of them."""
    harness = Harness(redis_version="8.6", modules="all")
    harness.run("FT.CREATE i SCHEMA n NUMERIC")
    harness.run("HSET a n 1")
    doubling = "APPLY 'a' AS x " + "APPLY format('%s%s',@x,@x) AS x " * 23
    assert "steps of a request are limited" in str(
        harness.run(f"FT.AGGREGATE i * {doubling} {f'{last} ' * 40}")
    )
    for number in range(40):
        harness.run(f"HSET {number} n 1")
    assert "steps of a request are limited" in str(harness.run(f"FT.AGGREGATE i * {doubling} FILTER 0"))


@pytest.mark.parametrize("row", [" 1", " aa*", "|@g:{a}|b"])
def test_a_long_row_is_not_too_deep(harness, row):
    assert harness.run("FT.SEARCH", "i", "@n:[5 6]" + row * 1000, "DIALECT", "2") == [0]


def test_a_pattern_stands_for_200_terms_at_most(harness):
    for number in range(250):
        harness.run("HSET", f"key{number}", "t", f"term{number}")
    assert harness.run("FT.SEARCH i term* LIMIT 0 0") == [200]


def test_the_listed_commands_are_the_declared_ones():
    [commands] = Search.declarations()
    assert sorted(Search.names_in((8, 10))) == sorted(each.name.lower().encode() for each in commands.added)
