"""What Redis 8.8 adds, compared with the real server under seeded random requests, and exchanged with it."""

from __future__ import annotations

import re
from random import Random

import pytest

from tests.support.digests import bulk
from tests.support.nodes import reading, started
from tests.support.replicating import follow, info, wait_for_link, wait_for_replicas, wait_until
from tests.support.servers import REDIS_8_8
from tests.support.wire import parse

pytestmark = pytest.mark.real_server

OURS = "ours-8.8"
TOP = (1 << 64) - 2
WORDS = {
    "array": ["a1", "a2", "a3"],
    "index": [*map(str, range(24)), "100", "4095", "4096", "9000000", str(1 << 63), str(TOP), "-1", "+03"],
    "near": list(map(str, range(24))),
    "value": [
        *[
            "a",
            "Ab",
            "abc",
            "1",
            "-7",
            "2.5",
            "1.0",
            "-0.0",
            "0.1",
            "1e30",
            "inf",
            "007",
            "9223372036854775807",
        ],
        "long" * 9,
    ],
    "number": ["1", "-3", "20", "0", "9223372036854775807", "-9223372036854775808", "1.5", "x"],
    "id": list(map(str, range(1, 9))),
    "field": ["f", "g", "a|b"],
    "re": [
        *[
            r"a",
            r"b",
            r".",
            r"^",
            r"$",
            r"*",
            r"+",
            r"?",
            r"(",
            r")",
            r"(a)",
            r"[a-c]",
            r"[^1]",
            r"[[:digit:]]",
            r"\d",
            r"\.",
            r"\<",
            r"\>",
            r"(?i)",
            r"[",
            r"1",
        ],
        "|",
        "{2}",
        "",
        "",
    ],
}
"""In templates, braces have one of these names, or alternatives."""
ARRAYS = [
    "ARSET {array} {index} {value} {|a|a b c d e f g h i j k l}",
    "ARMSET {array} {index} {value} {near} {value}",
    "ARINSERT {array} {value} {|b}",
    "ARRING {array} {0|1|3|8|8|30} {value} {|b c}",
    "ARSEEK {array} {index}",
    "{ARDEL|ARDELRANGE|ARMGET} {array} {index} {index} {||1}",
    "ARGET {array} {index}",
    "ARGETRANGE {array} {near} {near}",
    "{ARLEN|ARCOUNT|ARNEXT|TYPE|OBJECT ENCODING} {array}",
    "ARLASTITEMS {array} {0|2|5|99} {|REV}",
    "ARSCAN {array} {index} {index} {|LIMIT 2|LIMIT 0}",
    "AROP {array} {index} {index} {SUM|MIN|MAX|AND|OR|XOR|USED|MATCH a}",
    "ARGREP {array} {-|+|3} {-|+|30} {EXACT|MATCH|GLOB} {a|A*|1} {|MATCH b} {|AND|OR} {|NOCASE|WITHVALUES}",
    "ARGREP {array} - + RE {re}{re}{re}{re} {|NOCASE|LIMIT 1}",
    "COPY {array} {array} REPLACE",
]
OTHERS = [
    "INCREX {n1|n2} {|BYINT 5|BYINT -9|BYFLOAT 0.25} {|SATURATE} {|LBOUND 0} {|UBOUND 20} "
    "{|EXAT 4000000000|PXAT 5000000000000|PXAT 1|PERSIST} {||ENX}",
    "INCREX {n1|n2} {BYINT|BYFLOAT} {number} {LBOUND|UBOUND} {number} {|SATURATE}",
    "{GET|PEXPIRETIME|OBJECT ENCODING|DEL} {n1|n2}",
    "SET {n1|n2} 3 PXAT 1 {|GET|NX}",
    "{ZCOUNT z1 0x1 9|COMMAND GETKEYS PFMERGE d|HGETEX h FNX FIELDS 1 f}",
    "XADD x {id} f v",
    "XGROUP CREATE x g 0",
    "XREADGROUP GROUP g {c|d} COUNT 2 STREAMS x {>|0}",
    "XNACK x g {SILENT|FAIL|FATAL} IDS 2 {id} {id} {|FORCE} {||RETRYCOUNT 4}",
    "XCLAIM x g {c|d} {0|3600000} {id} {|JUSTID}",
    "XAUTOCLAIM x g c 3600000 {id} COUNT 1",
    "{XACK x g|XACKDEL x g ACKED IDS 1} {id}",
    "XPENDING x g",
    "ZADD {z1|z2} {id} {field}",
    "{ZUNION|ZINTER} 2 z1 z2 {|WEIGHTS 2 3} AGGREGATE COUNT {|AGGREGATE MAX} WITHSCORES",
    "{ZUNIONSTORE|ZINTERSTORE} z3 2 z1 z2 AGGREGATE COUNT",
    "{HSET|HSETNX|HINCRBY|HINCRBYFLOAT} h {field} 1",
    "HDEL h {field} {field}",
    "{HEXPIREAT h 4000000000|HEXPIRE h 0|HPERSIST h|HGETDEL h} FIELDS 2 f {g|no}",
    "HGETEX h {EXAT 4000000000|PXAT 1|PERSIST} FIELDS 2 f g",
    "HSETEX h {|EXAT 4000000000|PXAT 1} FIELDS 2 f 1 g 2",
]


def requests(seed, templates, count=1500):
    choice = Random(seed).choice
    return [
        re.sub(r"\{(.*?)\}", lambda match: choice(WORDS.get(match[1]) or match[1].split("|")), each).split()
        for each in (choice(templates) for _ in range(count))
    ]


def load(client, seed):
    # Reading a consumer's history counts deliveries, but is not propagated.
    sent = requests(seed, ARRAYS + OTHERS, 400)
    client.pipeline(each for each in sent if (each[0], each[-1]) != ("XREADGROUP", "0"))
    client.pipeline([("XADD", "x", "*", "f", "v"), ("ARINSERT", "big", *range(600))])
    newest = parse(client.call("XREVRANGE", "x", "+", "-", "COUNT", 1)).items[0].items[0].value
    assert client.call("XNACK", "x", "g", "FATAL", "IDS", 1, newest, "FORCE") == b":1\r\n"


def contents(client):
    """The arrays and counters, and the pending entries without their times."""
    arrays = [*WORDS["array"], "big"]
    reads = [each for key in arrays for each in (("ARSCAN", key, 0, TOP), ("ARNEXT", key))]
    reads += [(command, key) for key in ("n1", "n2") for command in ("GET", "PEXPIRETIME")]
    pending = [each.items for each in parse(client.call("XPENDING", "x", "g", "-", "+", 99)).items]
    return client.pipeline(reads), [(each[0].value, each[1].value, each[3].value) for each in pending]


@pytest.fixture(scope="module")
def both():
    with started(OURS, REDIS_8_8) as nodes:
        yield nodes


def assert_same_replies(both, sent):
    replies = zip(sent, *(node.client.pipeline(sent) for node in both), strict=True)
    assert [(" ".join(request), ours, real) for request, ours, real in replies if ours != real][:8] == []


@pytest.mark.parametrize("resp", [2, 3])
@pytest.mark.parametrize("templates", [ARRAYS, OTHERS], ids=["arrays", "others"])
def test_replies_and_events_are_equal(both, templates, resp):
    events = []
    with both[0].server.connect() as ours, both[1].server.connect() as real:
        for node, listener in zip(both, (ours, real), strict=True):
            node.client.pipeline(
                [("HELLO", resp), ("FLUSHALL",), ("CONFIG", "SET", "notify-keyspace-events", "AESTIV")]
            )
            listener.call("PSUBSCRIBE", "__*")
        assert_same_replies(both, requests(resp, templates))
        for listener in ours, real:
            events.append([listener.call("PING")])
            while b"pong" not in events[-1][-1]:
                events[-1].append(listener.read())
    assert events[0] == events[1]
    assert len(events[0]) > 100


def test_arrays_have_the_same_payloads_and_slices(both):
    sent = [["FLUSHALL"], ["CONFIG", "SET", "rdbcompression", "no"]]
    sent += ["ARMSET", "d", "1", "a", "70", "2.5"], ["DEBUG", "DIGEST"]
    sent += requests("payloads", [*ARRAYS[:6], "DUMP {array}"], 500)
    growing = [["ARSET", "w", str(index), "v"] for index in (*range(900, 0, -70), 4095, 5000, 1 << 40)]
    for change in [*growing, *(["ARDEL", "w", each[2]] for each in growing)]:
        sent += change, ["ARINFO", "w", "FULL"]
    assert_same_replies(both, sent)


def test_released_entries_are_claimed_first_and_in_order(both):
    sent = [["FLUSHALL"], *(["XADD", "x", each, "f", "v"] for each in "1234")]
    sent += map(
        str.split, ["XGROUP CREATE x g 0", "XREADGROUP GROUP g c STREAMS x >", "XNACK x g FAIL IDS 2 4 2"]
    )
    assert_same_replies(both, sent)
    for node in both:
        assert b"nacked-count\r\n:2\r\n" in node.client.call("XINFO", "STREAM", "x", "FULL")
        claimed = node.client.call(*["XREADGROUP", "GROUP", "g", "d", "CLAIM", "0", "STREAMS", "x", ">"])
        assert re.findall(rb"(\d)-0", claimed) == [b"4", b"2", b"1", b"3"]


@pytest.mark.parametrize("names", [(OURS, REDIS_8_8), (REDIS_8_8, OURS)], ids="-to-".join)
def test_data_is_exchanged(names):
    """By full sync, replication, DUMP, and the AOF after a rewrite with and without the RDB preamble."""
    options = ("--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync", "no")
    with started(*names, options=options) as (primary, replica):
        writer, copy = primary.client, replica.client
        load(writer, "full sync")
        follow(copy, primary.port)
        wait_for_link(copy)
        for preamble in "yes", "no":
            writer.pipeline([("CONFIG", "SET", "aof-use-rdb-preamble", preamble), ("BGREWRITEAOF",)])
            wait_until(lambda: info(writer, "persistence")["aof_rewrite_in_progress"] == "0")
            load(writer, preamble)
            wait_for_replicas(writer, copy)
            assert contents(copy) == contents(writer)
            with reading(names[1], primary.server.directory, *options) as reader:
                assert contents(reader.client) == contents(writer)
        assert info(copy, "stats")["unexpected_error_replies"] == "0"
        follow(copy, None)
        for key in "big", "x":
            assert copy.call("RESTORE", key, 0, bulk(writer.call("DUMP", key)), "REPLACE") == b"+OK\r\n"
        assert contents(copy) == contents(writer)
