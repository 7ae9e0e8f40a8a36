"""What a cluster node keeps of a peer that it cannot reach, or was told to forget."""

import pytest

from pyredis_cluster import Cluster


@pytest.mark.parametrize(("version", "knowing_count"), [("6.2", 3), ("7.0", 3), ("7.2", 0)])
async def test_cluster_forget_spreads_only_from_redis_7_2_on(version, knowing_count):
    async with Cluster(redis_version=version) as cluster:
        primaries = cluster.primaries
        replica = next(node for node in cluster.replicas if node.primary_id != primaries[0].node_id)
        primaries[0].run("CLUSTER", "FORGET", replica.node_id)
        await cluster.clock.advance(seconds=30 if version == "7.2" else 90)
        views = [node.run("CLUSTER", "NODES").decode() for node in primaries]
        assert sum(replica.node_id in view for view in views) == knowing_count


async def test_the_send_buffer_limit_applies_to_a_link_that_cannot_connect():
    config = {"cluster-link-sendbuf-limit": "1mb"}
    async with Cluster(primaries=2, replicas_per_primary=0, config=config) as cluster:
        node, other = cluster.nodes
        cluster.partition([node], [other])
        for _ in range(3):
            node.run("PUBLISH", "news", bytes(4_000_000))
            await cluster.clock.advance(seconds=0.5)
        assert b"total_cluster_links_buffer_limit_exceeded:3" in node.run("CLUSTER", "INFO")
