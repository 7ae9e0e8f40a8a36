"""A frozen server behaves like a stopped process, while others in the same event loop go on."""

from __future__ import annotations

import asyncio
import socket
import time
from pathlib import Path

import pytest

from tests.support import virtual
from tests.support.inloop import peer, serving, until
from tests.support.virtual import World


class TestFreeze:
    @pytest.mark.both_loops
    async def test_answers_nothing_until_it_thaws(self) -> None:
        async with (
            serving() as server,
            serving() as other,
            peer(server) as client,
            peer(other) as neighbour,
        ):
            await client.call("SET", "k", "v")
            server.freeze(60_000)
            client.send(b"GET k\r\n")
            for _ in range(20):
                assert await neighbour.call("PING") == b"+PONG\r\n"
            assert await client.is_silent()
            async with peer(server) as late:
                late.send(b"PING\r\n")
                assert await late.is_silent()
                server.freezer.thaw()
                assert await late.read() == b"+PONG\r\n"
            assert await client.read() == b"$1\r\nv\r\n"

    @pytest.mark.both_loops
    @pytest.mark.skipif(not hasattr(socket, "AF_UNIX"), reason="needs Unix sockets")
    async def test_runs_what_clients_sent_before_they_left(self, socket_path: Path) -> None:
        path = str(socket_path)
        async with serving(unixsocket=path) as server, peer(server) as other:
            leaving = socket.socket(socket.AF_UNIX)
            leaving.connect(path)
            leaving.sendall(b"PING\r\n")
            await until(lambda: len(server.clients.connections) == 2)
            assert await asyncio.to_thread(leaving.recv, 100) == b"+PONG\r\n"
            server.freeze(60_000)
            leaving.sendall(b"INCR k\r\n" * 3)
            leaving.close()
            for _ in range(20):
                await asyncio.sleep(0)
            server.freezer.thaw()
            await until(lambda: len(server.clients.connections) == 1)
            assert await other.call("GET", "k") == b"$1\r\n3\r\n"

    @pytest.mark.both_loops
    async def test_ends_by_itself(self) -> None:
        async with serving() as server, peer(server) as client:
            await client.call("PING")
            # The timers of uvloop follow its own clock, which counts whole milliseconds.
            started_s = server.loop.time()
            server.freeze(50)
            assert await client.call("PING") == b"+PONG\r\n"
            assert server.loop.time() - started_s >= 0.049

    def test_the_longer_time_counts(self) -> None:
        async def scenario(world: World) -> None:
            server = await world.serve()
            server.freeze(60_000)
            server.freeze(1)
            await asyncio.sleep(59.9)
            assert server.is_frozen
            await asyncio.sleep(0.2)
            assert not server.is_frozen

        virtual.run(scenario)

    def test_timers_wait(self) -> None:
        async def scenario(world: World) -> None:
            server = await world.serve()
            fired: list[str] = []
            server.freeze(60_000)
            server.call_later(1, fired.append, "due")
            cancelled = server.call_later(1, fired.append, "cancelled")
            await asyncio.sleep(59)
            cancelled.cancel()
            assert fired == []
            server.freezer.thaw()
            assert fired == ["due"]

        virtual.run(scenario)

    def test_timers_wait_again_if_one_of_them_freezes_the_server(self) -> None:
        async def scenario(world: World) -> None:
            server = await world.serve()
            fired: list[str] = []
            server.freeze(1)
            server.freezer.postpone(lambda: server.freeze(60_000))
            server.freezer.postpone(lambda: fired.append("postponed"))
            await asyncio.sleep(59)
            assert fired == []
            server.freezer.thaw()
            assert fired == ["postponed"]

        virtual.run(scenario)

    def test_does_not_tick(self) -> None:
        async def scenario(world: World) -> None:
            server = await world.serve(hz=500)
            ticks: list[int] = []
            server.cron.every(0, ticks.append)
            await asyncio.sleep(1)
            assert len(ticks) > 400
            server.freeze(60_000)
            count = len(ticks)
            await asyncio.sleep(59)
            assert len(ticks) == count
            server.freezer.thaw()
            await asyncio.sleep(1)
            assert len(ticks) > count + 400

        virtual.run(scenario)

    @pytest.mark.both_loops
    async def test_blocked_client_gets_its_timeout_late(self) -> None:
        async with serving() as server, peer(server) as client:
            client.send(b"BLPOP nothing 0.1\r\n")
            await until(lambda: bool(server.state.blocking.waiting))
            server.freeze(60_000)
            assert await client.is_silent(0.12)
            server.freezer.thaw()
            assert await client.read() == b"*-1\r\n"

    @pytest.mark.both_loops
    async def test_debug_sleep(self) -> None:
        async with serving() as server, peer(server) as client, peer(server) as second:
            started_s = time.monotonic()
            client.send(b"DEBUG SLEEP 0.05\r\nPING\r\n")
            await until(lambda: server.is_frozen)
            second.send(b"PING\r\n")
            assert await second.read() == b"+PONG\r\n"
            assert time.monotonic() - started_s >= 0.05
            assert await client.read() == b"+OK\r\n"
            assert await client.read() == b"+PONG\r\n"


class TestLongScript:
    async def test_other_servers_answer_while_its_own_is_silent(self) -> None:
        async with (
            serving() as server,
            serving() as other,
            peer(server) as client,
            peer(server) as second,
            peer(other) as neighbour,
        ):
            await second.call("CONFIG", "SET", "busy-reply-threshold", "10000")
            client.send(b'EVAL "while true do end" 0\r\n')
            await until(lambda: server.is_frozen)
            second.send(b"SCRIPT KILL\r\n")
            assert await neighbour.call("PING") == b"+PONG\r\n"
            server.freeze(60_000)
            server.thaw()
            assert await second.is_silent()
            server.state.config.set_many([(b"busy-reply-threshold", b"1")])
            assert await second.read() == b"+OK\r\n"
            assert (await client.read()).startswith(b"-ERR Script killed by user")

    async def test_clients_that_waited_for_it_get_no_error(self) -> None:
        script = b"local start = os.clock() while os.clock() < start + 0.05 do end redis.call('INCR', 'n')"
        async with serving(redis_version="7.4") as server, peer(server) as client, peer(server) as second:
            client.send(b'EVAL "%b" 0\r\n' % script * 2)
            await until(lambda: server.is_frozen)
            assert await second.call("GET", "n") == b"$1\r\n2\r\n"
            assert [await client.read(), await client.read()] == [b"$-1\r\n"] * 2
