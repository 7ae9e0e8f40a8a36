"""A socket-like object through which a blocking client uses an in-memory pipe.

It implements the socket methods that redis-py needs. If any other method is used, such as `fileno`, the
connection permanently moves to a real socket. The servers' loop then relays data between that socket and the
pipe.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import math
import os
import socket
from _thread import TIMEOUT_MAX, LockType, RLock, allocate_lock
from collections.abc import Callable
from functools import partial
from typing import Any

from pyredis_cluster.server.net.inheritance import not_inherited
from pyredis_cluster.server.net.originals import Socket
from pyredis_cluster.server.real_time import monotonic
from pyredis_cluster.testing.direct.loop import BorrowableLoop
from pyredis_cluster.testing.direct.pipe import Address, PipeEnd
from pyredis_cluster.testing.direct.transport import PipeTransport


class PipeSocket:
    """A socket-like object through which a blocking client uses an in-memory pipe.

    It has the timeouts and errors of a TCP socket. `loop` is the server's event loop.
    """

    def __init__(self, loop: BorrowableLoop, end: PipeEnd) -> None:
        self._loop = loop
        self._end = end
        self._timeout_s: float | None = None
        self._has_sent_after_close = False
        self._waiters: list[LockType] = []
        """A lock for each thread that waits. Releasing it wakes that thread."""
        self._lock = RLock()
        """Keeps the client's threads off the pipe while it moves to a real socket. Servers never take it."""
        self._real_socket: socket.socket | None = None
        """The real socket, once the connection has moved."""
        end.owner = self
        end.on_change = partial(_wake_all, self._waiters)

    def getsockname(self) -> Address:
        """Return the made-up address of the client."""
        return self._end.address

    def getpeername(self) -> Address:
        """Return the address of the server."""
        return self._end.peer.address

    def setsockopt(self, *option: object) -> None:
        """Ignore a socket option: none has an effect on a pipe."""

    def gettimeout(self) -> float | None:
        """Return the time limit for each send and receive."""
        return self._timeout_s

    def settimeout(self, timeout_s: float | None) -> None:
        """Set the time limit for each send and receive. Raises ValueError if it is negative."""
        if timeout_s is not None and timeout_s < 0:
            raise ValueError("Timeout value out of range")
        self._timeout_s = timeout_s
        if self._real_socket is not None:
            self._real_socket.settimeout(timeout_s)

    def sendall(self, data: bytes | bytearray | memoryview) -> None:
        """Send all of `data`, and wait whenever the pipe is full.

        Raises OSError as a socket does, and RuntimeError if it is called from within server code.
        """
        self._loop.refuse_reentrant_client()
        try:
            self._send(bytes(data))
        except BrokenPipeError:
            # Over TCP, the first write to a connection that the server has closed still succeeds.
            if self._has_sent_after_close:
                raise
            self._has_sent_after_close = True

    def _send(self, data: bytes) -> None:
        """Write `data` to the pipe in parts that fit. After a move to a real socket, send the rest there."""
        end, sent_bytes = self._end, 0
        while True:
            with self._lock:
                if self._real_socket is not None:
                    break
                if end.is_closed or end.peer.is_closed:
                    raise _system_error(errno.EBADF if end.is_closed else errno.EPIPE)
                part = data[sent_bytes : sent_bytes + end.room_bytes]
                end.write(part)
            sent_bytes += len(part)
            if sent_bytes == len(data):
                return
            self._wait_or_raise(lambda: end.room_bytes > 0)
        self._real_socket.sendall(data[sent_bytes:])

    def recv(self, size: int, flags: int = 0) -> bytes:
        """Wait for data, and return up to `size` bytes; b"" at the end of the stream. Raises OSError."""
        end = self._end
        if not end.is_readable:
            self._wait_or_raise(lambda: end.is_readable)
        with self._lock:
            if self._real_socket is None:
                return end.peek(size) if flags == socket.MSG_PEEK else end.read(size)
        return self._real_socket.recv(size, flags)

    def recv_into(self, buffer: bytearray) -> int:
        """Receive data into `buffer`, and return its size. Raises OSError."""
        data = self.recv(len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def wait_for_input(self, timeout_s: float | None) -> bool:
        """Wait for data, the end of the stream, or a move to a real socket. Return False on timeout."""
        end = self._end
        if end.is_readable:
            return True
        return timeout_s != 0 and self._wait(lambda: end.is_readable, timeout_s)

    def _wait_or_raise(self, condition: Callable[[], bool]) -> None:
        """Wait for a condition. Raises TimeoutError, or BlockingIOError if the timeout is 0."""
        if not self._wait(condition, self._timeout_s):
            raise _system_error(errno.EAGAIN) if self._timeout_s == 0 else TimeoutError("timed out")

    def _wait(self, condition: Callable[[], bool], timeout_s: float | None) -> bool:
        """Wait until `condition` holds, or the pipe is closed or replaced. Return False on timeout."""
        deadline_s = math.inf if timeout_s is None else monotonic() + timeout_s
        waiter = allocate_lock()
        self._waiters.append(waiter)
        try:
            while not (condition() or self._end.is_closed or self._real_socket is not None):
                if (left_s := deadline_s - monotonic()) <= 0:
                    return False
                waiter.acquire(timeout=min(left_s, TIMEOUT_MAX))
            return True
        finally:
            self._waiters.remove(waiter)

    def shutdown(self, how: int) -> None:
        """Shut down the connection, and wake any threads that are waiting on it. Raises OSError.

        A pipe cannot be half closed, so shutting down only one direction moves to a real socket first.
        """
        if self._real_socket is None and how == socket.SHUT_RDWR:
            self.close()
        else:
            self.move_to_real_socket().shutdown(how)

    def close(self) -> None:
        """Close the connection."""
        if self._real_socket is not None:
            self._real_socket.close()
            return
        try:
            self._end.close()
        finally:
            _wake_all(self._waiters)

    def has_moved(self) -> bool:
        """Return whether the connection has switched from the in-memory pipe to a real socket."""
        return self._real_socket is not None

    def move_to_real_socket(self) -> socket.socket:
        """Switch the connection to a real socket, if it has none yet, and return that socket.

        The socket is one of a pair. The servers' loop relays between the other one and the pipe. Raises
        OSError.
        """
        with self._lock:
            if self._real_socket is None:
                self._real_socket, relay_socket = socket.socketpair()
                self._real_socket.settimeout(self._timeout_s)
                self._end.owner = None
                not_inherited(relay_socket).setblocking(False)
                if not self._loop.mailbox.post(partial(_relay, self._loop, relay_socket, self._end)):
                    relay_socket.close()
                _wake_all(self._waiters)
            return self._real_socket

    def __getattr__(self, name: str) -> Any:
        """Provide any other attribute of a socket, such as `fileno`, by moving to a real socket."""
        if name.startswith("_") or not hasattr(Socket, name):
            raise AttributeError(name)
        return getattr(self.move_to_real_socket(), name)


def _wake_all(waiters: list[LockType]) -> None:
    """Wake the threads that are blocked in `PipeSocket._wait`, by releasing their locks."""
    for waiter in waiters.copy():
        with contextlib.suppress(RuntimeError):  # Its thread is awake already.
            waiter.release()


def _system_error(number: int) -> OSError:
    return OSError(number, os.strerror(number))


def _relay(loop: BorrowableLoop, sock: socket.socket, end: PipeEnd) -> None:
    """Start forwarding data in both directions between a real socket and a pipe end, until either closes."""
    from_socket, from_pipe = _Forwarder(), _Forwarder()
    from_pipe.target = loop.open_transport(sock, from_socket)
    from_socket.target = PipeTransport(loop, end, from_pipe)


class _Forwarder(asyncio.Protocol):
    """One direction of a relay: writes the data that it receives to the transport `target`.

    It pauses reading from `target` while its own transport is full, and closes `target` when its own closes.
    """

    target: asyncio.Transport

    def data_received(self, data: bytes) -> None:
        self.target.write(data)

    def pause_writing(self) -> None:
        self.target.pause_reading()

    def resume_writing(self) -> None:
        self.target.resume_reading()

    def connection_lost(self, exc: Exception | None) -> None:
        self.target.close()
