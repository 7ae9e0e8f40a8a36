"""Lets other threads queue callbacks in an event loop, in order with its socket events."""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections import deque
from collections.abc import Callable

from pyredis_cluster.server.net.inheritance import not_inherited


class Mailbox:
    """A queue through which other threads ask `loop` to run callbacks. It wakes the loop through a socket.

    With `call_soon_threadsafe`, a request from an in-memory pipe would overtake requests that are already
    waiting in TCP sockets. Create and close the mailbox in the thread of `loop`.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._callbacks: deque[Callable[[], None]] = deque()
        self._reader, self._writer = socket.socketpair()
        for sock in (self._reader, self._writer):
            not_inherited(sock).setblocking(False)
        loop.add_reader(self._reader, self._run_callbacks)

    def post(self, callback: Callable[[], None]) -> bool:
        """Queue `callback` for the loop, and wake the loop. Any thread may call this.

        Return False if the callback will never run: the loop is closed, or this process is a forked child.
        """
        self._callbacks.append(callback)
        try:
            self._writer.send(b"\0")
        except BlockingIOError:  # The loop has unread wake-up bytes already.
            pass
        except OSError:
            return False
        return True

    def _run_callbacks(self) -> None:
        """Discard the wake-up bytes, and run the callbacks that are queued at this moment."""
        with contextlib.suppress(BlockingIOError):
            self._reader.recv(4096)
        try:
            for _ in range(len(self._callbacks)):
                self._callbacks.popleft()()
        except Exception:
            self.post(lambda: None)  # Wake the loop again, to run the remaining callbacks.
            raise

    def close(self) -> None:
        """Close the wake-up sockets. After this, `post` returns False."""
        self._loop.remove_reader(self._reader)
        self._writer.close()
        self._reader.close()
