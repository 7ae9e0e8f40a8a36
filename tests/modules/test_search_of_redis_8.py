"""What Search has gained since 2.10.5. The expected replies follow the documentation and tests of clients."""

from contextlib import contextmanager
from shlex import split

import pytest

from pyredis_cluster import Server
from tests.modules.recorded import Talk, notation

DATA = [
    "FT.CREATE i SCHEMA text TEXT name TEXT NOSTEM tag TAG CASESENSITIVE n NUMERIC SORTABLE"
    " v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2",
    "HSET a text 'medical cats need much care' name walk tag 'lord of the rings' n 2 v aaa?",
    "HSET b text lung tag 'New York' n 1 v aab?",
    "HSET c text heart name '\\+4912' v aac?",
    "FT.CREATE j ON JSON SCHEMA $.t AS t TAG",
    """JSON.SET d $ '{"t":""}'""",
    """JSON.SET e $ '{"t":"x"}'""",
]


@contextmanager
def asking(port, resp=2):
    with Talk(port, resp) as talk:
        yield lambda line: notation(talk.ask(*split(line)))


@contextmanager
def filled(version, resp=2):
    with Server(redis_version=version, modules="all") as server, asking(server.port, resp) as ask:
        for line in DATA:
            ask(line)
        yield ask


@pytest.fixture(scope="module")
def ask_stack():
    with filled("7.4") as ask:
        yield ask


@pytest.fixture(scope="module")
def ask_8_0():
    with filled("8.0") as ask:
        yield ask


@pytest.mark.parametrize(
    ("query", "old", "new"),
    [
        ("a|medical|lung", 1, 2),
        ("the|(medical care)|lung", 0, 2),
        ("(medical cats)=>{$slop:0} care", 0, 1),
        ("@tag:{lord of the rings}", 0, 1),
        ("@tag:{New York}", 0, 1),
        ("@name:walking", 1, 0),
        ("walking", 1, 0),
        ("-cat", 3, 2),
        ("cat=>[KNN 1 @v $q]", 0, 1),
        ("*at", 1, 0),
        ("*912", 1, 1),
    ],
)
def test_old_bugs_of_queries(ask_stack, ask_8_0, query, old, new):
    request = f"FT.SEARCH i '{query}' LIMIT 0 0 PARAMS 2 q aaa? DIALECT 2"
    assert ask_stack(request) == f"[:{old}]"
    assert ask_8_0(request) == f"[:{new}]"


@pytest.mark.parametrize(
    ("words", "old", "new"),
    [
        ("i * GROUPBY 0 REDUCE FIRST_VALUE 3 @text BY @n AS x", "heart", "lung"),
        ("i lung APPLY day(4200000000) AS x", "4200076800", "4199990400"),
        ("""j * LOAD 1 t FILTER '@t!="x"' GROUPBY 0 REDUCE COUNT 0 AS x DIALECT 3""", "2", "1"),
    ],
)
def test_old_bugs_of_aggregations(ask_stack, ask_8_0, words, old, new):
    assert ask_stack(f"FT.AGGREGATE {words}") == f'[:1 ["x" "{old}"]]'
    assert ask_8_0(f"FT.AGGREGATE {words}") == f'[:1 ["x" "{new}"]]'


def test_an_empty_text_is_not_grouped_with_zero(ask_8_0):
    assert ask_8_0("FT.AGGREGATE j * APPLY case(@t,0,@t) AS x GROUPBY 1 @x") == '[:2 ["x" ""] ["x" "0"]]'
