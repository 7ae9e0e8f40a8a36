"""A replica on a real socket that reads its data and stream more slowly than they are sent."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from tests.support.inloop import TestServer, peer, serving, until
from tests.support.wire import encode

READER_LIMIT_BYTES = 1 << 16
VALUE = b"x" * 1000


@asynccontextmanager
async def replica(server: TestServer) -> AsyncIterator[tuple[asyncio.StreamReader, asyncio.StreamWriter]]:
    """A connection that has requested a full sync and got the reply."""
    reader, writer = await asyncio.open_connection("127.0.0.1", server.port, limit=READER_LIMIT_BYTES)
    try:
        writer.write(encode(("REPLCONF", "capa", "eof", "capa", "psync2")))
        assert await reader.readline() == b"+OK\r\n"
        writer.write(encode(("PSYNC", "?", -1)))
        assert (await reader.readline()).startswith(b"+FULLRESYNC ")
        yield reader, writer
    finally:
        writer.transport.abort()


async def read_whole(reader: asyncio.StreamReader, end: bytes) -> bytes:
    """Read up to and including `end`."""
    data = bytearray()
    while not data.endswith(end):
        piece = await reader.read(1 << 16)
        assert piece, "the connection was closed"
        data += piece
    return bytes(data)


@pytest.mark.level(3)
@pytest.mark.parametrize("diskless", [True, False])
@pytest.mark.both_loops
async def test_everything_arrives_in_order_whatever_the_pace(diskless: bool, tmp_path: Path) -> None:
    async with (
        serving(
            dir=tmp_path,
            repl_diskless_sync=diskless,
            repl_diskless_sync_delay=0,
            repl_backlog_size="64kb",
            repl_ping_replica_period=3600,
            rdbcompression=False,
            enable_debug_command=True,
        ) as server,
        peer(server) as client,
    ):
        assert await client.call("DEBUG", "POPULATE", 12_000, "key", 1000) == b"+OK\r\n"
        async with replica(server) as (reader, writer):
            [output] = server.replicas.full_sync._outputs.values()
            unsent: list[int] = []

            def sample() -> None:
                unsent.append(output.unsent_bytes - output.waiting_bytes)
                server.loop.call_later(0.001, sample)

            sample()
            # The replica reads nothing yet, so the server soon stops sending to it, but keeps running.
            await until(lambda: not output.is_ready)
            for number in range(6000):
                client.send(encode(("SET", f"during:{number}", VALUE)))
                await client.read()
            while not (header := (await reader.readline()).strip()):
                pass  # empty lines keep the connection alive until the data begins
            if diskless:
                mark = header.removeprefix(b"$EOF:")
                data = await read_whole(reader, mark)
                assert b"during:" not in data
                writer.write(encode(("REPLCONF", "ACK", 0)))
            else:
                data = await reader.readexactly(int(header[1:]))
            assert len(data) > 12_000_000
            requests = [encode(("SET", f"during:{number}", VALUE)) for number in range(6000)]
            stream = await read_whole(reader, requests[-1])
            assert stream.replace(encode(("PING",)), b"") == encode(("SELECT", 0)) + b"".join(requests)
            assert output.replica.is_online
            assert max(unsent) < 3_000_000, (
                "the socket is given more only when it has taken what it was given"
            )
            backlog = server.state.replication.backlog
            assert backlog is not None
            await client.call("SET", "last", VALUE * 50)
            assert await read_whole(reader, VALUE + b"\r\n")
            assert backlog.length < 1_000_000, "nobody is behind any more"


async def test_a_write_larger_than_the_backlog_waits_for_the_end_of_a_full_sync(tmp_path: Path) -> None:
    options = {"repl_diskless_sync_delay": 0, "repl_backlog_size": "16kb", "repl_ping_replica_period": 3600}
    async with (
        serving(dir=tmp_path, **options) as server,
        peer(server) as client,
        replica(server) as (reader, writer),
    ):
        while not (header := (await reader.readline()).strip()):
            pass
        await read_whole(reader, header.removeprefix(b"$EOF:"))
        request = ("SET", "large", VALUE * 200)
        assert await client.call(*request) == b"+OK\r\n"
        writer.write(encode(("REPLCONF", "ACK", 0)))
        # The server's first PING may come before or after the write.
        await reader.readuntil(encode(("SELECT", 0)))
        assert await reader.readexactly(len(encode(request))) == encode(request)
