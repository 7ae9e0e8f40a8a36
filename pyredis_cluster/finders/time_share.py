"""Limits the time of each injection point to its share of the search, and to the time that is left."""

from __future__ import annotations

from dataclasses import replace
from typing import NoReturn

from pyredis_cluster.finders.engine import Execute, RunSpec
from pyredis_cluster.finders.plan.steps import Step
from pyredis_cluster.finders.plan.time_budget import OUT_OF_SHARE, OUT_OF_TIME, TimeBudget
from pyredis_cluster.finders.points import NotReachedError
from pyredis_cluster.finders.record.runs import Run
from pyredis_cluster.interpreter import real_time


class TimeShare:
    """Limits the total time of all runs for one step, so that one step cannot use up the whole search.

    If this limit stops a run, that is no hang: the engine postpones the step.
    """

    def __init__(self, step: Step, budget: TimeBudget, execute: Execute) -> None:
        self._step = step
        self._budget = budget
        self._execute = execute
        share_s = budget.share_s(step)
        self._end_s = real_time.monotonic() + min(share_s, budget.left_s)
        self._obstacle = OUT_OF_SHARE if share_s <= budget.left_s else OUT_OF_TIME

    async def execute(self, spec: RunSpec) -> Run:
        """Run a test, with its time limit reduced to the time that this step has left.

        Raises NotReachedError if that time is already up, or runs out before the run has a result.
        """
        left_s = self._end_s - real_time.monotonic()
        if left_s <= 0:
            self._give_up()
        run = await self._execute(spec._replace(limit_s=min(spec.limit_s, left_s), end_s=self._end_s))
        if real_time.monotonic() < self._end_s:
            return run
        if _is_cut_short(spec, run, left_s):
            self._give_up()
        # Two calls have shown a race before the time ran out. Keep it, but report that more may exist.
        if run.overlaps and run.injection.obstacle:
            return replace(run, injection=run.injection._replace(obstacle=self._obstacle))
        return run

    def _give_up(self) -> NoReturn:
        """Record that the step has run out of time, and raise NotReachedError."""
        self._budget.note_cut_short(self._step)
        raise NotReachedError(self._obstacle)


def _is_cut_short(spec: RunSpec, run: Run, left_s: float) -> bool:
    """Return whether a run was stopped because its step ran out of time, and not because it hung.

    Call this only after the step's time is up. `left_s` is the time that was left when the run began.
    """
    if spec.calls:  # The run was to overlap two calls.
        return run.faulted_request is None
    if run.failure and run.failure.is_timeout:
        return left_s < spec.limit_s
    if run.second_call.failure:
        return run.second_call.failure.is_timeout
    return False
