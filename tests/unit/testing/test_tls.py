"""The option `tls=True` of `Server`, `Cluster`, `SentinelGroup` and the fixtures."""

from __future__ import annotations

import pytest
import redis
import redis.asyncio
from redis.asyncio.retry import Retry
from redis.backoff import NoBackoff

from pyredis_cluster import Cluster, Server, virtual_time

pytestmark = pytest.mark.level(2)


async def test_a_tls_server_accepts_only_tls_clients() -> None:
    async with Server(tls=True, config={"requirepass": "secret"}) as server:
        assert server.url == f"rediss://:secret@127.0.0.1:{server.port}"
        async with server.client() as client:
            assert await client.set("key", "value")
        files = server.certificates
        assert files is not None
        options = {"ssl_ca_certs": files.ca, "ssl_certfile": files.client, "ssl_keyfile": files.client_key}
        async with redis.asyncio.from_url(server.url, **options) as client:
            assert await client.get("key") == b"value"
        with pytest.raises(redis.ConnectionError):
            await redis.asyncio.Redis(port=server.port, retry=Retry(NoBackoff(), 0)).ping()


@pytest.mark.redis_cluster(tls=True, node_timeout_ms=500)
def test_a_tls_cluster_fails_over(redis_cluster) -> None:
    with redis_cluster.client() as client:
        assert client.set("key", "value")
        redis_cluster.node_for("key").kill()
        redis_cluster.wait_ready()
        assert client.get("key") == b"value"


async def test_slots_move_between_tls_nodes_and_moved_errors_name_the_tls_port() -> None:
    async with Cluster(tls=True, replicas_per_primary=0) as cluster, cluster.client() as client:
        await client.set("foo", "value")
        target = next(node for node in cluster.primaries if node is not cluster.node_for("foo"))
        await cluster.move_slots([12182], target)
        assert await client.get("foo") == b"value"
        node = await cluster.add_node()
        async with node.client() as single:
            with pytest.raises(redis.exceptions.MovedError) as moved:
                await single.get("foo")
            assert moved.value.port == target.port


async def test_a_snapshot_is_restored_into_another_tls_cluster() -> None:
    async with Cluster(tls=True, primaries=2) as cluster, cluster.client() as client:
        await client.set("key", "value")
        snapshot = cluster.snapshot()
        async with Cluster(tls=True, primaries=2) as other:
            await other.restore(snapshot)
            async with other.client() as reader:
                assert await reader.get("key") == b"value"


@pytest.mark.redis_sentinel(tls=True, down_after_ms=300)
def test_sentinels_fail_over_with_tls(redis_sentinel) -> None:
    with redis_sentinel.client() as client:
        assert client.set("key", "value")
        assert client.wait(2, 10_000) == 2
        redis_sentinel.primary.kill()
        redis_sentinel.wait_ready()
        assert client.get("key") == b"value"


@virtual_time
async def test_a_tls_cluster_fails_over_in_virtual_time() -> None:
    async with Cluster(tls=True) as cluster, cluster.client() as client:
        await client.set("key", "value")
        cluster.node_for("key").kill()
        await cluster.wait_ready()
        assert await client.get("key") == b"value"


async def test_a_partitioned_tls_primary_is_replaced_by_its_replica_when_the_clock_is_advanced() -> None:
    async with Cluster(tls=True, node_timeout_ms=5000) as cluster, cluster.client() as client:
        await client.set("key", "value")
        await cluster.clock.advance(1)  # the replica gets the key
        primary = cluster.node_for("key")
        (replica,) = cluster.replicas_for("key")
        cluster.partition([primary], [node for node in cluster.nodes if node is not primary])
        await cluster.clock.advance(30)
        assert not replica.is_replica
        cluster.heal()
        await cluster.clock.advance(10)
        await cluster.wait_ready()
        assert await client.get("key") == b"value"


async def test_cluster_slots_reports_the_tls_port_under_a_topology_fault() -> None:
    async with Cluster(tls=True, replicas_per_primary=0) as cluster:
        one, other = cluster.nodes[:2]
        async with one.client() as client:
            one.faults.topology(slots={(0, 16383): other.address})
            ((_, _, (_, port, *_)),) = await client.execute_command("CLUSTER SLOTS")
            assert port == other.port
