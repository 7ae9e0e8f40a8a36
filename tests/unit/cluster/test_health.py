"""When the cluster state is ok: the majority, the coverage of slots, and the delays of a primary."""

from __future__ import annotations

from typing import Any

import pytest

from pyredis_cluster.cluster import wire
from pyredis_cluster.cluster.health import update_health
from pyredis_cluster.cluster.messages import Failing
from pyredis_cluster.cluster.ready import StateChanged
from pyredis_cluster.cluster.roles import become_replica_of
from pyredis_cluster.cluster.wire import MessageType
from tests.unit.cluster.bench import A, B, Bench, C, D

PEERS = (A, B, C, D)


def is_ok_after(bench: Bench, duration_ms: int) -> bool:
    bench.now_ms += duration_ms
    update_health(bench.state)
    return bench.core.ok


def starting(primaries: int, **settings: Any) -> Bench:
    """A primary that has just started. Each of the other primaries has one slot, and it has the rest."""
    bench = Bench(**settings)
    bench.state.add_slots(bench.state.myself, 2**16384 - 2 ** (primaries - 1))
    for slot, node_id in enumerate(PEERS[: primaries - 1]):
        bench.peer(node_id, slots=[slot])
    assert not is_ok_after(bench, 0)
    return bench


def serving(primaries: int, **settings: Any) -> Bench:
    bench = starting(primaries, **settings)
    assert is_ok_after(bench, 2000)
    bench.ready()
    return bench


def test_a_primary_serves_two_seconds_after_its_start() -> None:
    bench = starting(1)
    assert not is_ok_after(bench, 1999)
    assert is_ok_after(bench, 1)
    assert bench.ready().events == [StateChanged(True)]
    assert is_ok_after(bench, 1)
    assert bench.ready().events == []


@pytest.mark.parametrize("flag", [wire.PFAIL, wire.FAIL])
@pytest.mark.parametrize(("primaries", "majority"), [(2, 2), (3, 2), (4, 3), (5, 3)])
def test_more_than_half_of_the_primaries_must_be_reachable(primaries: int, majority: int, flag: int) -> None:
    bench = serving(primaries, require_full_coverage=False)
    for lost, node_id in enumerate(PEERS[: primaries - 1], 1):
        bench.state.nodes[node_id].flags |= flag
        assert is_ok_after(bench, 0) == (primaries - lost >= majority)


def test_only_primaries_with_slots_are_voters() -> None:
    bench = serving(2)
    bench.peer(B)
    bench.peer(C, primary=A)
    bench.state.nodes[A].flags |= wire.PFAIL
    assert not is_ok_after(bench, 0)
    assert bench.state.size == 2


def test_a_slot_is_covered_until_its_owner_has_failed() -> None:
    bench = serving(3)
    bench.state.nodes[A].flags |= wire.PFAIL
    assert is_ok_after(bench, 0)
    assert bench.hear(MessageType.FAIL, B, Failing(A)).events == [StateChanged(False)]


@pytest.mark.parametrize(("flag", "duration_ms"), [(wire.PFAIL, 1000), (wire.FAIL, 2001)])
def test_the_state_is_updated_as_soon_as_a_primary_answers_again(flag: int, duration_ms: int) -> None:
    bench = serving(2)
    node = bench.state.nodes[A]
    node.flags |= flag
    node.fail_ms = bench.now_ms
    assert not is_ok_after(bench, 0)
    bench.now_ms += duration_ms
    assert node.link is not None
    bench.hear(MessageType.PONG, A, link_id=node.link.link_id, slots=[0])
    assert bench.core.ok


@pytest.mark.parametrize(("node_timeout_ms", "delay_ms"), [(100, 500), (1000, 1000), (15_000, 5000)])
def test_a_primary_waits_after_it_has_rejoined_the_majority(node_timeout_ms: int, delay_ms: int) -> None:
    bench = serving(2, node_timeout_ms=node_timeout_ms)
    bench.state.nodes[A].flags |= wire.PFAIL
    assert not is_ok_after(bench, 0)
    bench.state.nodes[A].flags &= ~wire.PFAIL
    assert not is_ok_after(bench, delay_ms - 1)
    assert is_ok_after(bench, 1)


def test_a_replica_waits_neither_after_its_start_nor_after_a_partition() -> None:
    bench = Bench(require_full_coverage=False)
    primary = bench.peer(A, slots=[0])
    become_replica_of(bench.state, primary)
    assert is_ok_after(bench, 0)
    primary.flags |= wire.PFAIL
    assert not is_ok_after(bench, 0)
    primary.flags &= ~wire.PFAIL
    assert is_ok_after(bench, 0)
