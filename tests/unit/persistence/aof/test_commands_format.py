"""Writing a dataset as commands that create it, for an AOF."""

from __future__ import annotations

import pytest

from pyredis_cluster.keyspace.limits import EncodingLimits
from pyredis_cluster.keyspace.types.hash import Hash
from pyredis_cluster.keyspace.types.list import List
from pyredis_cluster.keyspace.types.set import Set
from pyredis_cluster.keyspace.types.sorted_set import SortedSet
from pyredis_cluster.keyspace.types.string import String
from pyredis_cluster.keyspace.types.timed_hash import TimedHash
from pyredis_cluster.keyspace.types.value import Value
from pyredis_cluster.persistence.aof.commands_format import CommandsFormat, RestoringFormat
from pyredis_cluster.persistence.aof.stream import CommandReader, Request
from pyredis_cluster.protocol.command_stream import encode_request
from tests.support.inprocess import Harness

_LIMITS = EncodingLimits()


def _commands(value: Value, expire_ms: int | None = None) -> list[Request]:
    return CommandReader(CommandsFormat().entry(b"k", value, expire_ms)).read(1 << 20)


def test_what_stands_between_the_keys() -> None:
    form = CommandsFormat([b"#!lua name=x"], unix_s=17)
    function = encode_request(b"FUNCTION", b"LOAD", b"#!lua name=x")
    assert form.begin() == b"#TS:17\r\n" + function
    assert CommandsFormat().begin() == form.end() == b""
    assert form.select(9, 1, 0) == encode_request(b"SELECT", b"9")


def test_strings_and_expiry() -> None:
    assert _commands(String(bytearray(b"v")), 1234) == [[b"SET", b"k", b"v"], [b"PEXPIREAT", b"k", b"1234"]]


def test_large_values_take_several_commands() -> None:
    words = [b"%03d" % n for n in range(130)]
    assert _commands(List.build(words, -2)) == [
        [b"RPUSH", b"k", *words[:64]],
        [b"RPUSH", b"k", *words[64:128]],
        [b"RPUSH", b"k", *words[128:]],
    ]
    pairs = [(word, word) for word in words]
    hmset = _commands(Hash.of(pairs, _LIMITS))
    assert [len(request) for request in hmset] == [130, 130, 6]
    assert hmset[0][:4] == [b"HMSET", b"k", b"000", b"000"]
    sadd = _commands(Set.of(words, _LIMITS))
    assert [len(request) for request in sadd] == [66, 66, 4]


def test_scores_keep_all_digits() -> None:
    value = SortedSet.of({b"a": 0.1, b"b": 2.0, b"c": float("inf"), b"d": float("-inf")}, _LIMITS)
    assert _commands(value) == [
        [b"ZADD", b"k", b"-inf", b"d", b"0.10000000000000001", b"a", b"2", b"b", b"inf", b"c"]
    ]


def test_what_no_command_makes_is_restored() -> None:
    timed = TimedHash.with_times({b"f": b"value", b"g": b"value"}, {b"f": 4_000_000_000_000})
    assert _commands(timed)[0][0] == b"RESTORE"
    timed.start_expiring(_LIMITS)
    assert _commands(timed) == [
        [b"HMSET", b"k", b"f", b"value", b"g", b"value"],
        [b"HPEXPIREAT", b"k", b"4000000000000", b"FIELDS", b"1", b"f"],
    ]


@pytest.mark.parametrize(("length", "command"), [(512, b"RESTORE"), (513, b"RPUSH")])
def test_a_migration_of_redis_restores_small_values(length: int, command: bytes) -> None:
    data = RestoringFormat().entry(b"k", List.build([b"x"] * length, -2), None)
    assert CommandReader(data).read(1 << 20)[0][0] == command


@pytest.mark.parametrize("version", ["6.2", "7.2", "8.8"])
def test_commands_create_a_stream_as_it_was_when_they_were_requested(version: str) -> None:
    server = Harness(redis_version=version)
    lines = ["XADD s 1 f v", "XADD s 2 f v", "XADD s 3 f v", "XDEL s 3", "XGROUP CREATE s g 0"]
    lines += ["XREADGROUP GROUP g busy STREAMS s >", "XGROUP CREATECONSUMER s g idle"]
    if version == "8.8":
        lines += ["XNACK s g FATAL IDS 1 2", "XCFGSET s IDMP-MAXSIZE 7", "XADD s IDMP p i * f v"]
    for line in lines:
        server.run(line)
    expected = server.run("XINFO STREAM s FULL")
    keyspace = server.state.keyspace
    form = CommandsFormat(version=server.state.version, limits=keyspace.limits)
    pieces = form.entry_pieces(b"copy", keyspace.databases[0].values[b"s"], None)
    server.run("XTRIM s MAXLEN 0")
    for request in CommandReader(b"".join(pieces)).read(1 << 20):
        server.run(b" ".join(request).decode())
    assert server.run("XINFO STREAM copy FULL") == expected
