"""Commands of streams and consumer groups. The replies are those of Redis 7.2."""

from __future__ import annotations

from typing import Any

import hiredis
import pytest

from tests.support.inprocess import Harness


class Error(str):
    """The text of an error reply."""


DIALOGUES: dict[str, list[tuple[str, Any]]] = {
    "entries": [
        ("XADD s 1-1 a 1", b"1-1"),
        (
            "XADD s 1-1 a 1",
            Error("ERR The ID specified in XADD is equal or smaller than the target stream top item"),
        ),
        ("XADD s 0-0 a 1", Error("ERR The ID specified in XADD must be greater than 0-0")),
        ("XADD s 1-* b 2 c 3", b"1-2"),
        ("XADD s 2 d 4", b"2-0"),
        ("XADD s NOMKSTREAM 3-0 e 5", b"3-0"),
        ("XADD none NOMKSTREAM 3-0 e 5", None),
        ("XADD s MAXLEN 3 4-0 f 6", b"4-0"),
        ("XADD s MINID = 2 5-0 f 7", b"5-0"),
        ("XADD s MAXLEN ~ 100 LIMIT 5 6-0 f 8", b"6-0"),
        (
            "XADD s MAXLEN = 100 LIMIT 5 7-0 f 9",
            Error("ERR syntax error, LIMIT cannot be used without the special ~ option"),
        ),
        ("XADD s MAXLEN -1 7-0 f 9", Error("ERR The MAXLEN argument must be >= 0.")),
        ("XLEN s", 5),
        (
            "XRANGE s - +",
            [
                [b"2-0", [b"d", b"4"]],
                [b"3-0", [b"e", b"5"]],
                [b"4-0", [b"f", b"6"]],
                [b"5-0", [b"f", b"7"]],
                [b"6-0", [b"f", b"8"]],
            ],
        ),
        ("XRANGE s (3 5", [[b"4-0", [b"f", b"6"]], [b"5-0", [b"f", b"7"]]]),
        ("XRANGE s 2 + COUNT 1", [[b"2-0", [b"d", b"4"]]]),
        ("XRANGE s 9 + COUNT 0", None),
        ("XREVRANGE s + - COUNT 2", [[b"6-0", [b"f", b"8"]], [b"5-0", [b"f", b"7"]]]),
        ("XREVRANGE s (5 3-0", [[b"5-0", [b"f", b"7"]], [b"4-0", [b"f", b"6"]], [b"3-0", [b"e", b"5"]]]),
        ("XRANGE s x +", Error("ERR Invalid stream ID specified as stream command argument")),
        ("XDEL s 4-0 9-9", 1),
        ("XDEL s x", Error("ERR Invalid stream ID specified as stream command argument")),
        ("XTRIM s MAXLEN 2", 2),
        ("XTRIM s MINID 6", 1),
        ("XTRIM s", Error("ERR wrong number of arguments for 'xtrim' command")),
        ("XTRIM s FOO 1", Error("ERR syntax error")),
        ("XLEN s", 1),
        ("XSETID s 5", Error("ERR The ID specified in XSETID is smaller than the target stream top item")),
        ("XSETID s 20-1 ENTRIESADDED 30 MAXDELETEDID 5-0", b"OK"),
        (
            "XSETID s 20-1 ENTRIESADDED 0",
            Error("ERR The entries_added specified in XSETID is smaller than the target stream length"),
        ),
        ("XSETID none 1", Error("ERR no such key")),
        (
            "XINFO STREAM s",
            [
                b"length",
                1,
                b"radix-tree-keys",
                1,
                b"radix-tree-nodes",
                2,
                b"last-generated-id",
                b"20-1",
                b"max-deleted-entry-id",
                b"5-0",
                b"entries-added",
                30,
                b"recorded-first-entry-id",
                b"6-0",
                b"groups",
                0,
                b"first-entry",
                [b"6-0", [b"f", b"8"]],
                b"last-entry",
                [b"6-0", [b"f", b"8"]],
            ],
        ),
        ("XREAD COUNT 1 STREAMS s t 0 0", [[b"s", [[b"6-0", [b"f", b"8"]]]]]),
        ("XREAD STREAMS s $", None),
        (
            "XREAD STREAMS s 0 0",
            Error(
                "ERR Unbalanced 'xread' list of streams: for each stream key an ID or '$' must be specified."
            ),
        ),
        ("XREAD BLOCK x STREAMS s 0", Error("ERR timeout is not an integer or out of range")),
        (
            "XREAD STREAMS s >",
            Error(
                "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> "
                "<consumer> option."
            ),
        ),
    ],
    "groups": [
        ("XADD s 1 a 1", b"1-0"),
        ("XADD s 2 b 2", b"2-0"),
        ("XADD s 3 c 3", b"3-0"),
        ("XGROUP CREATE s g 0", b"OK"),
        ("XGROUP CREATE s g 0", Error("BUSYGROUP Consumer Group name already exists")),
        (
            "XGROUP CREATE none g 0",
            Error(
                "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may "
                "want to use the MKSTREAM option to create an empty stream automatically."
            ),
        ),
        ("XGROUP CREATE t g $ MKSTREAM", b"OK"),
        ("XGROUP CREATE s h $ ENTRIESREAD 3", b"OK"),
        ("XGROUP SETID s h 1 ENTRIESREAD 1", b"OK"),
        ("XGROUP SETID s none 1", Error("NOGROUP No such consumer group 'none' for key name 's'")),
        ("XGROUP CREATECONSUMER s g quiet", 1),
        ("XGROUP CREATECONSUMER s g quiet", 0),
        (
            "XREADGROUP GROUP g c1 COUNT 2 STREAMS s >",
            [[b"s", [[b"1-0", [b"a", b"1"]], [b"2-0", [b"b", b"2"]]]]],
        ),
        ("XREADGROUP GROUP g c2 NOACK STREAMS s >", [[b"s", [[b"3-0", [b"c", b"3"]]]]]),
        ("XREADGROUP GROUP g c1 STREAMS s 0", [[b"s", [[b"1-0", [b"a", b"1"]], [b"2-0", [b"b", b"2"]]]]]),
        (
            "XREADGROUP GROUP g c1 STREAMS s $",
            Error(
                "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the "
                "history of this consumer by specifying a proper ID, or use the > ID to get new "
                "messages. The $ ID would just return an empty result set."
            ),
        ),
        (
            "XREADGROUP GROUP none c1 STREAMS s >",
            Error("NOGROUP No such key 's' or consumer group 'none' in XREADGROUP with GROUP option"),
        ),
        ("XPENDING s g", [2, b"1-0", b"2-0", [[b"c1", b"2"]]]),
        ("XPENDING s g - + 10", [[b"1-0", b"c1", 0, 2], [b"2-0", b"c1", 0, 2]]),
        ("XPENDING s g (1 + 10 c1", [[b"2-0", b"c1", 0, 2]]),
        ("XPENDING s g IDLE 1000 - + 10", []),
        ("XPENDING s none", Error("NOGROUP No such key 's' or consumer group 'none'")),
        ("XCLAIM s g c2 0 1 JUSTID", [b"1-0"]),
        ("XCLAIM s g c2 100000 2", []),
        ("XCLAIM s g c2 0 3 FORCE IDLE 5 RETRYCOUNT 7 LASTID 3", [[b"3-0", [b"c", b"3"]]]),
        ("XCLAIM s g c2 0 2 FOO", Error("ERR Unrecognized XCLAIM option 'FOO'")),
        ("XDEL s 2", 1),
        ("XAUTOCLAIM s g c3 0 0 COUNT 1 JUSTID", [b"2-0", [b"1-0"], []]),
        ("XAUTOCLAIM s g c3 0 (1", [b"0-0", [[b"3-0", [b"c", b"3"]]], [b"2-0"]]),
        ("XACK s g 1 2 9", 1),
        ("XACK none g 1", 0),
        (
            "XINFO GROUPS s",
            [
                [
                    b"name",
                    b"g",
                    b"consumers",
                    4,
                    b"pending",
                    1,
                    b"last-delivered-id",
                    b"3-0",
                    b"entries-read",
                    3,
                    b"lag",
                    0,
                ],
                [
                    b"name",
                    b"h",
                    b"consumers",
                    0,
                    b"pending",
                    0,
                    b"last-delivered-id",
                    b"1-0",
                    b"entries-read",
                    1,
                    b"lag",
                    None,
                ],
            ],
        ),
        (
            "XINFO CONSUMERS s g",
            [
                [b"name", b"c1", b"pending", 0, b"idle", 0, b"inactive", 0],
                [b"name", b"c2", b"pending", 0, b"idle", 0, b"inactive", 0],
                [b"name", b"c3", b"pending", 1, b"idle", 0, b"inactive", 0],
                [b"name", b"quiet", b"pending", 0, b"idle", 0, b"inactive", -1],
            ],
        ),
        ("XINFO CONSUMERS s none", Error("NOGROUP No such consumer group 'none' for key name 's'")),
        ("XGROUP DELCONSUMER s g c3", 1),
        ("XGROUP DELCONSUMER s g c3", 0),
        ("XGROUP DESTROY s g", 1),
        ("XGROUP DESTROY s g", 0),
        (
            "XGROUP DESTROY none g",
            Error(
                "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may "
                "want to use the MKSTREAM option to create an empty stream automatically."
            ),
        ),
        ("XGROUP FOO s", Error("ERR unknown subcommand 'FOO'. Try XGROUP HELP.")),
    ],
}


@pytest.mark.parametrize("name", DIALOGUES)
def test_dialogue(name: str) -> None:
    harness = Harness()
    for request, expected in DIALOGUES[name]:
        reply = harness.run(request)
        if isinstance(expected, Error):
            assert isinstance(reply, hiredis.ReplyError), request
            assert str(reply) == expected, request
        else:
            assert reply == expected, request


OLDER = {
    "6.2": [
        ("XADD s 1-1 f", Error("ERR wrong number of arguments for 'xadd' command")),
        ("XADD s MAXLEN 5 1-1 f", Error("ERR wrong number of arguments for XADD")),
        ("XINFO GROUPS s", [[b"name", b"g", b"consumers", 1, b"pending", 1, b"last-delivered-id", b"1-0"]]),
        ("XAUTOCLAIM s g c 0 0 JUSTID", [b"0-0", [b"1-0"]]),
    ],
    "7.0": [
        ("XINFO CONSUMERS s g", [[b"name", b"c", b"pending", 1, b"idle", 0]]),
        (
            "XREADGROUP GROUP g c STREAMS s 0 0",
            Error(
                "ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified."
            ),
        ),
        ("XAUTOCLAIM s g c 0 0 JUSTID", [b"0-0", [b"1-0"], []]),
    ],
}


@pytest.mark.parametrize("version", OLDER)
def test_older_versions(version: str) -> None:
    harness = Harness(redis_version=version)
    for request in ("XADD s 1 a 1", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >"):
        harness.run(request)
    for request, expected in OLDER[version]:
        reply = harness.run(request)
        assert (str(reply) if isinstance(expected, Error) else reply) == expected, request


@pytest.mark.parametrize(("version", "effects"), [("8.6", []), ("8.8", [b"XGROUP CREATECONSUMER s g c"])])
def test_replicas_learn_of_an_idle_consumer_since_8_8(version, effects):
    server = Harness(redis_version=version)
    server.run("XGROUP CREATE s g $ MKSTREAM")
    assert server.propagated("XREADGROUP GROUP g c STREAMS s >") == effects


@pytest.mark.parametrize("claim", ["XCLAIM s g c 0 1-0", "XAUTOCLAIM s g c 0 0"])
def test_claiming_a_released_and_deleted_entry_propagates_an_acknowledgement(claim):
    server = Harness(redis_version="8.8")
    for line in ("XADD s 1 f v", "XGROUP CREATE s g 0", "XNACK s g FAIL IDS 1 1 FORCE", "XDEL s 1"):
        server.run(line)
    assert server.propagated(claim) == [b"XACK s g 1-0"]
