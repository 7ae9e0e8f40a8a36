"""300 tests of 28 commands each, as an application's suite has them. `__main__` runs this file with pytest.

The variable SUITE_ON names what the tests run on, and SUITE_PORT the port of a real server. Each test gets
an empty database and a new client, in the way that each alternative documents. With an ini option such as
`redis_server_env`, and with "one client", all blocking tests share a client, as those of an application do.
They also do under `pyredis-cluster run`, where FAULT RESET precedes each test that uses Redis.
"""

from __future__ import annotations

import os
from collections.abc import AsyncIterator, Iterator
from functools import cache
from typing import Any

import pytest

ON = os.environ["SUITE_ON"]
IS_UNDER_RUN = ON.startswith("run")
PORT = int(os.environ.get("SUITE_PORT", 0))
TESTS = range(int(os.environ.get("SUITE_TESTS", 300)) * int(os.environ.get("SUITE_FACTOR", 1)))
APPLICATION: list[list[object]] = [[] for _ in range(int(os.environ.get("SUITE_OBJECTS", 0)))]
"""The more objects a process has, the longer the garbage of earlier tests waits for a full collection."""
USES_FAKEREDIS = ON in ("fakeredis", "redis_replace_fakeredis")


def steps(client: Any, number: int) -> Iterator[tuple[Any, object]]:
    """Sends the commands of one test. Yields the result of each, and the value that it must have."""
    user, board, queue = f"user:{number}", f"board:{number}", f"queue:{number}"
    for at in range(3):
        yield client.get(f"page:{number}:{at}"), None
        yield client.set(f"page:{number}:{at}", "<html>" * 20, ex=300), True
        yield client.incr(f"views:{number}"), at + 1
        yield client.zadd(board, {f"player:{at}": 10 * at}), 1
        yield client.rpush(queue, f"job:{at}"), at + 1
    yield client.get(f"page:{number}:0"), b"<html>" * 20
    yield client.hset(user, mapping={"name": "Ada", "visits": 1}), 2
    yield client.hincrby(user, "visits", 2), 3
    yield client.hget(user, "name"), b"Ada"
    yield client.hgetall(user), {b"name": b"Ada", b"visits": b"3"}
    yield client.expire(user, 3600), True
    yield client.zincrby(board, 25, "player:0"), 25.0
    yield client.zrevrange(board, 0, 1), [b"player:0", b"player:2"]
    yield client.zrank(board, "player:1"), 0
    yield client.lpop(queue), b"job:0"
    yield client.lrange(queue, 0, -1), [b"job:1", b"job:2"]
    yield client.delete(user), 1
    yield client.exists(user), 0


def _real(module: Any) -> Any:
    kind: Any = module.RedisCluster if "cluster" in ON or ON == "run" else module.Redis
    return kind(host="127.0.0.1", port=PORT) if PORT else kind.from_url(os.environ["REDIS_URL"])


_shared = cache(_real)


@cache
def _control() -> Any:
    import redis

    return redis.Redis.from_url(os.environ["REDIS_URL"])


@pytest.fixture
def client(request: pytest.FixtureRequest) -> Iterator[Any]:
    made: Any
    if IS_UNDER_RUN or ON.endswith(("_env", "one client")):
        import redis

        if IS_UNDER_RUN:
            _control().execute_command("FAULT", "RESET")
        elif PORT:
            _shared(redis).flushall()
        yield _shared(redis)
        return
    if USES_FAKEREDIS:
        import fakeredis

        made = fakeredis.FakeRedis(server=fakeredis.FakeServer())
    elif PORT:
        import redis

        made = _real(redis)
        made.flushall()
    elif ON == "redis_server.url":
        import redis

        made = redis.Redis.from_url(request.getfixturevalue("redis_server").url)
    else:
        made = request.getfixturevalue(ON).client()
    yield made
    made.close()


@pytest.fixture
async def async_client(request: pytest.FixtureRequest) -> AsyncIterator[Any]:
    made: Any
    if USES_FAKEREDIS:
        import fakeredis

        made = fakeredis.FakeAsyncRedis(server=fakeredis.FakeServer())
    elif PORT:
        import redis.asyncio

        made = _real(redis.asyncio)
        await made.flushall()
    elif ON == "redis_server.url":
        import redis.asyncio

        made = redis.asyncio.Redis.from_url(request.getfixturevalue("async_redis_server").url)
    elif IS_UNDER_RUN or ON.endswith("_env"):
        import redis.asyncio

        if IS_UNDER_RUN:
            _control().execute_command("FAULT", "RESET")
        made = _real(redis.asyncio)
    else:
        made = request.getfixturevalue(f"async_{ON}").client()
    yield made
    await made.aclose()


@pytest.mark.parametrize("number", TESTS)
def test_blocking(client: Any, number: int) -> None:
    for result, expected in steps(client, number):
        assert result == expected


@pytest.mark.parametrize("number", TESTS)
async def test_asyncio(async_client: Any, number: int) -> None:
    for result, expected in steps(async_client, number):
        assert await result == expected


@pytest.mark.parametrize("number", TESTS)
def test_unrelated(number: int) -> None:
    assert number >= 0
