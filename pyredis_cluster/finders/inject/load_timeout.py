"""Scales time limits by the machine's load, so that a busy machine does not look like a hang."""

from __future__ import annotations

from functools import cached_property
from time import process_time
from typing import Final

from pyredis_cluster.server.real_time import monotonic

_PROBE_S: Final = 0.05
_MAX_SLOWDOWN: Final = 10.0


class LoadAwareTimeout:
    """Stretches the limits of one run by the machine's load, which it measures when a limit is reached."""

    def is_exceeded(self, waited_s: float, limit_s: float) -> bool:
        """Return whether `waited_s` exceeds `limit_s`, after scaling the limit by the load."""
        if waited_s <= limit_s:
            return False
        return waited_s > limit_s * self.slowdown

    @cached_property
    def slowdown(self) -> float:
        """The real seconds that pass for each second of processor time, from 1 to `_MAX_SLOWDOWN`."""
        began_s = monotonic()
        used_before_s = process_time()
        passed_s = 0.0
        while passed_s < _PROBE_S:
            passed_s = monotonic() - began_s
        used_s = max(process_time() - used_before_s, passed_s / _MAX_SLOWDOWN)
        return max(passed_s / used_s, 1.0)
