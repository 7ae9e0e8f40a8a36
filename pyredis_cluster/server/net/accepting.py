"""Accepts connections on listening sockets.

The servers of asyncio are not used, because they reset the backlog of a socket to 100, and on Windows (in the
proactor event loop) they close the listening socket after one failed accept.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable
from typing import Final, Protocol

_ACCEPTS_PER_TURN: Final = 64
_RETRY_S: Final = 1.0
"""The delay before the next attempt to accept when file descriptors or memory have run out."""

_CLIENT_HAS_LEFT: Final = (BlockingIOError, InterruptedError, ConnectionError)
"""Errors that `accept` raises if no client is waiting, or if the waiting client has left."""

Serve = Callable[[socket.socket], None]
"""Called with each accepted connection."""

Failed = Callable[[OSError], None]
"""Called with the reason why no connection can be accepted for now."""


class Accepting(Protocol):
    """A handle of a listening socket: accepts its connections until it is closed."""

    listener: socket.socket | None
    """None if the connections need no socket."""
    is_paused: bool = False

    @property
    def name(self) -> tuple[str, int]:
        """The address and port on which the socket listens."""

    def pause(self, on_waiting: Callable[[], None] = lambda: None) -> None:
        """Let new connections wait, and call `on_waiting` when the first one arrives."""

    def resume(self) -> None:
        """Accept the waiting connections now, and later ones as they arrive."""

    def close(self) -> None:
        """Close the listening socket; accepted connections stay."""


def accept_with(
    loop: asyncio.AbstractEventLoop, listener: socket.socket, serve: Serve, failed: Failed
) -> Accepting:
    """Call `serve` with each new connection to `listener`, and `failed` if none can be accepted for now."""
    try:
        return ReaderAccepting(loop, listener, serve, failed)
    except NotImplementedError:
        return TaskAccepting(loop, listener, serve, failed)


class ReaderAccepting(Accepting):
    """Accepts whenever the event loop reports the listening socket as readable."""

    def __init__(
        self, loop: asyncio.AbstractEventLoop, listener: socket.socket, serve: Serve, failed: Failed
    ) -> None:
        """Raises NotImplementedError where the event loop cannot watch sockets."""
        self._loop = loop
        self.listener = self._listener = listener
        self._serve = serve
        self._failed = failed
        self._retry: asyncio.TimerHandle | None = None
        loop.add_reader(listener.fileno(), self._accept)

    @property
    def name(self) -> tuple[str, int]:
        return _name(self._listener)

    def _accept(self) -> None:
        for _ in range(_ACCEPTS_PER_TURN):
            try:
                connection, _address = self._listener.accept()
            except _CLIENT_HAS_LEFT:
                return
            except OSError as error:
                # File descriptors or memory have run out. Pause, because the event loop would report the
                # socket as readable again and again.
                self._failed(error)
                self._stop_watching()
                self._retry = self._loop.call_later(_RETRY_S, self.resume)
                return
            self._serve(connection)

    def pause(self, on_waiting: Callable[[], None] = lambda: None) -> None:
        def notice() -> None:
            self._stop_watching()
            on_waiting()

        self._stop_watching()
        self._loop.add_reader(self._listener.fileno(), notice)

    def _stop_watching(self) -> None:
        self.is_paused = True
        if self._retry is not None:
            self._retry.cancel()
            self._retry = None
        self._loop.remove_reader(self._listener.fileno())

    def resume(self) -> None:
        self._retry, self.is_paused = None, False
        self._loop.add_reader(self._listener.fileno(), self._accept)
        self._accept()

    def close(self) -> None:
        if not self._loop.is_closed():
            self._stop_watching()
        self._listener.close()


class TaskAccepting(Accepting):
    """Accepts one connection after the other, for event loops that cannot watch sockets (Windows)."""

    def __init__(
        self, loop: asyncio.AbstractEventLoop, listener: socket.socket, serve: Serve, failed: Failed
    ) -> None:
        self._loop = loop
        self.listener = self._listener = listener
        self._serve = serve
        self._failed = failed
        self._is_closed = False
        self._waiting: list[socket.socket] = []
        """The connections that arrived after `pause`, since a pending `accept` cannot be cancelled."""
        self._on_waiting: Callable[[], None] = lambda: None
        self._task = loop.create_task(self._accept())

    @property
    def name(self) -> tuple[str, int]:
        return _name(self._listener)

    async def _accept(self) -> None:
        failures = 0
        while not self._is_closed:
            try:
                connection, _address = await self._loop.sock_accept(self._listener)
            except OSError as error:
                failures += 1
                # Ignore a single failure: Windows has several errors for a client that left before it was
                # accepted. Repeated failures mean that descriptors or memory have run out.
                if failures > 1 and not self._is_closed:
                    self._failed(error)
                    await asyncio.sleep(_RETRY_S)
                continue
            failures = 0
            if self._listener.fileno() < 0:  # closed in the meantime
                connection.close()
            elif self.is_paused:
                self._waiting.append(connection)
                self._on_waiting()
            else:
                self._serve(connection)

    def pause(self, on_waiting: Callable[[], None] = lambda: None) -> None:
        self.is_paused, self._on_waiting = True, on_waiting

    def resume(self) -> None:
        self.is_paused = False
        while self._waiting:
            self._serve(self._waiting.pop(0))

    def close(self) -> None:
        self._is_closed = True
        while self._waiting:
            self._waiting.pop().close()
        # If a connection has just arrived, the task closes it and ends. Cancelling would leave it open.
        awaited = getattr(self._task, "_fut_waiter", None)
        if not self._loop.is_closed() and not (awaited is not None and awaited.done()):
            self._task.cancel()
        self._listener.close()


def _name(listener: socket.socket) -> tuple[str, int]:
    name = listener.getsockname()
    return (name[0], name[1]) if isinstance(name, tuple) else (str(name), 0)
