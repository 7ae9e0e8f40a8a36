"""Moving the clock of test servers forward: everything that is due in the skipped time happens."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from types import SimpleNamespace

import pytest
from redis import ConnectionError
from redis.asyncio import Redis
from redis.asyncio.retry import Retry as AsyncRetry
from redis.backoff import NoBackoff
from redis.retry import Retry

from pyredis_cluster import Cluster, SentinelGroup, Server, virtual_time
from pyredis_cluster.testing.fixtures.pool import Pool
from pyredis_cluster.testing.handles.awaitable import AwaitableNode
from pyredis_cluster.testing.handles.blocking import BlockingNode
from pyredis_cluster.testing.loop_thread import LoopThread

DAY_S = 86_400


class TestServer:
    async def test_a_key_expires_when_the_clock_is_advanced_by_a_year(self) -> None:
        async with Server(config={"notify-keyspace-events": "Ex"}) as server, server.client() as client:
            await client.set("key", "value", ex=365 * DAY_S)
            channel = client.pubsub(ignore_subscribe_messages=True)
            await channel.subscribe("__keyevent@0__:expired")
            await server.clock.advance(days=364)
            assert await client.ttl("key") in range(DAY_S - 5, DAY_S + 1)
            await server.clock.advance(days=1, seconds=1)
            # The key has expired without being accessed.
            assert await client.dbsize() == 0
            message = None
            while message is None:
                message = await channel.get_message(timeout=5)
            assert message["data"] == b"key"
            await channel.aclose()

    async def test_advancing_the_clock_adds_to_time_object_idletime_and_uptime(self) -> None:
        async with Server() as server, server.client() as client:
            await client.set("key", "value")
            await server.clock.advance(hours=1)
            assert (await client.time())[0] == pytest.approx(time.time() + 3600, abs=5)
            assert server.clock.time() == pytest.approx(time.time() + 3600, abs=5)
            assert await client.object("IDLETIME", "key") in range(3600, 3605)
            assert (await client.info("server"))["uptime_in_seconds"] in range(3600, 3605)

    async def test_advancing_the_clock_times_out_blocked_clients_in_the_order_of_their_timeouts(self) -> None:
        async with Server() as server:
            ended: list[int] = []

            async def wait(days: int) -> None:
                async with server.client(socket_timeout=None) as client:
                    assert await client.blpop([f"list:{days}"], timeout=days * DAY_S) is None
                ended.append(days)

            waiting = [asyncio.create_task(wait(days)) for days in (300, 2, 30)]
            async with server.client() as client:
                while (await client.info("clients"))["blocked_clients"] < 3:
                    await client.ping()
            await server.clock.advance(days=299)
            await asyncio.wait(waiting[1:], timeout=5)
            assert ended == [2, 30]
            await server.clock.advance(days=1)
            await asyncio.wait_for(waiting[0], 5)

    async def test_advancing_the_clock_past_the_idle_timeout_closes_idle_clients(self) -> None:
        async with Server(config={"timeout": 300}) as server:
            reader, writer = await asyncio.open_connection(server.host, server.port)
            writer.write(b"PING\r\n")
            assert await reader.readline() == b"+PONG\r\n"
            await server.clock.advance(minutes=10)
            assert await asyncio.wait_for(reader.read(), 5) == b""
            writer.close()

    async def test_ttls_do_not_run_down_while_the_clock_is_frozen(self) -> None:
        async with Server() as server, server.client() as client:
            server.clock.freeze()
            await client.set("key", "value", px=20)
            moments = [await client.time()]
            await asyncio.sleep(0.03)
            assert await client.pttl("key") == 20
            moments.append(await client.time())
            assert moments[0] == moments[1]
            await server.clock.advance(0.015)
            assert await client.pttl("key") == 5
            server.clock.unfreeze()
            while await client.exists("key"):
                pass

    async def test_advance_refuses_invalid_durations_and_concurrent_calls(self) -> None:
        async with Server() as server:
            for seconds in (-1, float("nan"), float("inf")):
                with pytest.raises(ValueError, match="must be finite and not negative"):
                    await server.clock.advance(seconds)
            first = asyncio.create_task(server.clock.advance(60))
            await asyncio.sleep(0)
            with pytest.raises(RuntimeError, match="already being advanced"):
                await server.clock.advance(60)
            await first

    async def test_advancing_the_clock_raises_if_a_repeating_timer_would_fire_too_often(
        self, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr("pyredis_cluster.deployment.time.advancing._MOST_TIMER_STOPS", 5)
        async with Server() as server:

            def again() -> None:
                server.server.call_later(5000, again)

            again()
            with pytest.raises(RuntimeError, match=r"the clock stopped advancing.*keeps repeating"):
                await server.clock.advance(days=365)

    def test_the_clock_can_be_advanced_and_frozen_through_the_blocking_api(self) -> None:
        with Server() as server, server.client() as client:
            client.set("key", "value", ex=60)
            server.clock.advance(minutes=1)
            assert client.get("key") is None
            server.clock.freeze()
            assert server.clock.time() == server.clock.time()
            server.clock.unfreeze()

    def test_a_pooled_server_has_the_real_time_again_in_the_next_test(self) -> None:
        pool = Pool(LoopThread())
        try:
            for _ in range(2):
                with pool.lend(Server, {}) as lent:
                    server = BlockingNode(lent.nodes[0], pool.thread)
                    assert server.clock.time() == pytest.approx(time.time(), abs=5)
                    server.clock.advance(days=1)
                    assert server.clock.time() == pytest.approx(time.time() + DAY_S, abs=5)
        finally:
            pool.close()

    async def test_the_clock_can_be_advanced_from_another_event_loop(self) -> None:
        pool = Pool(LoopThread())
        try:
            with pool.lend(Server, {}) as lent:
                server = AwaitableNode(lent.nodes[0], pool.thread)
                await server.clock.advance(days=1)
                assert server.clock.time() == pytest.approx(time.time() + DAY_S, abs=5)
        finally:
            pool.close()


def _find_failure_logs(servers: Cluster | SentinelGroup) -> list[str]:
    """Return the log lines about unreachable servers or closed connections."""
    words = ("ail", "imeout", "imedout", "lost", "+sdown", "+tilt", "isconnect", "reboot")
    lines = [line for node in servers.nodes for line in node.log]
    return [line for line in lines if any(word in line for word in words)]


def _clear_logs(servers: Cluster | SentinelGroup) -> None:
    for node in servers.nodes:
        node.log.clear()


@pytest.mark.level(2)
class TestCluster:
    async def test_a_failover_happens_only_after_the_node_timeout(self) -> None:
        async with Cluster(node_timeout_ms=15_000) as cluster, cluster.client() as client:
            await client.set("key", "value")
            lost = cluster.node_for("key")
            lost.kill()
            await cluster.clock.advance(seconds=14)
            assert len(cluster.primaries) == 2
            await cluster.clock.advance(seconds=16)
            assert cluster.node_for("key") is not lost
            assert all(node.core.ok for node in cluster.nodes if node.is_up)
            assert await client.get("key") == b"value"

    @pytest.mark.level(3)
    async def test_advancing_a_year_marks_no_node_as_failed(self) -> None:
        async with Cluster() as cluster:
            cluster.node_for("key").run("SET", "key", "value", "EX", 365 * DAY_S)
            _clear_logs(cluster)
            for days in (300, 65):
                await cluster.clock.advance(days=days, seconds=1)
                assert not _find_failure_logs(cluster)
                await cluster.wait_ready(limit_s=5)
            # The key has expired on the replica, too.
            assert [node.run("DBSIZE") for node in cluster.nodes] == [0] * 6

    async def test_advancing_the_clock_ends_a_timed_pause_but_not_an_unlimited_one(self) -> None:
        async with Cluster(node_timeout_ms=15_000) as cluster:
            napping, asleep = cluster.nodes[0], cluster.nodes[1]
            napping.pause(10)
            asleep.pause()
            await cluster.clock.advance(seconds=60)
            assert not napping.is_paused
            assert not napping.is_replica
            assert asleep.is_paused
            assert cluster.nodes[4] in cluster.primaries
            asleep.resume()
            await cluster.wait_ready()
            assert asleep.is_replica

    @pytest.mark.level(3)
    async def test_advancing_the_clock_causes_a_failover_with_a_partition_but_not_with_latency(self) -> None:
        async with Cluster(node_timeout_ms=15_000) as cluster:
            for node in cluster.nodes:
                node.faults.wire(wires=["bus", "replication"], latency_ms=200)
            await cluster.clock.advance(seconds=60)
            assert not _find_failure_logs(cluster)
            cluster.partition(cluster.nodes[:1], cluster.nodes[1:])
            await cluster.clock.advance(seconds=60)
            assert not cluster.nodes[0].core.ok
            assert cluster.nodes[3] in cluster.primaries

    def test_a_reset_sets_an_advanced_clock_back_to_the_real_time(self) -> None:
        with Cluster(primaries=1) as cluster:
            cluster.clock.advance(days=1)
            cluster.reset()
            assert cluster.clock.time() == pytest.approx(time.time(), abs=5)
            with cluster.client() as client:
                client.set("key", "value", exat=int(time.time()) + 60)
                assert client.get("key") == b"value"


@pytest.mark.level(2)
class TestSentinelGroup:
    async def test_advancing_the_clock_completes_a_sentinel_failover(self) -> None:
        async with SentinelGroup(down_after_ms=15_000) as group:
            lost = group.primary
            lost.kill()
            await group.clock.advance(seconds=40)
            assert group.primary is not lost
            await group.wait_ready()

    @pytest.mark.level(3)
    async def test_advancing_a_sentinel_group_by_a_month_logs_no_failure(self) -> None:
        async with SentinelGroup(config={"repl-timeout": 10}) as group:
            _clear_logs(group)
            await group.clock.advance(days=30)
            assert not _find_failure_logs(group)


def stop_time(monkeypatch: pytest.MonkeyPatch, module: str) -> None:
    """Stop the clock that a module of redis-py uses, and make its sleeps return at once."""
    now_s = time.monotonic()
    stopped = SimpleNamespace(monotonic=lambda: now_s, sleep=lambda seconds: None)
    monkeypatch.setattr(f"{module}.time", stopped, raising=False)


class TestClusterClientsAfterFailover:
    """After a failover in skipped time, clients find the new primary, although their clocks stood still."""

    @pytest.mark.level(2)
    def test_a_sync_client_finds_the_new_primary_after_the_clock_is_advanced(
        self, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        with Cluster() as cluster:
            client = cluster.client(retry=Retry(NoBackoff(), 1))
            client.set("key", "value")
            stop_time(monkeypatch, "redis.cluster")
            cluster.node_for("key").kill()
            with pytest.raises(ConnectionError):
                client.get("key")
            cluster.clock.advance(seconds=30)
            assert client.get("key") == b"value"

    @pytest.mark.level(2)
    async def test_an_asyncio_client_finds_the_new_primary_after_the_clock_is_advanced(
        self, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        async with Cluster() as cluster, cluster.client(retry=AsyncRetry(NoBackoff(), 1)) as client:
            await client.set("key", "value")
            stop_time(monkeypatch, "redis.asyncio.cluster")
            cluster.node_for("key").kill()
            with pytest.raises(ConnectionError):
                await client.get("key")
            await cluster.clock.advance(seconds=30)
            assert await client.get("key") == b"value"


class TestVirtualTime:
    @virtual_time
    @pytest.mark.level(3)
    async def test_advancing_a_year_expires_keys_and_ends_sleeps(self) -> None:
        loop = asyncio.get_running_loop()
        async with Cluster() as cluster, cluster.client() as client:
            await client.set("key", "value", ex=365 * DAY_S)
            waiting = asyncio.create_task(asyncio.sleep(100 * DAY_S))
            _clear_logs(cluster)
            await cluster.clock.advance(days=364)
            assert waiting.done()
            assert loop.time() == pytest.approx(364 * DAY_S, abs=1)
            assert await client.get("key") == b"value"
            await cluster.clock.advance(days=1)
            assert await client.get("key") is None
            assert not _find_failure_logs(cluster)

    @virtual_time
    async def test_all_servers_in_virtual_time_share_one_clock(self) -> None:
        async with Server() as one, Server() as other, Redis(port=other.port) as client:
            await client.set("key", "value", ex=300 * DAY_S)
            await one.clock.advance(days=300)
            assert other.clock.time() == one.clock.time()
            assert await client.get("key") is None

    @virtual_time
    async def test_freezing_or_unfreezing_the_clock_raises_in_virtual_time(self) -> None:
        async with Server() as server:
            calls: list[Callable[[], None]] = [server.clock.freeze, server.clock.unfreeze]
            for call in calls:
                with pytest.raises(RuntimeError, match="cannot be frozen"):
                    call()
