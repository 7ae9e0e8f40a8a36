"""Sends keys to another server for MIGRATE. This server is frozen meanwhile.

Connections are cached for ten seconds, because moving a slot takes many MIGRATE commands. The other server
may have closed a cached connection, so if it fails before the first reply, the keys are sent once more over a
new connection.

Freezing the server takes several times as long as sending the keys and reading the replies. So a server that
is alone in its process first blocks on the socket, as Redis does, and freezes only if the replies are slow.

Source: migrateCommand and migrateGetSocket of Redis 7.2.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import select
from collections.abc import Callable
from typing import TYPE_CHECKING, cast

from pyredis_cluster.execution.interfaces.migration import (
    CONNECTING_FAILED,
    READING_FAILED,
    WRITING_FAILED,
    Migration,
    Outcome,
)
from pyredis_cluster.protocol.command_stream import Request, encode_together
from pyredis_cluster.protocol.errors import CommandError

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

_MAX_KEPT = 64
_KEPT_MS = 10_000
_CHUNK_BYTES = 64 * 1024
_MAX_LINE_BYTES = 64 * 1024
_NO_DATABASE = -1
_BLOCKING_MS = 10
"""How long MIGRATE may block the process while it waits for reply data. No signals are handled meanwhile."""

Place = tuple[bytes, int]


class Migrations:
    """Runs the MIGRATE commands of one server, one at a time."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._targets: dict[Place, _Target] = {}
        self._task: asyncio.Task[None] | None = None
        # MIGRATE may block on its socket only if this server is alone in its process and fault injection is
        # off. Blocking would stall the other servers, and bypass injected network faults.
        self._may_block = server.owns_process and server.state.faults is None and hasattr(select, "poll")
        server.cron.every(1000, self._close_idle)

    @property
    def kept_count(self) -> int:
        """The number of cached connections."""
        return len(self._targets)

    def begin(self, request: Migration, done: Callable[[Outcome], None]) -> Outcome | None:
        """Send the keys, and return the outcome if the replies come at once.

        Otherwise return None: the server is then frozen until `done` has been called with the outcome.
        """
        assert self._task is None
        target = self._targets.get((request.host, request.port))
        if target is not None and self._may_block:
            target.used_ms = self._server.state.now_ms
            outcome = target.run_blocking(request)
            if outcome is not None:
                return outcome
        self._server.freezer.stall(True, "MIGRATE")
        self._task = self._server.loop.create_task(self._run(request, done))
        return None

    def release(self) -> None:
        """Cancel a running MIGRATE and close all connections, as the server is shutting down."""
        if self._task is not None:
            self._task.cancel()
            self._task = None
        for place in list(self._targets):
            self._drop(place)

    async def _run(self, request: Migration, done: Callable[[Outcome], None]) -> None:
        outcome = Outcome(failure=CommandError(READING_FAILED))
        try:
            outcome = await self._exchange(request)
        except Exception as error:
            self._server.log.failure("Failure in MIGRATE", error)
        self._task = None
        self._server.work(done, (outcome,))
        if self._task is None:  # otherwise `done` has started another MIGRATE, which needs the freeze
            self._server.freezer.stall(False, "MIGRATE")

    async def _exchange(self, request: Migration) -> Outcome:
        place = (request.host, request.port)
        outcome = Outcome()
        for _ in range(2):
            try:
                target = await self._target_at(place, request.timeout_ms)
            except (OSError, OverflowError, ValueError) as error:
                return Outcome(failure=_failure_of(error))
            outcome = Outcome()
            may_retry = False
            try:
                await target.run(request, outcome)
            except TimeoutError:
                pass
            except OSError:
                may_retry = not outcome.replies
            else:
                return outcome
            self._drop(place)
            if not may_retry:
                break
        return outcome

    async def _target_at(self, place: Place, timeout_ms: int) -> _Target:
        """A cached or new connection to a server.

        Raises OSError, and OverflowError or ValueError for an invalid port or host.
        """
        target = self._targets.get(place)
        if target is None:
            if len(self._targets) >= _MAX_KEPT:
                self._drop(next(iter(self._targets)))
            loop = self._server.loop
            host = place[0].decode("utf-8", "surrogateescape")
            if not host:
                # Reject an empty host name, because asyncio would treat it as the local machine.
                raise ValueError("no host")
            async with asyncio.timeout(timeout_ms / 1000):
                target = made = _Target(loop)
                await self._server.wire().connect(lambda: made, host, place[1])
            self._targets[place] = target
        target.used_ms = self._server.state.now_ms
        return target

    def _drop(self, place: Place) -> None:
        self._targets.pop(place).abort()

    def _close_idle(self, now_ms: int) -> None:
        for place, target in list(self._targets.items()):
            if now_ms - target.used_ms > _KEPT_MS:
                self._drop(place)


def _failure_of(error: Exception) -> CommandError:
    """The error reply of MIGRATE if the connection could not be opened."""
    # Redis notices a refused connection only when it writes, so it replies with a write error. An OSError
    # without an error number also means a refusal: asyncio raises it if several addresses have refused.
    is_refused = isinstance(error, OSError) and (isinstance(error, ConnectionError) or error.errno is None)
    return CommandError(
        WRITING_FAILED if is_refused and not isinstance(error, TimeoutError) else CONNECTING_FAILED
    )


class _Target(asyncio.Protocol):
    """A connection to another server. The timeout of MIGRATE applies to each single write and reply."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._transport: asyncio.Transport | None = None
        self._buffer = bytearray()
        self._waiter: asyncio.Future[None] | None = None
        self._is_lost = False
        self._is_taking = True
        self._database = _NO_DATABASE
        self._fd: int | None = None
        """The file descriptor of the socket, for blocking I/O. Not set with TLS."""
        self._unsent: bytes | None = None
        """The request bytes that `run_blocking` could not send, and that `run` must send instead."""
        self.used_ms = 0

    def run_blocking(self, request: Migration) -> Outcome | None:
        """Send the RESTORE commands of a MIGRATE, and block the event loop briefly to read the replies.

        Returns the outcome if all replies arrive in that time and are OK. Otherwise returns None, and the
        caller must pass the same request to `run`, which finishes it asynchronously.
        """
        if self._fd is None or self._is_lost or self._buffer:
            return None
        requests = [*self._preamble(request), *request.restores]
        self._unsent = data = encode_together(requests)
        expected = b"+OK\r\n" * len(requests)
        with contextlib.suppress(OSError):  # `run` handles a full or closed socket
            self._unsent = data[os.write(self._fd, data) :]
            if not self._unsent:
                self._read_blocking(self._fd, len(expected), min(_BLOCKING_MS, request.timeout_ms))
        if self._buffer != expected:
            return None
        self._buffer.clear()
        self._unsent = None
        self._database = request.database
        return Outcome(None, [b"+OK"] * len(request.restores))

    def _read_blocking(self, fd: int, size: int, timeout_ms: int) -> None:
        """Read until the buffer has `size` bytes, or no more data comes in time. Raises OSError."""
        readable = select.poll()
        readable.register(fd, select.POLLIN)
        while len(self._buffer) < size and readable.poll(timeout_ms) and (data := os.read(fd, size)):
            self._buffer += data

    def _preamble(self, request: Migration) -> list[Request]:
        """The AUTH and SELECT commands, if any, that must be sent before the RESTORE commands."""
        preamble: list[Request] = [[b"AUTH", *request.auth]] if request.auth else []
        if self._database != request.database:
            preamble.append([b"SELECT", b"%d" % request.database])
        return preamble

    async def run(self, request: Migration, outcome: Outcome) -> None:
        """Send all RESTORE commands, and store the replies in `outcome`.

        Raises TimeoutError, and OSError for other failures; `outcome` then has the replies received before.
        """
        preamble = self._preamble(request)
        data = encode_together([*preamble, *request.restores]) if self._unsent is None else self._unsent
        self._unsent = None
        self._database = _NO_DATABASE
        timeout_s = request.timeout_ms / 1000
        outcome.failure = CommandError(WRITING_FAILED)
        await self._send(data, timeout_s)
        outcome.failure = CommandError(READING_FAILED)
        for _ in preamble:
            line = await self._line(timeout_s)
            if line.startswith(b"-") and outcome.refusal is None:
                outcome.refusal = line
        for _ in request.restores:
            outcome.replies.append(await self._line(timeout_s))
        outcome.failure = None
        if outcome.first_error is None:
            self._database = request.database

    def abort(self) -> None:
        """Close the connection immediately."""
        if self._transport is not None:
            self._transport.abort()

    async def _send(self, data: bytes, timeout_s: float) -> None:
        view = memoryview(data)
        for start in range(0, len(data), _CHUNK_BYTES):
            if self._is_lost or self._transport is None or self._transport.is_closing():
                raise ConnectionResetError
            self._transport.write(view[start : start + _CHUNK_BYTES])
            while not self._is_taking:
                await self._wait(timeout_s)

    async def _line(self, timeout_s: float) -> bytes:
        """The next reply. Raises ConnectionResetError for a closed connection and for unexpected data."""
        while (end := self._buffer.find(b"\n")) < 0:
            if len(self._buffer) > _MAX_LINE_BYTES:
                raise ConnectionResetError
            await self._wait(timeout_s)
        line = bytes(self._buffer[:end]).removesuffix(b"\r")
        del self._buffer[: end + 1]
        # Fail if the target's reply is neither a status nor an error. Redis would treat such a reply as
        # success, and delete the key from the source server.
        if not line.startswith((b"+", b"-")):
            raise ConnectionResetError
        return line

    async def _wait(self, timeout_s: float) -> None:
        if self._is_lost:
            raise ConnectionResetError
        self._waiter = self._loop.create_future()
        async with asyncio.timeout(timeout_s):
            await self._waiter

    def _wake(self) -> None:
        if self._waiter is not None and not self._waiter.done():
            self._waiter.set_result(None)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Called by asyncio when the connection is established."""
        self._transport = cast(asyncio.Transport, transport)
        # Pause writing as soon as the socket does not accept all data, so that `_send` notices a timeout.
        self._transport.set_write_buffer_limits(0)
        sock = transport.get_extra_info("socket")
        if sock is not None and transport.get_extra_info("ssl_object") is None:
            self._fd = sock.fileno()

    def data_received(self, data: bytes) -> None:
        """Called by asyncio with received data."""
        self._buffer += data
        self._wake()

    def pause_writing(self) -> None:
        """Called by asyncio when the send buffer is full."""
        self._is_taking = False

    def resume_writing(self) -> None:
        """Called by asyncio when the send buffer is empty."""
        self._is_taking = True
        self._wake()

    def connection_lost(self, exc: Exception | None) -> None:
        """Called by asyncio when the connection is closed."""
        self._is_lost = True
        self._is_taking = True
        self._wake()
