"""Notices when the event loop has stalled, by how late it runs timers.

On a busy machine, in a debugger, or while a test blocks the loop, no server of that loop runs. Each of them
would take the silence of the others for a failure, although servers on separate machines never stop together.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable
from typing import Final

_USUAL_DELAY_S: Final = 0.02
"""A timer may be this late without a stall. On Windows, timers have a resolution of 16 ms."""


class Stalls:
    """Calls `stalled` with the milliseconds of each stall, before the first late timer of a server runs."""

    def __init__(self, loop: asyncio.AbstractEventLoop, stalled: Callable[[int], None]) -> None:
        self._loop = loop
        self._stalled = stalled
        self._reported_until_s = -math.inf
        self._due_times: dict[object, float] = {}
        """The timers that the loop has yet to run, each with the time for which it is set."""

    def watch(self, timer: object, due_s: float) -> None:
        """Note that a timer is set for `due_s`."""
        self._due_times[timer] = due_s

    def forget(self, timer: object) -> None:
        """Note that a timer has expired, or was cancelled."""
        self._due_times.pop(timer, None)

    def excuse(self) -> None:
        """Take the time until now for no stall, although timers are late for it."""
        self._reported_until_s = self._loop.time()

    def check_pending(self) -> None:
        """Report a stall if a timer is late, although the loop has not come to it yet. O(timers)."""
        self.check(min(self._due_times.values(), default=math.inf))

    def check(self, due_s: float) -> None:
        """Report a stall if a timer that was set for `due_s` is late. No time is reported twice."""
        now_s = self._loop.time()
        late_s = now_s - max(due_s, self._reported_until_s)
        if late_s > _USUAL_DELAY_S:
            self._reported_until_s = now_s
            self._stalled(round(1000 * late_s))
