"""A patch that simulates an outage has the same effect on `client()` as on a client by URL."""

import inspect
import pkgutil
import threading
from unittest import mock

import pytest
import redis
import redis.asyncio.retry
from redis.backoff import NoBackoff
from redis.retry import Retry

pytestmark = pytest.mark.usefixtures("_long_wait_for_loop")

CONNECTION_METHODS = ["connect", "_connect", "send_command", "send_packed_command", "read_response"]
BLOCKING = [
    *(f"redis.connection.Connection.{name}" for name in [*CONNECTION_METHODS, "can_read"]),
    *(f"socket.socket.{name}" for name in ["connect", "setsockopt", "settimeout", "sendall", "recv_into"]),
    "socket.getaddrinfo",
]
ASYNC = [
    *(f"redis.asyncio.connection.Connection.{name}" for name in CONNECTION_METHODS),
    "redis.asyncio.connection.Connection._connection_arguments",
    "asyncio.open_connection",
    "asyncio.StreamWriter.drain",
    "socket.socket.connect",
]


def break_in_this_thread(name):
    """Patch a function so that it fails, but not for the servers' thread."""
    original, thread = pkgutil.resolve_name(name), threading.current_thread()

    def fail(*arguments, **options):
        if threading.current_thread() is thread:
            raise ConnectionResetError(104, "simulated outage")
        return original(*arguments, **options)

    return mock.patch(name, fail)


async def ping(client):
    try:
        reply = client.ping()
        return await reply if inspect.isawaitable(reply) else reply
    except (redis.ConnectionError, OSError) as error:
        return f"{type(error).__name__}: {error}"


async def compare_outages(name, by_url, direct):
    """Break `name` for new connections, and then for open ones."""
    for is_connected in (False, True):
        with break_in_this_thread(name):
            expected = await ping(by_url)
            assert await ping(direct) == expected
        # Old versions of redis-py replace the error's text, and keep only its number.
        assert is_connected or "simulated outage" in expected or "Error 104 " in expected
        assert [await ping(by_url), await ping(direct)] == [True, True]


@pytest.mark.parametrize("name", BLOCKING)
async def test_a_patch_breaks_a_blocking_client(redis_server, name):
    options = {"retry": Retry(NoBackoff(), 0)}
    with redis.Redis(redis_server.host, redis_server.port, **options) as by_url:
        await compare_outages(name, by_url, redis_server.client(**options))


@pytest.mark.parametrize("name", ASYNC)
async def test_a_patch_breaks_an_async_client(async_redis_server, name):
    server, options = async_redis_server, {"retry": redis.asyncio.retry.Retry(NoBackoff(), 0)}
    by_url = redis.asyncio.Redis(host=server.host, port=server.port, **options)
    async with by_url, server.client(**options) as direct:
        await compare_outages(name, by_url, direct)


def test_a_patch_of_recv_breaks_an_open_connection(redis_server):
    client = redis_server.client(retry=Retry(NoBackoff(), 0))
    client.ping()
    with (
        mock.patch("socket.socket.recv", side_effect=ConnectionResetError),
        pytest.raises(redis.ConnectionError),
    ):
        client.ping()
