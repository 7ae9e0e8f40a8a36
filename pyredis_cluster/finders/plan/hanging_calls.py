"""Gives up the race search of calls that keep hanging, because each try takes seconds.

Other obstacles give up nothing. They are quick to detect, and mostly belong to one test: the next may have
the mock that it lacks.
"""

from __future__ import annotations

from collections import defaultdict
from typing import Final

from pyredis_cluster.finders.plan.steps import Step
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.record.runs import Run

_MAX_HANGS: Final = 2
"""One hang alone may be due to a test's data, such as an empty queue."""


class HangingCalls:
    """Counts the hangs of race searches, by the functions and pairs that they were to check."""

    def __init__(self) -> None:
        self._searched: set[frozenset[str]] = set()
        self._hangs: dict[frozenset[str], list[Obstacle]] = defaultdict(list)

    def note(self, step: Step, run: Run) -> None:
        """Record whether the run of a step has searched its calls, or has hung. Other faults are ignored."""
        if not step.calls:
            return
        obstacle = run.injection.obstacle
        if run.faulted_request is not None:
            self._searched.add(frozenset(step.subjects))
        elif obstacle is not None and obstacle.is_hang:
            self._hangs[frozenset(step.subjects)].append(obstacle)

    def find_obstacle(self, step: Step) -> Obstacle | None:
        """Return the reason to skip a step whose calls keep hanging and were never searched, or None."""
        if not step.calls:
            return None
        subjects = frozenset(step.subjects)
        hangs = self._hangs[subjects]
        if len(hangs) < _MAX_HANGS or subjects in self._searched:
            return None
        return hangs[-1]._replace(reason=f"because {hangs[-1].reason}")
