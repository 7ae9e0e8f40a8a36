r"""Servers on real sockets in the test's own event loop, and clients that return raw replies.

async with serving(maxclients=3) as server, peer(server) as client:
    assert await client.call("PING") == b"+PONG\r\n"
"""

from __future__ import annotations

import asyncio
import contextlib
import ssl
import time
from collections.abc import AsyncIterator, Callable, Iterable

from pyredis_cluster.config.config import Config
from pyredis_cluster.config.loader import load_text
from pyredis_cluster.deployment.configuration.directives import set_directives
from pyredis_cluster.server.errors import StartError
from pyredis_cluster.server.log import Log
from pyredis_cluster.server.net.network import Network
from pyredis_cluster.server.server import Server
from pyredis_cluster.server.system_clock import SystemClock
from pyredis_cluster.system import Disk
from pyredis_cluster.testing.simulation.disk import SimulatedDisk
from tests.support.ports import free_port, release_port
from tests.support.program import messages
from tests.support.wire import Arg, ConnectionClosedError, encode, frame_end

LIMIT_S = 30.0


class TestServer(Server):
    """A server that stores its log lines, so that tests can read them."""

    __test__ = False
    lines: Iterable[bytes]

    @property
    def port(self) -> int:
        """The port of the server."""
        return self.config.integer("port")

    def logged(self) -> list[str]:
        """The messages of the log."""
        return messages(b"".join(self.lines).decode("utf-8", "replace"))

    def log_text(self) -> str:
        """The log as text."""
        return b"".join(self.lines).decode("utf-8", "replace")


def make_config(port: int, *, lines: bytes = b"", **directives: object) -> Config:
    """A configuration from `lines` of redis.conf, followed by directives (with `_` instead of `-`)."""
    config = load_text(lines)
    set_directives(config, {"port": port, "bind": "127.0.0.1", "save": "", **directives})
    return config


@contextlib.asynccontextmanager
async def serving(
    *,
    network: Network | None = None,
    disk: Disk | None = None,
    lines: bytes = b"",
    **directives: object,
) -> AsyncIterator[TestServer]:
    """Run a server with the redis.conf `lines` and other directives, whose names have `_` instead of `-`.

    Without `dir` or `disk`, its files are on a simulated disk that is discarded with the server.
    """
    loop = asyncio.get_running_loop()
    if disk is None and "dir" not in directives:
        disk = SimulatedDisk(loop)
    port = free_port()
    network = network or Network(loop)
    logged: list[bytes] = []
    log = Log(SystemClock(), logged.append)
    config = make_config(port, lines=lines, **directives)
    server = TestServer(config, loop, network=network, log=log, disk=disk)
    server.lines = logged
    try:
        await server.start()
        yield server
    finally:
        server.shutdown(save=False, now=True, force=True)
        await until(lambda: not server.clients.connections)
        network.close()
        release_port(port)


async def refused_start(*, disk: Disk | None = None, lines: bytes = b"", **directives: object) -> list[str]:
    """The log of a server that must not start with this configuration. Raises AssertionError if it does."""
    loop = asyncio.get_running_loop()
    port = free_port()
    logged: list[bytes] = []
    config = make_config(port, lines=lines, **directives)
    network = Network(loop)
    server = TestServer(
        config,
        loop,
        network=network,
        log=Log(SystemClock(), logged.append),
        disk=disk or SimulatedDisk(loop),
    )
    server.lines = logged
    try:
        await server.start()
    except StartError:
        return server.logged()
    finally:
        network.close()
        release_port(port)
    server.shutdown(save=False, now=True, force=True)
    raise AssertionError("the server has started")


class Peer:
    """A client connection that returns the raw bytes of each reply."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self.writer = writer
        self._buffer = bytearray()

    async def call(self, *argv: Arg) -> bytes:
        """Send a command and return the next reply."""
        self.writer.write(encode(argv))
        return await self.read()

    def send(self, data: bytes) -> None:
        """Send raw bytes."""
        self.writer.write(data)

    async def read(self, limit_s: float = LIMIT_S) -> bytes:
        """Read one reply or push. Raises TimeoutError, or ConnectionClosedError with the partial data."""
        async with asyncio.timeout(limit_s):
            while (end := frame_end(self._buffer)) is None:
                try:
                    data = await self._reader.read(65536)
                except ConnectionError:
                    data = b""
                if not data:
                    raise ConnectionClosedError(bytes(self._buffer))
                self._buffer += data
        frame = bytes(self._buffer[:end])
        del self._buffer[:end]
        return frame

    async def read_to_end(self) -> bytes:
        """Read everything until the connection is closed."""
        async with asyncio.timeout(LIMIT_S):
            while True:
                try:
                    data = await self._reader.read(65536)
                except ConnectionError:
                    data = b""
                if not data:
                    return bytes(self._buffer)
                self._buffer += data

    async def is_silent(self, for_s: float = 0.05) -> bool:
        """Whether the test has read all earlier data, and no more arrives within `for_s` seconds."""
        return not self._buffer and not await self._receives(for_s)

    async def drain(self, for_s: float = 0.05) -> int:
        """Receive data until none arrives for `for_s` seconds. Returns how many bytes `read` can return."""
        while await self._receives(for_s):
            pass
        return len(self._buffer)

    async def _receives(self, for_s: float) -> bool:
        size = len(self._buffer)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(for_s):
                self._buffer += await self._reader.read(65536)
        return len(self._buffer) > size


@contextlib.asynccontextmanager
async def peer(
    server: Server | int, *, limit_bytes: int = 1 << 16, tls: ssl.SSLContext | None = None
) -> AsyncIterator[Peer]:
    """Connect a client to a server or port. It stops receiving while twice `limit_bytes` are unread.

    With a `tls` context, the client connects to the `tls-port` of a server.
    """
    directive = "port" if tls is None else "tls-port"
    port = server if isinstance(server, int) else server.config.integer(directive)
    reader, writer = await asyncio.open_connection("127.0.0.1", port, limit=limit_bytes, ssl=tls)
    try:
        yield Peer(reader, writer)
    finally:
        writer.transport.abort()
        with contextlib.suppress(OSError):
            await writer.wait_closed()


async def until(holds: Callable[[], bool], limit_s: float = LIMIT_S) -> None:
    """Let the event loop run until `holds()` is true. Raises AssertionError after the time limit."""
    deadline = time.monotonic() + limit_s
    while not holds():
        assert time.monotonic() < deadline, "waited in vain"
        await asyncio.sleep(0.001)
