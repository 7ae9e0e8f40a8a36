"""Tests that replace classes of sockets or of redis-py, and other reasons why servers cannot start."""

from __future__ import annotations

import socket
import sys
from unittest import mock

import pytest

from pyredis_cluster import Server
from pyredis_cluster.server.errors import StartError
from pyredis_cluster.testing import loop_thread

pytest_plugins = "pytester"


@pytest.mark.parametrize("step", ["start_thread", "new_loop"])
def test_a_failed_start_of_the_server_thread_names_the_cause_and_can_be_retried(step):
    thread = loop_thread.LoopThread()
    broken = mock.patch.object(loop_thread, step, side_effect=OSError("no way"))
    with broken, pytest.raises(StartError, match="OSError: no way"):
        thread.hold()
    thread.hold()
    loop = thread.loop
    thread.release()
    assert loop.is_closed()


@pytest.mark.parametrize("level", ["notice", "nothing"])
def test_a_start_on_a_port_in_use_names_the_bind_error_even_if_logging_is_off(level):
    with Server(config={"loglevel": level}) as server:
        server.stop()
        with socket.create_server((server.host, server.port)):
            with pytest.raises(StartError, match=f"{server.port}: bind"):
                server.start()
            second = Server(port=server.port, config={"loglevel": level})
            with pytest.raises(StartError, match=f"{server.port}: bind"), second:
                pass


def test_a_running_server_accepts_clients_while_sockets_are_patched(redis_server):
    with socket.socket() as client, mock.patch("socket.socket", side_effect=RuntimeError):
        client.settimeout(5)
        client.connect((redis_server.host, redis_server.port))
        client.sendall(b"PING\r\n")
        assert client.recv(7) == b"+PONG\r\n"


@pytest.mark.level(2)
def test_mocks_active_during_the_first_import_do_not_affect_servers_or_their_clients(pytester):
    script = pytester.makepyfile("""
        import asyncio, socket, pytest
        from unittest import mock

        class Guarded(socket.socket):
            def __new__(*_, **__):
                raise RuntimeError("no sockets")

        with mock.patch("socket.socket", Guarded), pytest.raises(Exception, match="no sockets"):
            from pyredis_cluster import Cluster, SentinelGroup, Server
            Server().__enter__()

        async def ask(kind):
            async with kind() as servers, servers.client() as client:
                assert await client.incr("n") == 1

        for name in "Redis client.Redis Connection RedisCluster sentinel.Sentinel".split():
            mock.patch(f"redis.{name}").start()
            mock.patch(f"redis.asyncio.{name}").start()
        for kind in (Server, Cluster, SentinelGroup):
            with kind() as servers:
                assert servers.client().incr("n") == 1
            asyncio.run(ask(kind))
        mock.patch.stopall()
        with SentinelGroup() as servers:
            assert servers.client().incr("n") == 1
    """)
    assert pytester.run(sys.executable, script, timeout=60).ret == 0
