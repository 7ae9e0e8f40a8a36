"""DEBUG RESTART of a server in the test's own process."""

import asyncio

import pytest

from pyredis_cluster import Server
from tests.support.inloop import peer, serving, until


async def send(server, *words):
    """Send a request that ends the server, and return what arrives before the connection is closed."""
    reader, writer = await asyncio.open_connection(server.host, server.port)
    writer.write(" ".join(words).encode() + b"\r\nSET later 1\r\n")
    try:
        return await reader.read()
    finally:
        writer.close()


@pytest.mark.parametrize(("subcommand", "keys"), [("RESTART", 1), ("CRASH-AND-RECOVER", 0)])
@pytest.mark.parametrize("version", [{"redis_version": "6.2"}, {}, {"valkey_version": "9.1"}])
async def test_debug_restart_keeps_unsaved_keys_and_debug_crash_and_recover_restarts_without_them(
    subcommand, keys, version
):
    async with Server(config={"save": "3600 1"}, **version) as server:
        server.run("SET", "k", "v")
        first = server.server
        assert await send(server, "DEBUG", subcommand) == b""
        await until(lambda: server.server is not first and "Ready to accept" in server.log[-1])
        assert server.run("DBSIZE") == keys


async def test_stopping_a_server_during_the_delay_of_debug_restart_leaves_no_pending_task():
    async with Server() as server:
        await send(server, "DEBUG", "RESTART", "60000")
        assert not server.is_up
    await asyncio.sleep(0)
    assert asyncio.all_tasks() == {asyncio.current_task()}


async def test_debug_restart_returns_an_error_and_keeps_running_if_it_cannot_restart():
    async with serving() as server, peer(server) as client:
        assert (
            await client.call("DEBUG", "RESTART")
            == b"-ERR failed to restart the server. Check server logs.\r\n"
        )
        assert await client.call("PING") == b"+PONG\r\n"
