"""A node that is killed or loses power forgets no slot, epoch or vote that it has told anybody of."""

import pytest

from pyredis_cluster.testing.simulation.world import SimulatedHost
from tests.simulation.cluster import SimulatedCluster, core_of
from tests.simulation.playing import play

pytestmark = pytest.mark.parametrize("end", [SimulatedHost.kill, SimulatedHost.lose_power])


async def restart(hosts, end):
    for host in hosts:
        end(host)
    for host in hosts:
        await host.start()


@pytest.mark.parametrize("steps_done", range(1, 9))
def test_all_nodes_end_after_any_step_of_resharding(end, steps_done):
    async def live(world, random):
        cluster = SimulatedCluster(world, primaries=3, replicas=0, node_timeout_ms=1000)
        await cluster.form(by_meeting=False)
        source, target, _ = cluster.hosts
        actions = [
            (target, "IMPORTING", source),
            (source, "MIGRATING", target),
            (target, "NODE", target),
            (source, "NODE", target),
        ]
        steps = [(slot, *action) for slot in (0, 1) for action in actions]
        for slot, host, action, other in steps[:steps_done]:
            client = await world.connect(host)
            assert await client.call("CLUSTER", "SETSLOT", slot, action, core_of(other).my_id) == b"OK"
        before = core_of(target).state
        await restart(cluster.hosts, end)
        after = core_of(target).state
        assert after.myself.slots == before.myself.slots
        assert after.myself.config_epoch == before.myself.config_epoch
        if end is SimulatedHost.kill:
            assert after.importing_from.keys() == before.importing_from.keys()
        await world.until(cluster.is_serving, 30)
        assert cluster.owner_of(0) is (target if steps_done >= 3 else source)
        assert cluster.owner_of(1) is (target if steps_done >= 7 else source)

    play(steps_done, live)


@pytest.mark.parametrize("words", ["ADDSLOTS 5", "ADDSLOTSRANGE 5 9", "SET-CONFIG-EPOCH 7", "BUMPEPOCH"])
def test_a_node_ends_after_its_reply(end, words):
    async def live(world, random):
        host = world.host(cluster_enabled=True)
        await host.start()
        await (await world.connect(host)).call("CLUSTER", *words.split())
        before = core_of(host).state.myself
        assert before.slot_count or before.config_epoch
        await restart([host], end)
        after = core_of(host).state.myself
        assert (after.slots, after.config_epoch) == (before.slots, before.config_epoch)

    play(1, live)


def test_a_node_ends_after_a_vote_during_resharding(end):
    async def live(world, random):
        cluster = SimulatedCluster(world, primaries=3, replicas=1, node_timeout_ms=1000)
        await cluster.form(by_meeting=False)
        voter, target, lost = cluster.hosts[:3]
        client = await world.connect(voter)
        assert await client.call("CLUSTER", "SETSLOT", 0, "MIGRATING", core_of(target).my_id) == b"OK"
        lost.kill()
        before = core_of(voter).state
        await world.until(lambda: before.last_vote_epoch > 0, 30, poll_s=0.001)
        await restart([voter], end)
        assert core_of(voter).state.last_vote_epoch == before.last_vote_epoch

    play(1, live)
