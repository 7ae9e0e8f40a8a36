"""Servers that share an event loop do not take a stall of that loop for each other's failure."""

from __future__ import annotations

import asyncio
import types

import pytest

from pyredis_cluster import Cluster, SentinelGroup, virtual_time
from pyredis_cluster.server.cron import Cron
from pyredis_cluster.server.server import Server
from pyredis_cluster.server.stalls import Stalls
from pyredis_cluster.testing.simulation.loop import VirtualLoop

pytestmark = pytest.mark.level(2)


def stall(seconds: float) -> None:
    """Let time pass while nothing runs."""
    loop = asyncio.get_running_loop()
    assert isinstance(loop, VirtualLoop)
    loop.jump(loop.time() + seconds)


async def crawl(seconds: float, *, turns: int) -> None:
    """Stall in each iteration of the event loop, so that every message is under way during a stall."""
    for _ in range(turns):
        stall(seconds)
        await asyncio.sleep(0)
    await asyncio.sleep(2)


@virtual_time
async def test_the_time_of_a_stall_is_reported_once() -> None:
    loop, reported = asyncio.get_running_loop(), list[int]()
    stalls, start_s = Stalls(loop, reported.append), loop.time()
    stall(0.015)
    stalls.check(start_s)
    stall(0.985)
    stalls.check(start_s + 0.1)
    stalls.check(start_s + 0.2)
    stall(0.5)
    stalls.check(start_s + 0.3)
    assert reported == [900, 500]


@pytest.mark.parametrize("seconds", [0.3, 5])
@virtual_time
async def test_cluster_nodes_suspect_nobody(seconds: float) -> None:
    async with Cluster(
        node_timeout_ms=500, config={"repl-timeout": 3, "repl-ping-replica-period": 1}
    ) as cluster:
        before = cluster.log
        await crawl(seconds, turns=40)
        assert cluster.log == before


@virtual_time
async def test_a_node_with_its_own_process_counts_the_stall() -> None:
    async with Cluster(node_timeout_ms=500) as cluster:
        for node in cluster.nodes:
            node.server.owns_process = True
        await crawl(5, turns=40)
        assert "Cluster state changed: fail" in cluster.log


@virtual_time
async def test_a_failure_is_detected_in_spite_of_stalls() -> None:
    async with Cluster(node_timeout_ms=1000) as cluster:
        heir = cluster.replicas[0]
        cluster.primaries[0].kill()
        for _ in range(100):
            await asyncio.sleep(0.05)
            stall(0.5)
        assert not heir.is_replica


@virtual_time
async def test_sentinels_see_no_failure_and_do_not_tilt() -> None:
    async with SentinelGroup(down_after_ms=500) as group:
        await crawl(5, turns=40)
        assert "+sdown" not in group.log
        assert "+tilt" not in group.log


async def stall_during(operation, seconds: float, *, turn: int) -> None:
    """Run an operation, and stall once, just before it resumes for the `turn`th time."""

    @types.coroutine
    def drive():
        for number, awaited in enumerate(operation.__await__()):
            yield awaited
            if number == turn:
                stall(seconds)

    await drive()


CLUSTER_OPERATIONS = {
    "fail_over": lambda cluster: cluster.fail_over(cluster.replicas[0]),
    "add_node": lambda cluster: cluster.add_node(),
    "move_slots": lambda cluster: cluster.move_slots([0], cluster.primaries[1]),
}


@pytest.mark.parametrize("turn", range(5))
@pytest.mark.parametrize("name", CLUSTER_OPERATIONS)
@virtual_time
async def test_cluster_nodes_that_an_operation_hurries_suspect_nobody(name: str, turn: int) -> None:
    async with Cluster(node_timeout_ms=500) as cluster:
        for node in cluster.nodes:
            node.faults.wire(wires="bus", latency_ms=50)
        await asyncio.sleep(0.35)  # Now pings are under way.
        await stall_during(CLUSTER_OPERATIONS[name](cluster), 3, turn=turn)
        await asyncio.sleep(1)
        assert "FAIL of" not in cluster.story


@pytest.mark.parametrize("turn", range(8))
@virtual_time
async def test_a_meet_that_is_repeated_after_a_stall_leaves_no_handshake(turn: int) -> None:
    async with Cluster(node_timeout_ms=500) as cluster:
        await stall_during(cluster.add_node(), 3, turn=turn)
        for node in cluster.nodes:
            assert len(node.server.cluster.core.state.nodes) == len(cluster.nodes)


@pytest.mark.parametrize("turn", range(5))
@virtual_time
async def test_sentinels_that_an_operation_hurries_do_not_tilt(turn: int) -> None:
    async with SentinelGroup(down_after_ms=500) as group:
        await stall_during(group.fail_over(), 3, turn=turn)
        await asyncio.sleep(1)
        assert "+sdown" not in group.log
        assert "+tilt" not in group.log


def failover_under_stalls(seconds: float, seed: int) -> str:
    """The story of sentinels whose primary dies, and that then run only for a moment between stalls."""

    @virtual_time(seed=seed)
    async def scenario() -> str:
        async with SentinelGroup(down_after_ms=500) as group:
            group.primary.kill()
            for _ in range(40):
                await asyncio.sleep(0.02)
                stall(seconds)
            return group.story

    return scenario()


@pytest.mark.parametrize("seed", range(4))
def test_sentinels_that_stall_together_do_not_all_vote_for_themselves(seed: int) -> None:
    story = failover_under_stalls(0.2, seed)
    assert story.count("+try-failover") == 1
    assert "+switch-master" in story


def test_stalls_do_not_make_replicas_too_stale_for_sentinels() -> None:
    story = failover_under_stalls(8, 0)
    assert "no-good-slave" not in story
    assert "+promoted-slave" in story


@virtual_time
async def test_a_stall_does_not_make_a_replica_too_stale_for_an_election() -> None:
    async with Cluster(node_timeout_ms=500) as cluster:
        heir = cluster.replicas[0]
        cluster.primaries[0].kill()
        await asyncio.sleep(0.2)
        stall(60)
        await asyncio.sleep(5)
        assert not heir.is_replica


def test_nodes_wait_for_those_that_are_yet_to_start(monkeypatch: pytest.MonkeyPatch) -> None:
    start = Server.start

    async def start_slowly(server: Server) -> None:
        await asyncio.sleep(3)
        await start(server)

    @virtual_time
    async def scenario() -> None:
        async with Cluster(node_timeout_ms=500) as cluster:
            assert "as failing" not in cluster.log

    monkeypatch.setattr(Server, "start", start_slowly)
    scenario()


@pytest.fixture
def stalling_starts(monkeypatch: pytest.MonkeyPatch) -> None:
    """Stall while a server starts, when it has no timer that could be late."""
    start = Cron.start

    def start_late(cron: Cron) -> None:
        stall(3)
        start(cron)

    monkeypatch.setattr(Cron, "start", start_late)


@pytest.mark.usefixtures("stalling_starts")
@virtual_time
async def test_cluster_nodes_do_not_count_a_stall_of_their_start() -> None:
    async with Cluster(node_timeout_ms=500) as cluster:
        await asyncio.sleep(2)
        assert "Cluster state changed: fail" not in cluster.log
        assert "as failing" not in cluster.log


@pytest.mark.usefixtures("stalling_starts")
@virtual_time
async def test_sentinels_do_not_count_a_stall_of_their_start() -> None:
    async with SentinelGroup(down_after_ms=500) as group:
        await asyncio.sleep(2)
        assert "+sdown" not in group.log
        assert "+tilt" not in group.log
