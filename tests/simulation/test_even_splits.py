"""A partition divides four voters into two halves. Neither half is a majority."""

from __future__ import annotations

import asyncio
from random import Random

import pytest

from pyredis_cluster.testing.simulation.world import SimulatedWorld
from tests.simulation.cluster import SimulatedCluster
from tests.simulation.playing import play
from tests.simulation.sentinels import Watched

pytestmark = pytest.mark.level(2)


def test_neither_half_of_four_primaries_serves() -> None:
    async def scenario(world: SimulatedWorld, random: Random) -> None:
        cluster = SimulatedCluster(world, primaries=4, replicas=0, node_timeout_ms=500)
        await cluster.form(by_meeting=False)
        addresses = [host.address for host in cluster.hosts]
        world.network.partition(addresses[:2], addresses[2:])
        await asyncio.sleep(1.5)
        for host in cluster.hosts:
            client = await world.connect(host)
            reply = await client.call("SET", "key", "value", timeout_s=1)
            assert "CLUSTERDOWN The cluster is down" in str(reply)
            client.close()
        world.network.heal()
        await world.until(cluster.is_well, 30)

    play(0, scenario)


def test_two_of_four_sentinels_reach_the_quorum_but_elect_no_leader() -> None:
    async def scenario(world: SimulatedWorld, random: Random) -> None:
        watched = Watched(world, random, sentinels=4, quorum=2)
        watched.is_healing = True  # no sentinel is killed after its vote
        for host in watched.hosts:
            await host.start()
        await world.until(watched.is_well, 20, 0.1)
        addresses = [host.address for host in watched.sentinels]
        world.network.partition(addresses[:2], addresses[2:])
        watched.servers[0].kill()
        await world.until(lambda: watched.outcome.votes >= 4, 20, 0.1)
        await asyncio.sleep(2)
        watched.check()
        assert watched.outcome.elections == 0
        world.network.heal()
        await world.until(lambda: watched.outcome.switches > 0, 60, 0.1)
        watched.check()

    play(0, scenario)
