"""A failover in simulated time: its duration, and the behaviour of a primary that was paused meanwhile."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from pyredis_cluster.testing.simulation.world import SimulatedWorld
from tests.simulation.cluster import SimulatedCluster, core_of

DEFAULT_TIMEOUT_MS = 15_000
# A simulated failover usually takes a fifth of this CPU time.
CPU_LIMIT_S = 0.7
# The slot of this key belongs to the last of three primaries.
KEY = "key:{a}"
MANUAL = Path(__file__).parents[2] / "docs/internals/cluster.md"


@pytest.fixture
def world() -> Iterator[SimulatedWorld]:
    with SimulatedWorld(seed=1) as world:
        yield world


def cluster_of_six(world: SimulatedWorld, *, node_timeout_ms: int) -> SimulatedCluster:
    return SimulatedCluster(world, primaries=3, replicas=1, node_timeout_ms=node_timeout_ms)


@pytest.mark.real_timing
def test_a_failover_at_the_default_node_timeout(world: SimulatedWorld) -> None:
    cluster = cluster_of_six(world, node_timeout_ms=DEFAULT_TIMEOUT_MS)

    async def scenario() -> tuple[float, float]:
        await cluster.form(by_meeting=False)
        cluster.hosts[0].kill()
        virtual_s, cpu_s = world.now_s, time.process_time()
        await cluster.wait_for_successor(cluster.hosts[0])
        return world.now_s - virtual_s, time.process_time() - cpu_s

    virtual_s, cpu_s = world.run(scenario())
    print(f"{virtual_s:.1f} virtual seconds in {1000 * cpu_s:.0f} ms")
    # A failover takes the node timeout, the time to agree on the failure, and the delay of the election.
    assert 15.5 < virtual_s < 25
    assert cpu_s < CPU_LIMIT_S


def test_the_manual_has_the_lines_and_times_of_a_failover(world: SimulatedWorld) -> None:
    """The table in docs/internals/cluster.md matches the log of a simulated failover.

    Times may differ by a second: pings and elections have random delays, and any node may be first.
    """
    cluster = cluster_of_six(world, node_timeout_ms=2000)
    logged: list[tuple[float, str]] = []

    async def scenario() -> float:
        await cluster.form(by_meeting=False)
        cluster.hosts[0].kill()
        killed_s = world.now_s
        world.observers.append(lambda time_s, address, what: logged.append((time_s - killed_s, what)))
        await cluster.wait_for_successor(cluster.hosts[0])
        await world.until(lambda: all(core_of(host).state.ok for host in cluster.up), limit_s=1)
        return killed_s

    world.run(scenario())
    rows = re.findall(r"^\| ([\d.]+) s \| \S.* \| `(.+)` \|$", MANUAL.read_text("utf-8"), re.MULTILINE)
    assert len(rows) == 8
    for told_s, line in rows:
        pattern = re.sub(r"\d+", r"\\d+", re.escape(re.sub(r"\w+…", "ID", line))).replace(
            "ID", "[0-9a-f]{40}"
        )
        times_s = [time_s for time_s, what in logged if re.search(pattern, what)]
        assert any(abs(time_s - float(told_s)) < 1.1 for time_s in times_s), (line, times_s)


def test_a_replaced_primary_acknowledges_and_loses_the_writes_that_waited(world: SimulatedWorld) -> None:
    cluster = cluster_of_six(world, node_timeout_ms=1000)
    primary, replica = cluster.hosts[2], cluster.hosts[5]

    async def scenario() -> None:
        await cluster.form(by_meeting=False)
        writer = await world.connect(primary)
        assert await writer.call("SET", KEY, "before") == b"OK"
        primary.pause(seconds=10)
        assert await writer.call("SET", KEY, "lost", timeout_s=30) == b"OK"
        await world.until(lambda: core_of(primary).is_replica and cluster.is_well(), 60)
        assert await (await world.connect(replica)).call("GET", KEY) == b"before"

    world.run(scenario())
