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
        self._newcomers: dict[Callable[[], None], None] = {}
        self._is_scheduled = False
        self._pauses = 0
        self.on_turn: Callable[[bool], None] = lambda is_running: None
        """Called with True before the callbacks of a turn, and with False after them."""
        self.is_behind = False
        """Whether all new input must join the queue: from `pause` until the queue has been worked off."""

    @property
    def is_idle(self) -> bool:
        """Whether no input waits."""
        return not (self.is_behind or self._queue)

    def add(self, callback: Callable[[], None]) -> None:
        """Queue a callback. One that is already queued keeps its place."""
        if callback not in self._newcomers:
            self._queue[callback] = None
        self._schedule()

    def add_newcomer(self, callback: Callable[[], None]) -> None:
        """Queue the callback of a new connection when this turn ends, behind the input that is left."""
        self._newcomers[callback] = None

    def pause(self) -> None:
        """Run no callback until `resume` has been called as often."""
        self._pauses += 1
        self.is_behind = True

    def resume(self) -> None:
        """Run the queued callbacks in the next turn."""
        self._pauses = max(self._pauses - 1, 0)
        self._schedule()

    def gather(self) -> None:
        """Queue the input that has piled up in the kernel. The loop reports data and its end in two turns."""
        if self.is_behind:  # An overloaded server stalls in every turn, and must still serve its clients.
            return
        self.pause()
        self._loop.call_soon(self._loop.call_soon, self.resume)

    def _schedule(self) -> None:
        if self._pauses or self._is_scheduled:
            return
        if self._queue or self._newcomers:
            self._is_scheduled = True
            self._loop.call_soon(self._run)
        else:
            self.is_behind = False

    def _run(self) -> None:
        self.on_turn(True)
        try:
            for callback in list(self._queue):
                if self._pauses:
                    break
                del self._queue[callback]
                callback()
        finally:
            self._queue |= self._newcomers
            self._newcomers.clear()
            self._is_scheduled = False
            self._schedule()
            self.on_turn(False)
