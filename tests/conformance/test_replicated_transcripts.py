"""All changes that transcripts make arrive at replicas, ours or real ones, and in our append-only file."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from tests.conformance.runner import Target, run_section
from tests.conformance.transcript import Section, load_group
from tests.support.digests import describe_difference, digest
from tests.support.replicating import follow, wait_for_link, wait_until
from tests.support.servers import (
    Program,
    our_program,
    real_program,
    start_server,
)
from tests.support.wire import RawClient

pytestmark = pytest.mark.real_server

GROUPS = [
    *("strings", "lists", "hashes", "sets", "sorted_sets", "generic", "expiry", "transactions", "blocking"),
    *("scan", "limits", "dump", "bitmaps", "hyperloglog", "geo"),
    *("streams_entries", "streams_groups", "streams_reading"),
]
SETTLED_S = 10.0


class ReplicatedTarget(Target):
    """A primary that runs transcript sections, and keeps its replica connected between them."""

    def clear(self) -> None:
        """Delete all keys and close the connections of clients, but not those of replicas."""
        self.control("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
        self.control("CLIENT", "KILL", "TYPE", "pubsub")
        self.control("DEBUG", "SET-ACTIVE-EXPIRE", 1)
        self.control("FLUSHALL")


@contextmanager
def replicated(primary: Program, replica: Program) -> Iterator[tuple[ReplicatedTarget, RawClient]]:
    """Start a primary and a replica. Yields the primary, and a client of the replica."""
    target = ReplicatedTarget(primary)
    try:
        target.control("CONFIG", "SET", "repl-diskless-sync-delay", "0")
        target.control("CONFIG", "SET", "appendonly", "yes")
        with start_server(replica) as server, server.connect() as client:
            follow(client, target.server.port)
            wait_for_link(client)
            yield target, client
    finally:
        target.stop()


def sections(group: str) -> list[Section]:
    """The sections of a transcript that can run on a standalone server with RESP2."""
    return [section for section in load_group(group) if section.runs_in(resp=2, cluster=False)]


def check_same(target: ReplicatedTarget, replica: RawClient, section: Section) -> bytes:
    """Wait until primary and replica have equal data, apart from expired keys. Returns the data's digest."""
    with target.server.connect() as primary:
        primary.call("WAIT", 1, int(SETTLED_S * 1000))
        wait_until(
            lambda: digest(primary) == digest(replica),
            lambda: f"{section}: {describe_difference(primary, replica)}",
            limit_s=SETTLED_S,
        )
        return digest(primary)


@pytest.mark.parametrize("group", GROUPS)
@pytest.mark.parametrize("ours_is", ["primary", "replica"])
@pytest.mark.level(3)
def test_effects_reach_the_replica(group: str, ours_is: str) -> None:
    programs = (our_program(), real_program("7.2"))
    with replicated(*(programs if ours_is == "primary" else programs[::-1])) as (target, replica):
        digests = set()
        for section in sections(group):
            run_section(target, section, 2)
            digests.add(check_same(target, replica, section))
        assert len(digests) > len(sections(group)) // 3, "most leave nothing to compare"


@pytest.mark.parametrize("group", GROUPS)
@pytest.mark.level(3)
def test_effects_are_in_the_aof(group: str) -> None:
    target = Target(our_program())
    try:
        target.control("CONFIG", "SET", "appendonly", "yes")
        wait_until(lambda: b"aof_rewrite_in_progress:0" in _persistence(target))
        for section in sections(group):
            run_section(target, section, 2)
            with target.server.connect() as client:
                drop_keys_that_expire_soon(client)
                before = digest(client)
                assert client.call("DEBUG", "LOADAOF") == b"+OK\r\n", section
                assert digest(client) == before, section
    finally:
        target.stop()


def _persistence(target: Target) -> bytes:
    value = target.control("INFO", "persistence").value
    assert isinstance(value, bytes)
    return value


def drop_keys_that_expire_soon(client: RawClient) -> None:
    """Delete keys that expire within five seconds, as they could make two digests of the same data differ."""
    keys = [key.value for key in client.ask("KEYS", "*").items if isinstance(key.value, bytes)]
    times = client.pipeline([["PTTL", key] for key in keys])
    soon = [key for key, time in zip(keys, times, strict=True) if 0 <= int(time[1:-2]) < 5000]
    client.call("DEL", "none", *soon)
