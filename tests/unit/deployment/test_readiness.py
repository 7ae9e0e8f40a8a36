"""The obstacles in each state, and what their consumers make of them."""

import asyncio

import pytest

from pyredis_cluster import Cluster, SentinelGroup, virtual_time
from pyredis_cluster.deployment.node_state import read_state
from pyredis_cluster.deployment.readiness import Kind, find_obstacles, is_ready
from pyredis_cluster.deployment.surveying import collect_node_facts


def states_of(nodes):
    return [read_state(node) for node in nodes if node.is_up]


def kinds_among(nodes):
    """The kinds of all obstacles. Also checks that asking for one kind finds exactly that kind."""
    states = states_of(nodes)
    found = list(find_obstacles(states))
    for kind in Kind:
        assert list(find_obstacles(states, kind)) == [each for each in found if each.kind is kind]
    return {each.kind for each in found}


@pytest.mark.parametrize("shape", [Cluster, SentinelGroup])
@virtual_time
async def test_a_killed_primary_is_an_obstacle_until_it_is_replaced(shape):
    async with shape() as group:
        await group.wait_ready()
        assert kinds_among(group.nodes) == set()
        group.nodes[0].kill()
        await asyncio.sleep(0.05)
        assert kinds_among(group.nodes) == {Kind.NO_PRIMARY, Kind.NOT_SERVING}
        await group.wait_ready()
        assert is_ready(states_of(group.nodes))


@virtual_time
async def test_a_second_primary_and_its_replica():
    async with SentinelGroup(replicas=2) as group:
        _, rival, replica = servers = group.nodes[:3]
        rival.run("REPLICAOF", "NO", "ONE")
        assert kinds_among(servers) == {Kind.SECOND_PRIMARY}
        assert not is_ready(states_of(servers))
        replica.run("REPLICAOF", rival.host, rival.port)
        assert kinds_among(servers) == {
            Kind.SECOND_PRIMARY,
            Kind.OTHER_PRIMARY,
            Kind.NOT_SYNCED,
            Kind.NOT_SERVING,
        }


@virtual_time
async def test_a_forgotten_node():
    async with Cluster() as cluster:
        await cluster.wait_ready()
        cluster.nodes[0].run("CLUSTER", "FORGET", cluster.nodes[5].node_id)
        assert kinds_among(cluster.nodes) == {Kind.STALE_VIEW, Kind.NO_CONTACT}


@virtual_time
async def test_slots_that_both_sides_of_a_partition_claim():
    async with Cluster() as cluster:
        await cluster.wait_ready()
        *others, replica = cluster.nodes
        cluster.partition([replica], others)
        replica.run("CLUSTER", "FAILOVER", "TAKEOVER")
        assert kinds_among(cluster.nodes) == {Kind.STALE_VIEW}
        assert collect_node_facts(replica).cut_from == {node.address for node in others}
