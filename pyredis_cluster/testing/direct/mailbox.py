"""Lets other threads queue callbacks in an event loop, in order with its socket events."""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections import deque
from collections.abc import Callable

from pyredis_cluster.server.net.inheritance import not_inherited


class Mailbox:
    """A callback queue that wakes `loop` through a socket. Create and close it in the thread of `loop`.

    With `call_soon_threadsafe`, a request in memory would overtake those that wait in sockets already.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._callbacks: deque[Callable[[], None]] = deque()
        self._reader, self._writer = socket.socketpair()
        for each in (self._reader, self._writer):
            not_inherited(each).setblocking(False)
        loop.add_reader(self._reader, self._run_callbacks)

    def post(self, callback: Callable[[], None]) -> bool:
        """Queue `callback` for the loop. Return False if the loop has ended or is in the parent process."""
        self._callbacks.append(callback)
        try:
            self._writer.send(b"\0")
        except BlockingIOError:  # The loop has unread wake-up bytes already.
            pass
        except OSError:
            return False
        return True

    def _run_callbacks(self) -> None:
        with contextlib.suppress(BlockingIOError):
            self._reader.recv(4096)
        try:
            for _ in range(len(self._callbacks)):
                self._callbacks.popleft()()
        except Exception:
            self.post(lambda: None)  # The other callbacks need another turn.
            raise

    def close(self) -> None:
        """Accept no more callbacks."""
        self._loop.remove_reader(self._reader)
        self._writer.close()
        self._reader.close()
