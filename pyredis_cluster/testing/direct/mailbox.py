"""Lets other threads give an event loop work, which keeps its place among the events of sockets."""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections import deque
from collections.abc import Callable

from pyredis_cluster.server.net.inheritance import not_inherited


class Mailbox:
    """A queue of callbacks with a socket as its bell. Create and close it in the thread of `loop`.

    With `call_soon_threadsafe`, a request in memory would overtake those that wait in sockets already.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._callbacks: deque[Callable[[], None]] = deque()
        self._bell, self._button = socket.socketpair()
        for each in (self._bell, self._button):
            not_inherited(each).setblocking(False)
        loop.add_reader(self._bell, self._empty)

    def post(self, callback: Callable[[], None]) -> bool:
        """Have the loop call `callback`. Return False if the loop has ended, or is another process's."""
        self._callbacks.append(callback)
        try:
            self._button.send(b"\0")
        except BlockingIOError:  # The bell is ringing already.
            pass
        except OSError:
            return False
        return True

    def _empty(self) -> None:
        with contextlib.suppress(BlockingIOError):
            self._bell.recv(4096)
        try:
            for _ in range(len(self._callbacks)):
                self._callbacks.popleft()()
        except Exception:
            self.post(lambda: None)  # The other callbacks need another turn.
            raise

    def close(self) -> None:
        """Accept no more callbacks."""
        self._loop.remove_reader(self._bell)
        self._button.close()
        self._bell.close()
