"""Notices long stalls of the test's process, in which a healthy request may time out.

Unlike `server/stalls.py`, this uses real time. So it ignores jumps of the servers' clock, and also works
while that clock is frozen.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from pyredis_cluster.interpreter import real_time

_INTERVAL_S: Final = 0.1
"""The time between two checks. A stall may be this much longer than measured."""
_LONG_STALL_S: Final = 0.2


class StallWatch:
    """Calls `stalled` with the seconds for which `loop` has not run, if that was long."""

    def __init__(self, loop: asyncio.AbstractEventLoop, stalled: Callable[[float], None]) -> None:
        self._loop = loop
        self._stalled = stalled
        self._timer: real_time.Cancellable | None = None
        self._due_s = 0.0

    def start(self) -> None:
        """Watch the loop until `stop`."""
        self._due_s = real_time.monotonic() + _INTERVAL_S
        self._timer = real_time.call_later(self._loop, _INTERVAL_S, self._check)

    def stop(self) -> None:
        """Stop watching. Report a stall that lasts until now, as when a test has blocked its event loop."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
            self._report_delay()

    def _check(self) -> None:
        if self._timer is not None:  # Under freezegun, a cancelled timer may still fire.
            self._report_delay()
            self.start()

    def _report_delay(self) -> None:
        late_s = real_time.monotonic() - self._due_s
        if late_s >= _LONG_STALL_S:
            self._stalled(late_s)
