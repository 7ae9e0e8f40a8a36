"""`try_interleavings`, the regression test for a race."""

from __future__ import annotations

import asyncio
import uuid
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest
import redis

from pyredis_cluster import Server, async_try_interleavings, try_interleavings
from pyredis_cluster.finders.inject import call_scheduler


@pytest.fixture
def client(redis_server):
    return redis_server.client()


@pytest.mark.parametrize(("calls", "interruptions", "count"), [(2, 0, 2), (2, 1, 4), (2, 2, 6), (3, 0, 6)])
def test_each_interleaving_within_the_limit_of_interruptions_is_tried_exactly_once(
    client, calls, interruptions, count
):
    def push(number):
        client.rpush("log", number)
        client.rpush("log", number)

    def note(results):
        orders.add(b"".join(client.lrange("log", 0, -1)))

    orders, pushes = set(), [partial(push, number) for number in range(calls)]
    summary = try_interleavings(*pushes, check=note, interruptions=interruptions)
    assert summary.startswith(f"{count} orders passed")
    assert (len(orders), set(map(len, orders))) == (count, {2 * calls})


def test_the_failing_order_with_fewest_interruptions_is_shown_and_the_data_is_restored(client):
    def count():
        client.set("n", int(client.get("n")) + 1)

    client.set("n", 5, ex=600)
    with pytest.raises(AssertionError, match=r"with 1 interruption:\nA: count +B: count\n(?s:.*); n = 6\n"):
        try_interleavings(count, count, check=lambda _: client.get("n") == b"7")
    assert (client.get("n"), client.ttl("n") > 0) == (b"5", True)


def test_an_exception_listed_in_allow_errors_does_not_fail_try_interleavings(client):
    def count():
        with client.pipeline() as pipeline:
            pipeline.watch("n")
            pipeline.multi()
            return bool(pipeline.incr("n").execute())

    def check(results):
        assert int(client.get("n")) == results.count(True)

    with pytest.raises(AssertionError, match="raises WatchError"):
        try_interleavings(count, count, check=check)
    assert try_interleavings(count, count, check=check, allow_errors=redis.WatchError)


@pytest.mark.level(2)
def test_try_interleavings_passes_if_a_push_wakes_a_blpop_and_fails_if_both_calls_block(client):
    take = partial(client.blpop, "jobs")
    assert try_interleavings(take, partial(client.rpush, "jobs", 1), check=all).startswith("2 orders")
    with pytest.raises(AssertionError, match="without making progress"):
        try_interleavings(take, take, check=all, timeout_s=0.2)


async def test_async_try_interleavings_finds_a_race_when_the_server_shares_the_event_loop():
    async def claim():
        return not await client.exists("a") and await client.set("a", 1)

    async def has_one_winner(results):
        return results.count(True) == 1

    async with Server() as server, server.client() as client:
        with pytest.raises(AssertionError, match="A returns True, B returns True"):
            await async_try_interleavings(claim, claim, check=has_one_winner)
        assert await async_try_interleavings(*[partial(client.setnx, "a", 1)] * 2, check=has_one_winner)
        with pytest.raises(ValueError, match="use async_try_interleavings"):
            try_interleavings(claim, claim, check=all)


async def test_a_task_gets_its_turn_without_polling(monkeypatch):
    async def count():
        await client.incr("a")
        await client.incr("a")

    monkeypatch.setattr(call_scheduler, "_POLL_S", 3600)
    async with Server() as server, server.client() as client:
        assert await asyncio.wait_for(async_try_interleavings(count, count, check=bool), 60)


@pytest.mark.parametrize(
    ("calls", "text"),
    [([int], "two or more"), ([int, len], "without arguments"), ([int, int], "no Redis requests")],
)
def test_try_interleavings_rejects_a_single_call_and_calls_that_need_arguments_or_send_nothing(calls, text):
    with pytest.raises(ValueError, match=text):
        try_interleavings(*calls, check=all)


def add_one(client):
    client.set("n", int(client.get("n") or 0) + 1)


def test_race_is_found_in_an_executor_with_a_single_pooled_connection(redis_server):
    def call():
        threads.submit(add_one, client).result()

    pool = redis.BlockingConnectionPool.from_url(redis_server.url, max_connections=1)
    with ThreadPoolExecutor(2) as threads, redis.Redis.from_pool(pool) as client:  # noqa: SIM117
        with pytest.raises(AssertionError, match="n = 1"):
            try_interleavings(call, call, check=lambda _: client.get("n") == b"2")


def test_try_interleavings_finds_no_race_under_a_spin_lock_with_a_new_token_per_attempt(client):
    def call():
        while not client.set("lock", uuid.uuid4().hex, nx=True):
            pass
        add_one(client)
        client.delete("lock")

    assert try_interleavings(call, call, check=lambda _: client.get("n") == b"2")
