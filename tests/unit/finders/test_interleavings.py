"""`try_interleavings`, the regression test for a race."""

from __future__ import annotations

from functools import partial

import pytest
import redis

from pyredis_cluster import Server, async_try_interleavings, try_interleavings
from pyredis_cluster.finders.inject import journal


@pytest.fixture
def client(redis_server):
    return redis_server.client()


@pytest.mark.parametrize(("calls", "interruptions", "count"), [(2, 0, 2), (2, 1, 4), (2, 2, 6), (3, 0, 6)])
def test_each_order_comes_once(client, calls, interruptions, count):
    def push(number):
        client.rpush("log", number)
        client.rpush("log", number)

    def note(results):
        orders.add(b"".join(client.lrange("log", 0, -1)))

    orders, pushes = set(), [partial(push, number) for number in range(calls)]
    summary = try_interleavings(*pushes, check=note, interruptions=interruptions)
    assert summary.startswith(f"{count} orders passed")
    assert (len(orders), set(map(len, orders))) == (count, {2 * calls})


def test_the_shortest_bad_order_is_shown_and_only_written_keys_are_copied(client, monkeypatch):
    def count():
        client.set("n", int(client.get("n")) + 1)

    def dump(value, dump=journal.dump_payload, **options):
        copied.add(bytes(value.data))
        return dump(value, **options)

    copied = set()
    monkeypatch.setattr(journal, "dump_payload", dump)
    client.set("n", 5, ex=600)
    client.set("untouched", 9)
    with pytest.raises(AssertionError, match=r"with 1 interruption:\nA: count +B: count\n(?s:.*); n = 6\n"):
        try_interleavings(count, count, check=lambda _: client.get("n") == b"7")
    assert (client.get("n"), client.ttl("n") > 0, copied) == (b"5", True, {b"5"})


def test_an_allowed_error_is_a_result(client):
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


@pytest.mark.slow
def test_calls_that_wait_for_each_other(client):
    take = partial(client.blpop, "jobs")
    assert try_interleavings(take, partial(client.rpush, "jobs", 1), check=all).startswith("2 orders")
    with pytest.raises(AssertionError, match="without making progress"):
        try_interleavings(take, take, check=all, timeout_s=0.2)


async def test_coroutines_and_servers_in_the_loop_of_the_test():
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


@pytest.mark.parametrize(
    ("calls", "text"),
    [([int], "two or more"), ([int, len], "without arguments"), ([int, int], "sent no request")],
)
def test_nothing_to_interleave_is_an_error(calls, text):
    with pytest.raises(ValueError, match=text):
        try_interleavings(*calls, check=all)
