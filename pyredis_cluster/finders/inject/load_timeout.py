"""Scales time limits by the machine's load, so that a busy machine does not look like a hang."""

from __future__ import annotations

from functools import cached_property
from time import process_time
from typing import Final

from pyredis_cluster.server.real_time import monotonic

_PROBE_S: Final = 0.05
_MAX_SLOWDOWN: Final = 10.0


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
