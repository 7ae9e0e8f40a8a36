"""Our server as Redis 7.4 beside a real one, mostly with hashes whose fields expire.

The two servers exchange such hashes in files, by DUMP and RESTORE, and by replication.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.digests import assert_same_data, bulk, wait_for_same_data
from tests.support.nodes import Node, reading, started
from tests.support.replicating import follow, wait_for_link, wait_for_replicas, wait_until
from tests.support.servers import OURS_7_4, REDIS_7_4
from tests.support.wire import RawClient

pytestmark = pytest.mark.real_server

PAIRS = [(OURS_7_4, REDIS_7_4), (REDIS_7_4, OURS_7_4)]
FIRST_MS = 4_000_000_000_000
HASHES = {"plain": 20, "listpack": 20, "table": 600, "mixed": 600}

pairs = pytest.mark.parametrize(("source", "target"), PAIRS)


def fill(client: RawClient) -> None:
    """Write all `HASHES`. All fields of `listpack` and `table` expire, half of `mixed`, none of `plain`."""
    for key, count in HASHES.items():
        client.call("HSET", key, *(word for n in range(count) for word in (f"field:{n}", f"value {n}")))
        if key != "plain":
            for n in range(0, count, 2 if key == "mixed" else 1):
                client.call("HPEXPIREAT", key, FIRST_MS + 1000 * n, "FIELDS", 1, f"field:{n}")


def assert_same_times(one: RawClient, other: RawClient) -> None:
    """Check that all hashes have the same values, expiry times of fields, and encodings on two servers."""
    assert_same_data(one, other)
    for key, count in HASHES.items():
        names = [f"field:{n}" for n in range(count)]
        words = ("HPEXPIRETIME", key, "FIELDS", count, *names)
        assert one.call(*words) == other.call(*words), key
        encodings = [each.call("OBJECT", "ENCODING", key) for each in (one, other)]
        assert encodings[0] == encodings[1], key


def data_of(node: Node) -> Path:
    """Save the data of a server. Returns the directory with the file."""
    assert node.client.call("SAVE") == b"+OK\r\n", node.server.log()
    return node.server.directory


@pairs
def test_rdb_file(source: str, target: str) -> None:
    with started(source) as (writer,):
        fill(writer.client)
        with reading(target, data_of(writer)) as reader:
            assert_same_times(writer.client, reader.client)


@pairs
@pytest.mark.parametrize("preamble", ["yes", "no"])
def test_append_only_file(source: str, target: str, preamble: str) -> None:
    options = ("--appendonly", "yes", "--appendfsync", "always", "--aof-use-rdb-preamble", preamble)
    with started(source, options=options) as (writer,):
        fill(writer.client)
        assert writer.client.call("BGREWRITEAOF").startswith(b"+")
        wait_until(lambda: b"aof_rewrite_in_progress:0" in writer.client.call("INFO", "persistence"))
        writer.client.call("HPERSIST", "listpack", "FIELDS", 1, "field:3")
        writer.client.call("HEXPIRE", "table", 0, "FIELDS", 1, "field:3")
        with reading(target, writer.server.directory, *options) as reader:
            assert_same_times(writer.client, reader.client)


@pairs
def test_dump_and_restore(source: str, target: str) -> None:
    with started(source, target) as (one, other):
        fill(one.client)
        for key in HASHES:
            assert other.client.call("RESTORE", key, 0, bulk(one.client.call("DUMP", key))) == b"+OK\r\n"
        assert_same_times(one.client, other.client)


@pairs
def test_replication(source: str, target: str) -> None:
    with started(source, target, options=("--repl-diskless-sync-delay", "0")) as (primary, replica):
        fill(primary.client)
        follow(replica.client, primary.port)
        wait_for_link(replica.client)
        wait_for_same_data(primary.client, replica.client)
        assert_same_times(primary.client, replica.client)
        call = primary.client.call
        call("HEXPIRE", "plain", 1000, "FIELDS", 2, "field:1", "field:2")
        call("HPERSIST", "table", "FIELDS", 2, "field:1", "field:2")
        call("HSET", "listpack", "field:1", "new")
        call("HEXPIRE", "mixed", 0, "FIELDS", 1, "field:0")
        call("HPEXPIRE", "mixed", 1, "FIELDS", 2, "field:1", "field:2")
        wait_until(lambda: call("HLEN", "mixed") == b":597\r\n")
        wait_for_replicas(primary.client, replica.client)
        assert replica.client.call("HLEN", "mixed") == b":597\r\n"
        assert_same_times(primary.client, replica.client)


@pytest.mark.real_timing
def test_events_of_expired_fields() -> None:
    seen = []
    with started(OURS_7_4, REDIS_7_4, options=("--notify-keyspace-events", "Ehg")) as nodes:
        for node in nodes:
            call = node.client.call
            with node.server.connect() as listener:
                listener.call("PSUBSCRIBE", "__keyevent@0__:*")
                call("HSET", "h", "a", 1, "b", 2, "c", 3)
                call("HPEXPIRE", "h", 1, "FIELDS", 2, "a", "b")
                events = [listener.read() for _ in range(3)]
                call("HPEXPIRE", "h", 1, "FIELDS", 1, "c")
                events += [listener.read() for _ in range(3)]
                seen.append(events)
            assert call("EXISTS", "h") == b":0\r\n"
            assert b"expired_subkeys:3" in call("INFO", "stats")
    assert seen[0] == seen[1]


def test_memory_stats() -> None:
    names = []
    with started(OURS_7_4, REDIS_7_4) as nodes:
        for node in nodes:
            node.client.call("SET", "key", "value")
            reply = node.client.ask("MEMORY", "STATS").items
            names.append([each.value for each in reply[::2]])
    assert names[0] == names[1]
