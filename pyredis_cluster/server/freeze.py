"""Freezing a server: it handles no input and sends nothing, like a process that was stopped.

Other servers in the same process continue. Timers that expire while the server is frozen fire afterwards.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable
from typing import Any

from pyredis_cluster.server.stalls import Stalls
from pyredis_cluster.server.turns import Turns


class Freezer:
    """Freezes and thaws one server, and postpones callbacks while it is frozen."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._handle: asyncio.Handle | None = None
        self.paused_until_s = 0.0
        """The loop's time at which the latest `freeze` ends."""
        self._postponed: list[Callable[[], None]] = []
        self.stalls: set[str] = set()
        """The kinds of work for which `stall` is in effect."""
        self.turns = Turns(loop)
        """The input that waits. After a freeze, it is handled after the postponed callbacks."""
        self.is_paused = False
        """Whether `freeze` is in effect."""
        self.is_frozen = False
        """Whether `freeze` or `stall` is in effect."""
        self.holds_background = False
        """Whether timers and the replication stream from the primary are postponed without a freeze."""
        self.on_hold: list[Callable[[], None]] = []
        """Callbacks for each change of `holds_background`."""
        self.on_freeze: list[Callable[[], None]] = []
        """Callbacks that run when a freeze begins. They stop writing and accepting connections."""
        self.on_thaw: list[Callable[[], None]] = []
        """Callbacks for the end of a freeze. They run before the postponed callbacks."""

    def freeze(self, duration_ms: float = math.inf) -> None:
        """Freeze for a time, or until `thaw`. This can extend a freeze, but not shorten it."""
        until_s = self._loop.time() + duration_ms / 1000
        if self.is_paused and until_s <= self.paused_until_s:
            return
        self._stop_timer()
        self.paused_until_s = until_s
        if until_s < math.inf:
            # uvloop's clock has whole milliseconds, so its timers can be that much early.
            margin_s = 0.001 if duration_ms and type(self._loop).__module__.startswith("uvloop") else 0
            self._handle = self._loop.call_at(until_s + margin_s, self.thaw)
        self.is_paused = True
        self._update()

    def thaw(self) -> None:
        """End the effect of `freeze`."""
        self._stop_timer()
        self.is_paused = False
        self._update()

    def stall(self, on: bool, work: str = "script") -> None:
        """Freeze while some `work` runs, or end that. This, other work and `freeze` do not end each other."""
        self.stalls = self.stalls | {work} if on else self.stalls - {work}
        self._update()

    def _update(self) -> None:
        """Begin or end the freeze. At its end, run the callbacks in `on_thaw`, then the postponed ones.

        If a callback in `on_thaw` freezes the server again, the others wait for the end of that freeze.
        """
        if self.is_frozen == (self.is_paused or bool(self.stalls)):
            return
        self.is_frozen = is_freezing = not self.is_frozen
        if is_freezing:
            self.turns.pause()
            for callback in self.on_freeze:
                callback()
            return
        self.turns.resume()
        for callback in self.on_thaw:
            callback()
            if self.is_frozen:
                return
        self._call_postponed()

    def hold_background(self, on: bool) -> None:
        """Postpone all timers and the replication stream from the primary; with `on` false, resume them."""
        self.holds_background = on
        for callback in self.on_hold:
            callback()
        if not on and not self.is_frozen:
            self._call_postponed()

    def _call_postponed(self) -> None:
        postponed, self._postponed = self._postponed, []
        for number, each in enumerate(postponed):
            if self.is_frozen or self.holds_background:  # a callback has frozen the server again
                self._postponed[:0] = postponed[number:]
                return
            each()

    def postpone(self, callback: Callable[[], None]) -> None:
        """Run `callback` at the end of the freeze, or when background work is resumed."""
        self._postponed.append(callback)

    def abandon(self) -> None:
        """Drop the timer and all postponed callbacks, as the server is shutting down."""
        self._stop_timer()
        self._postponed.clear()
        self.turns.resume()  # so that the connections learn of their end

    def _stop_timer(self) -> None:
        if self._handle is not None:
            self._handle.cancel()
            self._handle = None


class LoopTimer:
    """A timer of the event loop that is postponed while the server is frozen.

    `around` is a function that updates the clock, runs the callback, and flushes the output. `stalls`
    watches whether the timer is late.
    """

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        freezer: Freezer,
        around: Callable[[Callable[..., object], tuple[Any, ...]], None],
        delay_ms: float,
        callback: Callable[..., object],
        args: tuple[Any, ...],
        stalls: Stalls,
    ) -> None:
        self._stalls = stalls
        self._freezer = freezer
        self._around = around
        self._callback: Callable[..., object] | None = callback
        self._args = args
        delay_s = max(delay_ms, 0) / 1000
        if delay_s and not isinstance(loop, asyncio.BaseEventLoop):
            delay_s += 0.001  # uvloop's clock has whole milliseconds, so its timers can be that much early
        due_s = loop.time() + delay_s
        self._handle = loop.call_later(delay_s, self._expire, due_s)
        stalls.watch(self, due_s)

    def _expire(self, due_s: float) -> None:
        self._stalls.forget(self)
        self._stalls.check(due_s)
        self._fire()

    def _fire(self) -> None:
        if self._freezer.is_frozen or self._freezer.holds_background:
            self._freezer.postpone(self._fire)
        elif self._callback is not None:
            callback, self._callback = self._callback, None
            self._around(callback, self._args)

    def cancel(self) -> None:
        """Cancel the timer, unless it has run."""
        if self._callback is not None:
            self._handle.cancel()
            self._stalls.forget(self)
            self._callback = None
