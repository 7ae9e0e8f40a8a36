"""What transcripts of JSON do not show: events, limits, versions, kept data, and damaged input."""

import contextlib
import json
from random import Random

import pytest
import redis

from pyredis_cluster import Server
from pyredis_cluster.keyspace.types.module_value import Fields
from pyredis_cluster.modules.json.dialects import parse_path
from pyredis_cluster.modules.json.text import compact
from pyredis_cluster.modules.json.value import Document, Reader
from tests.modules import test_json_properties as generated
from tests.modules.recorded import Talk, notation, real_modules
from tests.support.replicating import wait_until
from tests.support.servers import our_program, running

TEXT = '{"a":[1,-0.0,1e21,18446744073709551615],"é":{"b":"\\n😀","c":null,"d":true}}'
OPTIONS = ("--enable-debug-command", "yes", "--repl-diskless-sync-delay", "0")
EVENTS = {
    'SET k $ {"n":1,"s":"","t":true,"a":[]}': "json.set",
    "SET k $.n 1 NX": "",
    "MSET k $.n 2": "json.mset",
    "MERGE k $.n 3": "json.merge",
    "NUMINCRBY k $.* 1": "json.numincrby",
    "NUMMULTBY k $.n 1": "json.nummultby",
    "NUMPOWBY k $.n 1": "json.numpowby",
    "NUMINCRBY k $.s 1": "",
    'STRAPPEND k $.s "x"': "json.strappend",
    "TOGGLE k $.t": "json.toggle",
    "ARRPOP k $.a": "",
    "ARRPOP k .a": "json.arrpop",
    "ARRAPPEND k $.a 1 2": "json.arrappend",
    "ARRINSERT k $.a 0 1": "json.arrinsert",
    "ARRTRIM k $.a 0 9": "json.arrtrim",
    "CLEAR k $.a": "json.clear",
    "CLEAR k $.a ": "",
    "FORGET k $.a": "json.del",
    "DEL k $.a": "",
    "DEL k": "json.del",
}


@pytest.fixture
def talk():
    with Server(modules="json") as server, Talk(server.port) as talk:
        yield talk


@pytest.mark.parametrize("make", [lambda: Server(modules="json"), real_modules], ids=["ours", "real"])
def test_events(make):
    with (
        make() as server,
        Talk(server.port) as talk,
        redis.Redis("127.0.0.1", server.port) as client,
        client.pubsub() as listener,
    ):
        talk.ask("CONFIG", "SET", "notify-keyspace-events", "Kd")
        listener.subscribe("__keyspace@0__:k")
        listener.get_message(timeout=5)
        for request, event in EVENTS.items():
            talk.ask(*f"JSON.{request}".split())
            talk.ask("PUBLISH", "__keyspace@0__:k", "end")
            for expected in [*event.split(), "end"]:
                assert listener.get_message(timeout=5)["data"].decode() == expected, request


def test_a_document_cannot_grow_too_deep_to_be_loaded(talk):
    talk.ask("JSON.SET", "k", "$", "[" * 127 + "]" * 127)
    innermost = "$" + "[0]" * 126
    for request in (["SET", "[[]]"], ["MERGE", "[[]]"], ["MSET", "[[]]"], ["ARRAPPEND", "[]"]):
        assert b"at most 127 levels" in talk.ask(f"JSON.{request[0]}", "k", innermost, request[1]).text
    assert notation(talk.ask("JSON.ARRAPPEND", "k", innermost, "1")) == "[:1]"
    assert talk.ask("RESTORE", "copy", 0, talk.ask("DUMP", "k").text).text == b"OK"
    assert talk.ask("JSON.GET", "copy", "SPACE", " ").text == b"[" * 127 + b"1" + b"]" * 127


@pytest.mark.parametrize(
    ("path", "error"),
    [
        ("$[?" + "(" * 5000, b"more than 32 nested"),
        ("$" + "[?@" * 5000, b"more than 32 nested"),
        ("$" + "[0,0,0,0,0,0,0,0]" * 30, b"too many steps"),
        ("$[" + "9" * 5000 + "]", b"Error occurred on position 2"),
    ],
    ids=["parentheses", "filters", "matches", "digits"],
)
def test_limits_of_paths(talk, path, error):
    talk.ask("JSON.SET", "k", "$", "[" * 40 + "]" * 40)
    assert error in talk.ask("JSON.GET", "k", path).text


ZEROS = json.dumps([0] * 5000)
LONG = json.dumps("x" * 40_000)
AGAIN = "[" + ",".join(["0"] * 5000) + "]"
COSTLY = {
    "set": (ZEROS, "SET", "k", "$[*]", ZEROS),
    "merge": (ZEROS, "MERGE", "k", "$[*]", ZEROS),
    "parts of mset": (ZEROS, "MSET", *["k", "$[:300]", ZEROS] * 3),
    "append": (json.dumps([[]] * 5000), "ARRAPPEND", "k", "$[*]", ZEROS),
    "strings": (json.dumps([""] * 5000), "STRAPPEND", "k", "$[*]", LONG),
    "one string": ('[""]', "STRAPPEND", "k", f"${AGAIN}", '"0123456789"'),
    "repeated match": (f"[{LONG}]", "GET", "k", f"${AGAIN}"),
    "repeated path": (LONG, "GET", "k", "FORMAT", "EXPAND", *["$"] * 5000),
    "repeated key": (LONG, "MGET", *["k"] * 2000, "$"),
    "indent": (ZEROS, "GET", "k", "INDENT", LONG),
    "recursion": ("[" * 100 + "]" * 100, "TYPE", "k", "..*..*..*..*..*"),
    "filters": ("[" * 100 + "]" * 100, "DEL", "k", "$..[?(@..[?(@..[?(@..*)])])]"),
    "patterns": (json.dumps(["x" * 40_000, *[0] * 5000]), "GET", "k", '$[?($[0]=~"y")]'),
}


@pytest.mark.parametrize("case", COSTLY)
def test_a_small_request_with_a_great_cost_is_refused(talk, case):
    document, name, *words = COSTLY[case]
    talk.ask("HELLO", 3)
    talk.ask("JSON.SET", "k", "$", document)
    assert b"too many" in talk.ask(f"JSON.{name}", *words).text[:100]
    assert json.loads(talk.ask("JSON.GET", "k").text) == json.loads(document)


def test_a_large_document_has_a_larger_budget(talk, monkeypatch):
    monkeypatch.setattr("pyredis_cluster.modules.json.budget._FREE_STEPS", 0)
    monkeypatch.setattr("pyredis_cluster.modules.json.budget._FREE_BYTES", 0)
    talk.ask("JSON.SET", "k", "$", json.dumps([{"a": {"b": n}} for n in range(100)]))
    assert len(json.loads(talk.ask("JSON.GET", "k", "$..*").text)) == 300
    assert talk.ask("JSON.GET", "k", "$..[?(@.b==7||@.b==9)].b").text == b"[7,9]"


def test_the_kept_size_follows_each_write(talk):
    for seed in range(200):
        random = Random(seed)
        talk.ask("JSON.SET", "key", "$", json.dumps(generated.node(random, 3)))
        talk.ask("MEMORY", "USAGE", "key")
        for _ in range(5):
            talk.ask(*generated.request(random))
        if talk.ask("COPY", "key", "cop", "REPLACE").text == b"1":
            assert talk.ask("MEMORY", "USAGE", "key") == talk.ask("MEMORY", "USAGE", "cop"), seed


def test_writes_that_the_real_module_gets_wrong(talk):
    talk.ask("JSON.SET", "k", "$", '{"a":{"a":[1,2,3]},"b":1}')
    assert talk.ask("JSON.NUMINCRBY", "k", "$[?(@==1)]", 1).text == b"[2]"
    assert notation(talk.ask("JSON.DEL", "k", "$.a.a[0,2,0]")) == ":2"
    assert talk.ask("JSON.SET", "k", "$..a", 0).text == b"OK"
    assert talk.ask("JSON.GET", "k").text == b'{"a":0,"b":2}'


def test_redis_8_has_the_module_and_its_acl_category():
    with Server(redis_version="8.2") as server, Talk(server.port) as talk:
        assert '"ReJSON" "ver" :80200' in notation(talk.ask("MODULE", "LIST"))
        talk.ask("ACL", "SETUSER", "default", "-@all", "+@json", "-@write")
        assert notation(talk.ask("JSON.GET", "k")) == "nil"
        assert talk.ask("JSON.SET", "k", "$", 1).text.startswith(b"NOPERM")


def test_other_modules_read_documents():
    reader, document = Reader((7, 4)), Document({"a": {"b": [1e-5]}})
    paths = [reader.path(text) for text in (b"$.a.b", b"a.b", b"$..b")]
    assert [path.select(reader.root_of(document)) for path in paths] == 3 * [[[1e-5]]]
    assert [path.is_single for path in paths] == [True, True, False]
    assert reader.text_of([1e-5]) == b"[0.00001]"


def damaged(random, text):
    pieces = [bytes([byte]) for byte in text]
    for _ in range(random.randint(1, 3)):
        pieces[random.randrange(len(pieces))] = random.choice([b"", b"\xff", b"\\ud8", b"e999", *pieces])
    return b"".join(pieces)


def test_damaged_paths_and_values_raise_only_value_errors():
    accepted = 0
    for random in map(Random, range(1500)):
        with contextlib.suppress(ValueError):
            path = parse_path(damaged(random, generated.path(random, is_written=False).encode()), (7, 4))
            accepted += 1
            path.select(generated.node(random, 3))
        try:
            document = Document.load(Fields([damaged(random, TEXT.encode())], random.choice([0, 2, 3, 3, 3])))
        except ValueError:
            continue
        Document.load(Fields([compact(document.root)], 3))
        accepted += 1
    assert 300 < accepted < 2000


@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_documents_are_kept_in_files(preamble):
    options = ("--modules", "json", "--appendonly", "yes", "--aof-use-rdb-preamble", preamble, *OPTIONS)
    with running(our_program("7.4"), *options) as server, Talk(server.port) as talk:
        talk.ask("JSON.SET", "rewritten", "$", TEXT)
        talk.ask("BGREWRITEAOF")
        wait_until(lambda: b"aof_rewrite_in_progress:0" in talk.ask("INFO", "persistence").text)
        talk.ask("JSON.MERGE", "appended", "$", TEXT)
        for loading in ("LOADAOF", "RELOAD"):
            assert talk.ask("DEBUG", loading).text == b"OK"
            assert [talk.ask("JSON.GET", key).text.decode() for key in ("rewritten", "appended")] == [
                TEXT
            ] * 2


@pytest.mark.parametrize("real_sends", [True, False])
def test_exchange_with_the_real_module(real_sends):
    with real_modules(*OPTIONS) as real, running(our_program("7.4"), "--modules", "all", *OPTIONS) as ours:
        ports = (real.port, ours.port) if real_sends else (ours.port, real.port)
        with Talk(ports[0]) as source, Talk(ports[1]) as target:
            for key in ("dumped", "migrated"):
                source.ask("JSON.SET", key, "$", TEXT)
            target.ask("RESTORE", "dumped", 0, source.ask("DUMP", "dumped").text)
            source.ask("MIGRATE", "127.0.0.1", ports[1], "migrated", 0, 5000)
            assert [target.ask("JSON.GET", key).text.decode() for key in ("dumped", "migrated")] == [TEXT] * 2
            target.ask("FLUSHALL")
            target.ask("REPLICAOF", "127.0.0.1", ports[0])
            wait_until(lambda: target.ask("JSON.GET", "dumped").text == TEXT.encode())
            source.ask("JSON.NUMINCRBY", "dumped", "$.a[0]", 41)
            wait_until(lambda: target.ask("JSON.GET", "dumped", "a[0]").text == b"42")
