"""DEBUG SEGFAULT, which tutorials use to stop a primary, ends only the server, not the test's process."""

from __future__ import annotations

import pytest
import redis

from pyredis_cluster import Cluster, Server


@pytest.mark.level(2)
async def test_a_primary_crashed_by_debug_segfault_is_replaced_and_can_be_started_again() -> None:
    async with Cluster(node_timeout_ms=200) as cluster, cluster.client() as client:
        await client.set("key", "value")
        primary = cluster.node_for("key")
        async with redis.asyncio.Redis(host=primary.host, port=primary.port, retry=None) as direct:
            with pytest.raises(redis.ConnectionError):
                await direct.execute_command("DEBUG", "SEGFAULT")
        assert not primary.is_up
        await cluster.wait_ready()
        assert await client.get("key") == b"value"
        await primary.start()
        assert primary.is_up


async def test_a_server_restarts_from_its_last_snapshot_after_debug_panic() -> None:
    async with Server() as server:
        async with server.client(retry=None) as client:
            await client.set("kept", 1)
            await client.save()
            await client.set("lost", 1)
            with pytest.raises(redis.ConnectionError):
                await client.execute_command("DEBUG", "PANIC")
        await server.start()
        async with server.client() as client:
            assert await client.keys() == [b"kept"]
