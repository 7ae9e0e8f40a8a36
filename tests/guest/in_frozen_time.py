"""A user's tests under freezegun and time-machine. `test_guest.py` runs them in a process of their own."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta

import freezegun
import pytest
import time_machine

from pyredis_cluster import Cluster, Server, virtual_time

PAST = datetime(2001, 2, 3, tzinfo=UTC)
FUTURE = datetime(2071, 2, 3, tzinfo=UTC)


@contextlib.contextmanager
def by_freezegun(when: datetime) -> Iterator[Callable[[timedelta], object]]:
    with freezegun.freeze_time(when) as frozen:
        yield frozen.tick


@contextlib.contextmanager
def by_time_machine(when: datetime) -> Iterator[Callable[[timedelta], object]]:
    with time_machine.travel(when, tick=False) as traveller:
        yield traveller.shift


@pytest.fixture(params=[by_freezegun, by_time_machine])
def frozen(request):
    return request.param


def test_server_time_and_ttls_follow_the_frozen_clock(frozen, redis_server):
    with redis_server.client() as client, frozen(PAST) as move:
        assert client.time() == (PAST.timestamp(), 0)
        assert redis_server.clock.time() == PAST.timestamp()
        assert client.xadd("stream", {"a": 1}) == b"%d000-0" % PAST.timestamp()
        client.set("key", "value", ex=3600)
        move(timedelta(minutes=59))
        assert client.pttl("key") == 60_000
        redis_server.clock.advance(seconds=30)
        assert client.ttl("key") == 30
        move(timedelta(seconds=31))
        assert client.get("key") is None
        assert client.info()["uptime_in_seconds"] in range(600)


def test_server_timeouts_expire_while_time_is_frozen(frozen):
    with frozen(PAST), Server() as server, server.client(socket_timeout=20) as client:
        assert client.blpop(["list"], 0.05) is None
        client.client_pause(50)
        assert client.set("key", "value")
        assert client.lastsave().year > PAST.year


def test_a_jump_of_the_frozen_clock_causes_no_node_timeout(frozen, redis_cluster):
    with redis_cluster.client() as client:
        for when in (FUTURE, PAST):
            with frozen(when):
                assert client.blpop(["list"], 0.3) is None  # the cluster's timers run meanwhile
    assert redis_cluster.events == []
    assert "timeout" not in redis_cluster.log.lower()


def test_wait_ready_times_out_while_time_is_frozen(frozen, redis_cluster):
    with frozen(PAST):
        redis_cluster.primaries[0].kill()
        with pytest.raises(TimeoutError):
            redis_cluster.wait_ready(0.05)


@pytest.mark.redis_sentinel(down_after_ms=300)
def test_sentinels_fail_over_while_time_is_frozen(frozen, redis_sentinel):
    with frozen(PAST):
        old = redis_sentinel.primary
        old.kill()
        redis_sentinel.wait_ready()
        assert redis_sentinel.primary is not old


def test_a_cluster_in_the_tests_own_loop_fails_over_while_time_is_frozen(frozen):
    async def program():
        with frozen(PAST):
            async with Cluster(node_timeout_ms=500) as cluster:
                cluster.node_for("key").kill()
                await cluster.wait_ready()
                async with cluster.node_for("key").client() as client:
                    assert await client.blpop(["key"], 0.05) is None

    asyncio.run(program())


def test_a_server_pause_that_began_before_time_was_frozen_still_ends(frozen):
    async def program():
        async with Server() as server, server.client() as client:
            server.pause(0.2)
            with frozen(datetime(1970, 1, 1, tzinfo=UTC)):
                assert await client.ping()

    asyncio.run(program())


def test_sleep_advances_virtual_time_both_while_and_after_time_is_frozen(frozen):
    @virtual_time
    async def slept():
        began = time.monotonic()
        await asyncio.sleep(100)
        return time.monotonic() - began

    with frozen(PAST):
        assert slept() == pytest.approx(100)
        assert time.time() == PAST.timestamp()
    assert slept() == pytest.approx(100)
