"""The forms of slots that the testing API accepts, and its errors for wrong arguments of faults."""

import re
from typing import get_args

import hiredis
import pytest

from pyredis_cluster import Cluster, Server, virtual_time
from pyredis_cluster.deployment.faults import WireKind
from pyredis_cluster.diagnosis.event_kinds import KINDS, EventKind
from pyredis_cluster.server.net.network import BUS, CLIENT, REPLICATION, SENTINEL

SLOT_OF_B = 3300


@pytest.mark.parametrize(
    ("slots", "listed", "hits"),
    [
        (range(5461), b"0-5460", True),
        (range(5461, 20_000), b"5461-16383", False),
        ((0, 5460), b"0-5460", True),
        ([(0, 9), (3000, SLOT_OF_B)], b"0-9 3000-3300", True),
        (((0, 9), (4000, 5000)), b"0-9 4000-5000", False),
        ([0, 5460], b"0-0 5460-5460", False),
        ({SLOT_OF_B}, b"3300-3300", True),
    ],
)
def test_fault_hits_the_slots_that_it_lists(redis_server, slots, listed, hits):
    number = redis_server.faults.error("ERR injected", slots=slots)
    assert redis_server.faults.active[number][b"slots"] == listed
    if hits:
        with pytest.raises(hiredis.ReplyError, match="injected"):
            redis_server.run("GET", "b")
    else:
        assert redis_server.run("GET", "b") is None


@pytest.mark.parametrize(
    ("method", "options", "error", "text"),
    [
        ("cut", {"slots": []}, ValueError, "names no slot"),
        ("cut", {"slots": (9, 0)}, ValueError, "write (first, last)"),
        ("cut", {"slots": [16384]}, ValueError, "there is no slot 16384"),
        ("cut", {"slots": "0-9"}, TypeError, "`slots` must be a range"),
        ("cut", {"commands": b"get"}, TypeError, "must be a str, not b'get'"),
        ("cut", {"latency_ms": 5}, TypeError, "pass it to `wire`"),
        ("moved", {"address": 7000}, TypeError, "such as `node.address`"),
        ("wire", {"commands": "get", "latency_ms": 5}, TypeError, "use `delay`"),
        ("wire", {"latency": 5}, TypeError, "Did you mean 'latency_ms'?"),
        ("wire", {"latency_ms": 5, "only": "both"}, ValueError, "must be 'in' or 'out'"),
        ("wire", {"latency_ms": 5, "peer": 7000}, TypeError, "such as `node.address`"),
    ],
)
def test_wrong_argument_of_a_fault_is_explained(redis_server, method, options, error, text):
    with pytest.raises(error, match=re.escape(text)):
        getattr(redis_server.faults, method)(**options)
    assert redis_server.faults.active == {}


@pytest.mark.level(2)
@virtual_time
async def test_move_slots_accepts_the_slots_of_a_node_and_reads_a_flat_pair_as_two_slots():
    async with Cluster(primaries=2, replicas_per_primary=0) as cluster:
        await cluster.move_slots([(0, 2), 7], to=cluster.primaries[1])
        third = await cluster.add_node()
        await cluster.move_slots((0, 2), to=third)
        assert third.slots == [(0, 0), (2, 2)]
        first = cluster.nodes[0]
        await cluster.move_slots(third.slots, to=first)
        assert first.slots[:2] == [(0, 0), (2, 6)]

        with pytest.raises(ValueError, match="is not a range of slots"):
            await cluster.move_slots([(9, 0)], to=first)
        with pytest.raises(TypeError, match="one key or the number of one slot"):
            await cluster.half_migrate(first.slots[0])
        with pytest.raises(TypeError, match=r"dict.fromkeys\(node.slots, address\)"):
            first.faults.topology(slots=first.slots)
        assert first.faults.topology(slots=dict.fromkeys(first.slots, third.address), without=third.address)


@virtual_time
async def test_wait_ready_of_a_server_waits_for_the_end_of_loading():
    async with Server() as server:
        await server.restart(loading_s=5)
        with pytest.raises(TimeoutError, match="still loading"):
            await server.wait_ready(1)
        await server.wait_ready()
        assert server.run("DBSIZE") == 0


def test_literal_types_list_all_kinds():
    assert get_args(EventKind) == tuple(KINDS)
    assert get_args(WireKind) == (CLIENT, BUS, REPLICATION, SENTINEL)
