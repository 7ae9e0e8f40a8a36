"""The user's choice of faults."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from pyredis_cluster.finders.faults import KINDS, OUTAGE_S, Trait, kinds_with, resolve_strict_kinds
from pyredis_cluster.finders.points import Point

BUDGET: Final = 100
"""The default number of injection points to try."""


@dataclass(slots=True)
class FaultChoice:
    """The user's options for which faults to try, and for how long.

    At most `budget` injection points with faults of these `kinds` are tried. They are sampled with `seed`.

    A run with a fault is aborted after `timeout_s`. The default is 30 s plus five times the duration of the
    run without a fault. An outage lasts `outage_s`, which is added to that limit. Raises ValueError for a bad
    option.
    """

    kinds: Sequence[str] = KINDS
    budget: int = BUDGET
    seed: int = 0
    timeout_s: float | None = None
    outage_s: float = OUTAGE_S

    def __post_init__(self) -> None:
        self.kinds = resolve_strict_kinds(self.kinds)
        if not isinstance(self.budget, int) or self.budget < 0:
            raise ValueError(f"`budget` must be a number of runs (0 or more), not {self.budget!r}")
        if self.timeout_s is not None and not _is_positive_number(self.timeout_s):
            raise ValueError(f"`timeout_s` must be a number above 0, not {self.timeout_s!r}")
        if not _is_positive_number(self.outage_s) or self.outage_s == math.inf:
            raise ValueError(f"`outage_s` must be a finite number of seconds above 0, not {self.outage_s!r}")

    def waiting_s(self, point: Point | None) -> float:
        """Return the seconds to add to a run's time limit because its fault lasts a while, as outages do."""
        if point is not None and point.fault.has(Trait.TIMED):
            return self.outage_s
        return 0.0

    @property
    def has_slow_kinds(self) -> bool:
        """Whether any of the chosen kinds of faults makes a run wait in real time, as an outage does."""
        return any(kind in self.kinds for kind in kinds_with(Trait.SLOW))


def _is_positive_number(value: object) -> bool:
    return isinstance(value, int | float) and value > 0
