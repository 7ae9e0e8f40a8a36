"""Tells a call that waits from one that gets no processor time."""

from __future__ import annotations

from functools import cached_property
from time import process_time
from typing import Final

from pyredis_cluster.server.real_time import monotonic

_PROBE_S: Final = 0.05
_MOST_SLOWDOWN: Final = 10.0


class Patience:
    """Stretches the limits of one run by the machine's load, which it measures when a limit is reached."""

    def is_over(self, waited_s: float, limit_s: float) -> bool:
        """Whether a wait is too long, given its limit on an idle machine."""
        if waited_s <= limit_s:
            return False
        return waited_s > limit_s * self.slowdown

    @cached_property
    def slowdown(self) -> float:
        """The real seconds that pass for each second of processor time, from 1 to `_MOST_SLOWDOWN`."""
        began_s = monotonic()
        used_before_s = process_time()
        passed_s = 0.0
        while passed_s < _PROBE_S:
            passed_s = monotonic() - began_s
        used_s = max(process_time() - used_before_s, passed_s / _MOST_SLOWDOWN)
        return max(passed_s / used_s, 1.0)
