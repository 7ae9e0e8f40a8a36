"""`virtual_time` runs users' tests without real waiting, with unchanged clients, servers and clusters.

`PYREDIS_TEST_FAILOVERS=100` repeats the test of a failover with 100 different random seeds.
"""

from __future__ import annotations

import asyncio
import os
import random
import re
import time
from concurrent.futures import ThreadPoolExecutor
from time import monotonic

import pytest
from redis.asyncio import Redis

from pyredis_cluster import Cluster, SentinelGroup, Server, virtual_time
from pyredis_cluster.server.errors import StartError
from pyredis_cluster.testing.fixtures.pool import Pool
from pyredis_cluster.testing.handles.awaitable import AwaitableNode
from pyredis_cluster.testing.loop_thread import LoopThread
from pyredis_cluster.testing.simulation.loop import DeadlockError

SEEDS = int(os.environ.get("PYREDIS_TEST_FAILOVERS", "10"))


def now_s() -> float:
    """The virtual time in seconds."""
    return asyncio.get_running_loop().time()


async def follow_a_failover() -> str:
    """Use a client before and after a failover. Returns the log of the servers."""
    async with Cluster(node_timeout_ms=15_000) as cluster, cluster.client() as client:
        await client.set("key", "value")
        lost = cluster.node_for("key")
        lost.kill()
        await cluster.wait_ready()
        assert 15 < now_s() < 30
        assert cluster.node_for("key") is not lost
        assert await client.get("key") == b"value"
        assert await client.incr("number") == 1
        return cluster.log


@pytest.mark.level(3)
def test_a_client_reads_and_writes_after_a_failover_with_each_random_seed() -> None:
    for seed in range(SEEDS):
        virtual_time.run(follow_a_failover(), seed=seed)


@pytest.mark.level(2)
def test_the_same_seed_gives_the_same_server_log_and_another_seed_a_different_one() -> None:
    timelines = [
        # The log contains the real process id, which has nothing to do with the seed.
        re.sub(
            rf"\b{os.getpid()}\b", "pid", virtual_time.run(follow_a_failover(), seed=seed, unix_time_s=10**9)
        )
        for seed in (7, 7, 8)
    ]
    assert timelines[0] == timelines[1] != timelines[2]


@virtual_time
async def test_keys_expire_in_virtual_time() -> None:
    async with Server() as server, server.client() as client:
        await client.set("key", "value", ex=60)
        # The servers' clocks start with the real time, so that absolute times from clients are valid.
        await client.set("other", "value", exat=int(time.time()) + 120)
        await asyncio.sleep(59)
        assert await client.get("key") == b"value"
        await asyncio.sleep(2)
        assert await client.mget("key", "other") == [None, b"value"]
        await asyncio.sleep(62)
        assert await client.get("other") is None


async def failover_events() -> list[tuple[float, str, str]]:
    async with Cluster(node_timeout_ms=15_000) as cluster, cluster.client() as client:
        await client.set("key", "value")
        cluster.node_for("key").kill()
        await cluster.wait_ready()
        assert await client.get("key") == b"value"
        return [(event.time_s, event.node, event.what) for event in cluster.events]


@pytest.mark.level(3)
def test_runs_with_the_same_seed_have_the_same_events_at_the_same_times() -> None:
    runs = [virtual_time.run(failover_events(), seed=7, unix_time_s=10**9) for _ in range(10)]
    assert runs == runs[:1] * 10


@virtual_time(unix_time_s=10**9)
async def test_the_time_module_returns_virtual_time() -> None:
    loop = asyncio.get_running_loop()
    await asyncio.sleep(40)
    assert time.monotonic() == monotonic() == loop.time() == pytest.approx(40)
    assert time.monotonic_ns() == pytest.approx(40 * 10**9)
    assert time.time() == pytest.approx(10**9 + 40)
    assert time.time_ns() == pytest.approx((10**9 + 40) * 10**9)


def test_time_monotonic_returns_the_real_time_in_other_threads_and_is_restored_after_the_run() -> None:
    real = time.monotonic

    async def wait() -> float:
        with ThreadPoolExecutor(1) as pool:
            await asyncio.sleep(10**6)
            return pool.submit(time.monotonic).result()

    began_s = time.monotonic()
    assert virtual_time.run(wait(), limit_s=10**7) - began_s < 1000
    assert time.monotonic is monotonic is real


@virtual_time
@pytest.mark.level(2)
async def test_latency_and_pause_faults_run_on_virtual_time() -> None:
    async with Cluster(primaries=3, replicas_per_primary=0) as cluster:
        node = cluster.nodes[0]
        async with node.client() as client:
            node.faults.wire(wires=["client"], latency_ms=2000)
            began_s = now_s()
            await client.ping()
            # The request, the reply, and the client's greeting at the start are all delayed.
            assert now_s() - began_s > 4
            node.faults.heal()
        node.pause(40)
        await asyncio.sleep(30)
        assert not cluster.nodes[1].core.ok
        await cluster.wait_ready()
        assert node.is_up
        assert not node.is_paused


@virtual_time
@pytest.mark.level(2)
async def test_a_partition_causes_a_failover_in_virtual_time() -> None:
    async with Cluster(primaries=3, replicas_per_primary=1) as cluster:
        minority = [cluster.nodes[0]]
        cluster.partition(minority, cluster.nodes[1:])
        await asyncio.sleep(40)
        assert not minority[0].core.ok
        assert cluster.nodes[3].core.ok
        assert not cluster.nodes[3].is_replica
        cluster.heal()
        await cluster.wait_ready()
        assert minority[0].is_replica


@pytest.mark.parametrize("seed", [1, 2])
@virtual_time(seed=5)
@pytest.mark.level(2)
async def test_a_decorated_test_gets_pytest_fixtures_and_parameters(seed: int, tmp_path: object) -> None:
    await asyncio.sleep(100 * seed)
    assert tmp_path
    assert now_s() == pytest.approx(100 * seed)


class TestDecoratedMethods:
    @virtual_time
    async def test_a_decorated_test_method_runs_in_virtual_time(self) -> None:
        await asyncio.sleep(1)
        assert now_s() == pytest.approx(1)


def test_the_seed_determines_random_and_srandmember_and_the_global_random_state_is_restored() -> None:
    async def draw() -> tuple[float, object]:
        async with Server() as server, Redis(host="localhost", port=server.port) as client:
            await client.sadd("set", *range(100))
            return random.random(), await client.srandmember("set")

    state = random.getstate()
    assert virtual_time.run(draw(), seed=1) == virtual_time.run(draw(), seed=1)
    assert virtual_time.run(draw(), seed=1) != virtual_time.run(draw(), seed=2)
    assert random.getstate() == state


def test_deadlock_error_names_the_waiting_task() -> None:
    async def wait() -> None:
        async with Server() as server, Redis(port=server.port, socket_timeout=None) as client:
            await client.blpop(["list"], 0)

    with pytest.raises(
        DeadlockError, match=r"(?s)limit_s=30 s of virtual time.*Waiting tasks:\n  .*wait \(.*parse_response"
    ) as caught:
        virtual_time.run(wait(), seed=4, limit_s=30.0)
    assert any("seed=4" in note for note in caught.value.__notes__)


def test_virtual_time_refuses_a_sync_server_the_dir_directive_and_a_non_async_function() -> None:
    async def use_a_thread() -> None:
        with Server():
            pass

    async def use_files() -> None:
        async with Server(config={"dir": "/tmp"}):
            pass

    with pytest.raises(RuntimeError, match="cannot use a real-time server in virtual time"):
        virtual_time.run(use_a_thread())
    with pytest.raises(ValueError, match="cannot set `dir` in virtual time"):
        virtual_time.run(use_files())
    with pytest.raises(TypeError, match="for coroutine functions"):
        virtual_time(lambda: None)  # type: ignore[arg-type, return-value]


async def test_virtual_time_cannot_start_inside_a_running_loop() -> None:
    with pytest.raises(RuntimeError, match="inside a running event loop"):
        virtual_time.run(asyncio.sleep(1))


def test_real_time_servers_cannot_be_used_in_virtual_time() -> None:
    pool = Pool(LoopThread())
    try:
        with pool.lend(Server, {}) as lent:
            restart = AwaitableNode(lent.nodes[0], pool.thread).restart

            async def wait() -> None:
                await restart()

            with pytest.raises(RuntimeError, match="real-time server"):
                virtual_time.run(wait())
    finally:
        pool.close()


@pytest.mark.level(2)
@virtual_time
async def test_sentinels_fail_over_in_virtual_time() -> None:
    async with SentinelGroup(down_after_ms=10_000) as group, group.client() as client:
        await client.set("key", "value")
        await group.wait_ready()
        lost = group.primary
        lost.kill()
        await group.wait_ready()
        assert 10 < now_s() < 60
        assert group.primary is not lost
        assert await client.get("key") == b"value"


@virtual_time
async def test_sentinel_scripts_are_refused_in_virtual_time() -> None:
    with pytest.raises(StartError, match="non existing or non executable"):
        async with SentinelGroup(sentinel_config={"notification-script": "/bin/true"}):
            pass
