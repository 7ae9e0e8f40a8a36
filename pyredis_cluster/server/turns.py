"""The queue of a server's sockets whose input waits for a later turn of the event loop.

For Redis, the kernel keeps this queue. `docs/internals/server.md` states the order of a turn.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable


class Turns:
    """Runs callbacks in the next turn of the event loop, each once, in the order in which they were added."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._queue: dict[Callable[[], None], None] = {}
        self._is_scheduled = False
        self._is_paused = False
        self.is_behind = False
        """Whether all new input must join the queue: from `pause` until the queue has been worked off."""

    def add(self, callback: Callable[[], None]) -> None:
        """Queue a callback. One that is already queued keeps its place."""
        self._queue[callback] = None
        self._schedule()

    def pause(self) -> None:
        """Run no callback until `resume`."""
        self._is_paused = self.is_behind = True

    def resume(self) -> None:
        """Run the queued callbacks in the next turn."""
        self._is_paused = False
        self._schedule()

    def _schedule(self) -> None:
        if self._is_paused or self._is_scheduled:
            return
        if self._queue:
            self._is_scheduled = True
            self._loop.call_soon(self._run)
        else:
            self.is_behind = False

    def _run(self) -> None:
        try:
            for callback in list(self._queue):
                if self._is_paused:
                    break
                del self._queue[callback]
                callback()
        finally:
            self._is_scheduled = False
            self._schedule()
