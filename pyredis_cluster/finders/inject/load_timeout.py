"""Measures and limits waits so that a busy machine, or a paused process, does not look like a hang."""

from __future__ import annotations

from collections.abc import Callable
from functools import cached_property
from time import process_time
from typing import Final

from pyredis_cluster.interpreter.real_time import monotonic

_PROBE_S: Final = 0.05
_MAX_SLOWDOWN: Final = 10.0


class Stopwatch:
    """Measures a wait, without the longest gap between two readings.

    Waiting code reads it many times a second, so a long gap means that the whole process stood still. A
    garbage collection in a large test suite can do that for seconds.
    """

    def __init__(self, now_s: Callable[[], float]) -> None:
        self._now_s = now_s
        self._began_s = now_s()
        self._last_reading_s = self._began_s
        self._longest_gap_s = 0.0

    def read_s(self) -> float:
        """Return the time since the stopwatch was created, minus that gap."""
        now_s = self._now_s()
        self._longest_gap_s = max(self._longest_gap_s, now_s - self._last_reading_s)
        self._last_reading_s = now_s
        return now_s - self._began_s - self._longest_gap_s


class LoadAwareTimeout:
    """Checks the time limits of one run, and extends them if the machine is busy.

    The load is measured once, when a limit is first reached.
    """

    def is_exceeded(self, waited_s: float, limit_s: float) -> bool:
        """Return whether `waited_s` exceeds `limit_s`, after scaling the limit by the load."""
        if waited_s <= limit_s:
            return False
        return waited_s > limit_s * self.slowdown

    @cached_property
    def slowdown(self) -> float:
        """How many times slower this process runs than on an idle machine, from 1 to `_MAX_SLOWDOWN`.

        It is measured with a short busy loop, as the real time divided by the processor time.
        """
        began_s = monotonic()
        cpu_before_s = process_time()
        elapsed_s = 0.0
        while elapsed_s < _PROBE_S:
            elapsed_s = monotonic() - began_s
        cpu_s = max(process_time() - cpu_before_s, elapsed_s / _MAX_SLOWDOWN)
        return max(elapsed_s / cpu_s, 1.0)
