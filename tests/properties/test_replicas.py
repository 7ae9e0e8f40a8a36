"""Random commands on a primary give its replica the same data. One of the two is a real server."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.properties.commands import KEYS, Argv
from tests.properties.test_bitmap_machine import BITMAPS
from tests.properties.test_geo_machine import INDEXES
from tests.properties.test_hyperloglog_machine import HYPERLOGLOGS
from tests.properties.test_stream_machine import STREAMS
from tests.support.digests import describe_difference, digest
from tests.support.replicating import follow, wait_for_link, wait_for_replicas
from tests.support.servers import (
    our_program,
    real_program,
    start_server,
)
from tests.support.wire import RawClient

pytestmark = pytest.mark.real_server

Pair = tuple[RawClient, RawClient]


@pytest.fixture(scope="module", params=["ours is the primary", "ours is the replica"])
def pair(request: pytest.FixtureRequest) -> Iterator[Pair]:
    """Connections to a primary and its replica: one is pyredis-cluster, the other a real server."""
    programs = [our_program(), real_program("7.2")]
    if request.param == "ours is the replica":
        programs.reverse()
    with contextlib.ExitStack() as stack:
        primary, replica = (stack.enter_context(start_server(program)) for program in programs)
        clients = stack.enter_context(primary.connect()), stack.enter_context(replica.connect())
        clients[0].call("CONFIG", "SET", "repl-diskless-sync-delay", "0")
        follow(clients[1], primary.port)
        wait_for_link(clients[1])
        yield clients


def _is_replicated_by_redis(argv: Argv) -> bool:
    """Whether Redis replicates all effects of a command.

    Two effects of failed changes are not replicated: a string that BITFIELD made longer before OVERFLOW FAIL
    prevented the change, and elements that were added before a HyperLogLog was found to be invalid. CONFIG is
    never replicated.
    """
    return b"FAIL" not in argv and argv[0] != b"CONFIG" and not any(b"HYLL" in word for word in argv)


def _groups(client: RawClient) -> list[object]:
    """The position of each consumer group, and the consumer of each pending entry.

    DEBUG DIGEST does not include them. Delivery counts and consumers without entries are left out, since
    Redis does not replicate them.
    """
    found: list[object] = []
    for key in KEYS:
        groups = client.ask("XINFO", "GROUPS", key)
        for group in groups.items if groups.kind == "*" else ():
            fields = [item.value for item in group.items]
            facts = dict(zip(fields[::2], fields[1::2], strict=True))
            pending = client.ask("XPENDING", key, facts[b"name"], "-", "+", 1000)
            owners = [(entry.items[0].value, entry.items[1].value) for entry in pending.items]
            found.append((key, facts[b"name"], facts[b"last-delivered-id"], owners))
    return found


@settings(max_examples=40)
@given(sequence=st.one_of(BITMAPS, HYPERLOGLOGS, INDEXES, STREAMS, STREAMS))
def test_replicas_have_the_same_data(sequence: list[Argv], pair: Pair) -> None:
    primary, replica = pair
    primary.pipeline([[b"FLUSHALL"], *filter(_is_replicated_by_redis, sequence)])
    wait_for_replicas(primary, replica)
    assert digest(primary) == digest(replica), describe_difference(primary, replica)
    assert _groups(primary) == _groups(replica)
