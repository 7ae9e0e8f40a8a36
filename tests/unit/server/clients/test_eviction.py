"""maxmemory-clients: which clients are closed when all together use too much memory."""

from __future__ import annotations

import contextlib
import re
from typing import Any

import pytest

from tests.support.inloop import peer, serving, until
from tests.support.wire import encode


class TestClientEviction:
    @pytest.mark.both_loops
    async def test_the_largest_client_goes(self) -> None:
        limit: dict[str, Any] = {"maxmemory_clients": "1mb", "hz": 100}
        async with (
            serving(**limit) as server,
            peer(server) as small,
            peer(server) as large,
            peer(server) as larger,
        ):
            assert await small.call("PING") == b"+PONG\r\n"
            for client, size in ((large, 300_000), (larger, 2_000_000)):
                await client.call("MULTI")
                client.send(encode(["SET", "k", b"x" * size]))
            assert await larger.read_to_end() in (b"", b"+QUEUED\r\n")
            assert await large.read() == b"+QUEUED\r\n"
            assert await large.call("EXEC") == b"*1\r\n+OK\r\n"
            assert await small.call("PING") == b"+PONG\r\n"
            assert server.state.statistics.evicted_clients == 1
            (line,) = [text for text in server.logged() if "Evicting" in text]
            assert line.startswith("Evicting client: id=")

    async def test_spares_those_who_said_no_evict(self) -> None:
        async with serving(maxmemory_clients="1mb", hz=100) as server, peer(server) as client:
            assert await client.call("CLIENT", "NO-EVICT", "ON") == b"+OK\r\n"
            await client.call("MULTI")
            assert await client.call("SET", "k", b"x" * 2_000_000) == b"+QUEUED\r\n"
            await until(
                lambda: "Over client maxmemory after evicting all evictable clients" in server.logged()
            )
            assert await client.call("EXEC") == b"*1\r\n+OK\r\n"

    async def test_percentage_of_maxmemory(self) -> None:
        async with (
            serving(maxmemory_clients="5%", maxmemory="20mb", hz=100) as server,
            peer(server) as client,
        ):
            await client.call("MULTI")
            client.send(encode(["SET", "k", b"x" * 900_000]))
            assert await client.read() == b"+QUEUED\r\n"
            client.send(encode(["SET", "k", b"x" * 900_000]))
            assert await client.read_to_end() in (b"", b"+QUEUED\r\n")

    @pytest.mark.parametrize("command", ["WATCH", "SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"])
    async def test_what_a_client_has_asked_for_counts(self, command: str) -> None:
        async with serving(maxmemory_clients="200kb") as server, peer(server) as client:
            server.pause_cron(True)
            client.send(encode([command, *map(str, range(5000))]))
            await client.read_to_end()
            assert server.state.statistics.evicted_clients == 1

    async def test_a_long_argument_counts_as_soon_as_its_length_is_known(self) -> None:
        async with serving(maxmemory_clients="1mb") as server, peer(server) as client:
            server.pause_cron(True)
            client.send(b"*2\r\n$3\r\nGET\r\n$2000000\r\nx")
            assert await client.read_to_end() == b""

    async def test_an_incomplete_request_counts_at_once(self) -> None:
        async with serving(maxmemory_clients="1mb") as server, peer(server) as client:
            server.pause_cron(True)
            client.send(b"*100\r\n" + b"$20000\r\n%b\r\n" % (b"x" * 20_000) * 60)
            assert await client.read_to_end() == b""
            assert server.state.statistics.evicted_clients == 1

    async def test_debug_shows_the_classes_by_size(self) -> None:
        async with serving(maxmemory_clients="10mb") as server, peer(server) as client, peer(server) as large:
            server.pause_cron(True)
            assert await client.call("PING") == b"+PONG\r\n"
            await large.call("MULTI")
            assert await large.call("SET", "k", b"x" * 3_000_000) == b"+QUEUED\r\n"
            text = (await client.call("DEBUG", "CLIENT-EVICTION")).decode()
            assert "bucket      32768 -      65535: tot-mem:      37760, clients: 1\n" in text
            assert re.search(r"bucket    4194304 -    8388607: tot-mem: +6\d{6}, clients: 1\n", text)
            assert "bucket 4294967296+            : tot-mem:          0, clients: 0\n" in text

    async def test_nothing_is_measured_without_a_limit(self) -> None:
        async with serving(maxmemory_clients="1mb") as server, peer(server) as client:
            assert server.state.client_eviction is not None
            assert await client.call("CONFIG", "SET", "maxmemory-clients", "0") == b"+OK\r\n"
            assert server.state.client_eviction is None
            assert server.state.gate == 0


class TestKeysGiveWayToBuffers:
    """`maxmemory` counts the buffers of all clients at once, not only after the next periodic task."""

    @pytest.mark.parametrize("buffer", ["input", "output", "none"])
    async def test_of_an_old_client(self, buffer: str) -> None:
        async with contextlib.AsyncExitStack() as stack:
            server = await stack.enter_async_context(serving(maxmemory="5mb", maxmemory_policy="allkeys-lru"))
            server.pause_cron(True)
            old, *_, newest = [await stack.enter_async_context(peer(server)) for _ in range(12)]
            await newest.call("SET", "key", "x" * 100_000)
            statistics = server.state.statistics
            if buffer == "input":
                old.send(b"*9000\r\n" + b"$1000\r\n%b\r\n" % (b"x" * 1000) * 6000)
                await until(lambda: statistics.net_input_bytes > 6_000_000)
            elif buffer == "output":
                old.writer.transport.pause_reading()
                old.send(encode(["MGET", *["key"] * 10]) * 40)
                await until(
                    lambda: statistics.net_output_bytes > 30_000_000 or not server.state.keyspace.key_count()
                )
            else:
                for _ in range(30):
                    await old.call("SET", "other", "x" * 300_000)
            assert await newest.call("EXISTS", "key") == b":%d\r\n" % (buffer == "none")
