"""The loop that repeats tests with one fault at a time, and confirms their failures.

The strict mode and the bug search are subclasses of `Engine`, which differ in the runs that they report.
"""

from __future__ import annotations

import math
from abc import ABC, abstractmethod
from collections import Counter, deque
from collections.abc import Awaitable, Callable
from typing import Final, Generic, NamedTuple, TypeVar

from pyredis_cluster.finders.judge.unrepeatable import explain_unrepeatable
from pyredis_cluster.finders.plan.steps import Step, Test
from pyredis_cluster.finders.plan.time_budget import OUT_OF_SHARE, OUT_OF_TIME
from pyredis_cluster.finders.points import DIFFERING, MISTIMED, RAISE_BUDGET, NotReachedError, Obstacle, Point
from pyredis_cluster.finders.record.runs import Call, Run
from pyredis_cluster.finders.report.results import PointCounts, ReportedRun

_BEYOND_BUDGET: Final = Obstacle("beyond the budget", RAISE_BUDGET)


class RunSpec(NamedTuple):
    """The instructions for one run: the test, the fault to inject, and the time limit.

    `point` is None for a control run, which has no fault. `is_follow_up` marks a run that a rule has
    requested to rule out a harmless cause; see `FollowUp`.
    """

    test: Test
    point: Point | None
    limit_s: float
    is_follow_up: bool = False
    calls: tuple[Call, ...] = ()
    """For the fault `concurrent_call`, the two calls that are to overlap."""
    end_s: float = math.inf
    """The monotonic time by which all runs for this injection point must have finished."""


Execute = Callable[[RunSpec], Awaitable[Run]]
"""A function that runs a test once, and returns the record. pytest and `run` each provide one."""


_Reported = TypeVar("_Reported", bound=ReportedRun)


class Engine(ABC, Generic[_Reported]):
    """The loop that runs a test once for each planned fault, and repeats a failing run to confirm it.

    Each step of `plan` is one fault in one test. At most `budget` steps are run, and `tally` counts those
    that were tried or skipped. Subclasses decide which runs are reported.
    """

    def __init__(self, plan: list[Step], budget: int, tally: PointCounts) -> None:
        self.plan = plan
        self.tally = tally
        self.reported_runs: list[_Reported] = []
        self.unrepeatable: dict[Test, Obstacle] = {}
        """The tests that have failed, or needed another machine, when they were repeated without a fault."""
        self._remaining_steps = iter(plan)
        """All calls of `work` share this iterator, so `plan` must be changed in place, never replaced."""
        self.postponed: deque[Step] = deque()
        """The steps that come after the plan, because they or similar steps take long."""
        self._runs_left = budget
        self._confirmed_keys: set[object] = set()
        self._hang_counts: Counter[object] = Counter()

    @abstractmethod
    def limit_s(self, test: Test, step: Step | None) -> float:
        """Return the time limit for running `test` with the fault of `step`, or with none if that is None."""

    @abstractmethod
    def hang_key(self, step: Step) -> object:
        """Return a key for counting hangs. Steps with equal keys would hang for the same reason."""

    @abstractmethod
    async def find_obstacle(self, step: Step, hangs: int, execute: Execute) -> Obstacle | None:
        """Return the reason to skip a step, or None to run it. `hangs` counts timeouts of similar steps."""

    @abstractmethod
    async def judge(self, step: Step, run: Run, execute: Execute) -> _Reported | None:
        """Evaluate the first run of a step. Return a record for the report, or None if nothing is found."""

    @abstractmethod
    async def is_reproduced(self, reported: _Reported, step: Step, run: Run, execute: Execute) -> bool:
        """Return whether the second run of a step confirms the first."""

    def confirmation_key(self, reported: _Reported) -> object:
        """Return a key that is equal for runs with the same finding. Only one of them is confirmed."""
        return reported.group

    def limit_to_share(self, step: Step, execute: Execute) -> Execute:
        """Wrap `execute` so that all runs for this step together stay within a time limit.

        The returned function may raise NotReachedError when that time is up. By default, there is no such
        limit, and `execute` is returned unchanged.
        """
        return execute

    def should_postpone(self, step: Step) -> bool:
        """Return whether a step of the plan should wait until the others are done. By default, none does."""
        return False

    async def work(self, execute: Execute, advance: Callable[[], object] = lambda: None) -> None:
        """Run or skip each remaining step of the plan, and call `advance` after each to report progress.

        Several workers may run this at once. Each step goes to only one of them.
        """
        for step in self._remaining_steps:
            if self.should_postpone(step):
                self.postponed.append(step)
            elif await self._run_or_skip(step, execute):
                advance()
        while self.postponed:
            if await self._run_or_skip(self.postponed.popleft(), execute):
                advance()

    async def _run_or_skip(self, step: Step, execute: Execute) -> bool:
        """Run or skip a step. Return False if it has run out of its share, and will be tried again."""
        if obstacle := await self._find_reason_to_skip(step, execute):
            self.skip_step(step, obstacle)
            return True
        cost = 1 if step.needs_run else 0
        self._runs_left -= cost
        try:
            await self._try_step(step, execute)
        except NotReachedError as error:
            if error.obstacle is OUT_OF_SHARE:
                self._runs_left += cost
                self.postponed.append(step)
                return False
            if error.obstacle is OUT_OF_TIME:
                self.skip_step(step, OUT_OF_TIME)
            else:
                self._count_not_reached(step, error.obstacle)
        return True

    def skip_step(self, step: Step, obstacle: Obstacle) -> None:
        """Count a step as left out, and record `obstacle` as the reason for not checking its functions."""
        self.tally.left_out[obstacle.reason] += 1
        self.tally.skip(step.subjects, step.point.fault.kind, obstacle)

    async def _find_reason_to_skip(self, step: Step, execute: Execute) -> Obstacle | None:
        """Return why a step must be skipped, or None if it should run.

        The subclass may have a reason, the test may fail even without a fault, or the budget may be used up.
        """
        obstacle = None
        if self._runs_left > 0 and step.test not in self.unrepeatable:
            obstacle = await self.find_obstacle(step, self._hang_counts[self.hang_key(step)], execute)
        # Meanwhile, a control run may have failed, or another worker may have used up the budget.
        if step.test in self.unrepeatable:
            return self.unrepeatable[step.test]
        if obstacle is None and self._runs_left <= 0:
            return _BEYOND_BUDGET
        return obstacle

    async def _try_step(self, step: Step, execute: Execute) -> None:
        """Run and judge a step, count it, and confirm any new finding. Raises NotReachedError."""
        limited_execute = self.limit_to_share(step, execute)
        step, run = await self._run_first(step, limited_execute)
        reported = await self.judge(step, run, limited_execute)
        self._count_run(step, run)
        if reported is None:
            return
        self.reported_runs.append(reported)
        if reported.needs_confirmation and self.confirmation_key(reported) not in self._confirmed_keys:
            # Confirm it without the step's time limit. Dropping the finding would let the run pass.
            await self._confirm(reported, step, execute)

    async def _run_first(self, step: Step, execute: Execute) -> tuple[Step, Run]:
        """Make the first run of a step, and return the step that was used and its run.

        A point may select its request by script and key pattern. If no such request arrives, as with random
        keys, run again and select the request only by its command and count, such as the second INCR.
        """
        run = await self.run(step, execute)
        has_other_cause = run.injection.obstacle or run.failure
        if run.faulted_request is None and step.point.exact and not has_other_cause:
            step = step._replace(point=step.point._replace(exact=None))
            run = await self.run(step, execute)
        return step, run

    def _count_run(self, step: Step, run: Run) -> None:
        """Update the statistics after a step's run: whether it hung, and whether its fault was injected."""
        if run.failure and run.failure.is_timeout:
            self._hang_counts[self.hang_key(step)] += 1
        if run.faulted_request is None:
            self._count_not_reached(step, run.injection.obstacle or DIFFERING)
            return
        self.tally.tried += 1
        obstacle = run.injection.obstacle
        if obstacle in (OUT_OF_SHARE, OUT_OF_TIME, MISTIMED):
            self.tally.skip(step.subjects, step.point.fault.kind, obstacle)
        else:
            self.tally.checked.update((subject, step.point.fault.kind) for subject in step.subjects)

    def _count_not_reached(self, step: Step, obstacle: Obstacle) -> None:
        """Count a step whose run did not get its fault, or proves nothing. `obstacle` is the reason."""
        self.tally.not_reached[obstacle.reason] += 1
        if obstacle.is_outside:
            self.tally.note_outside(step.test.name, obstacle, is_left_out=False)
        self.tally.skip(step.subjects, step.point.fault.kind, obstacle)

    async def _confirm(self, reported: _Reported, step: Step, execute: Execute) -> None:
        """Check a finding by running its test again, first without the fault and then with it.

        If the test fails even without the fault, the finding proves nothing, and is marked as void.
        Otherwise, it is marked as confirmed if it shows again, and as flaky if it does not.
        """
        control = await self.run_control(step.test, execute)
        if control.failure or control.refusal:
            reported.is_void = True
            return
        second_run = await self.run(step, execute)
        if await self.is_reproduced(reported, step, second_run, execute):
            reported.is_confirmed = True
            self._confirmed_keys.add(self.confirmation_key(reported))
        else:
            reported.is_flaky = True

    async def run(self, step: Step, execute: Execute) -> Run:
        """Run the test of a step with its fault."""
        return await execute(RunSpec(step.test, step.point, self.limit_s(step.test, step), calls=step.calls))

    async def run_control(self, test: Test, execute: Execute) -> Run:
        """Run a test without a fault.

        If it fails or needs another machine, mark it as unrepeatable, so that it gets no more faults.
        """
        run = await execute(RunSpec(test, None, self.limit_s(test, None)))
        if run.refusal is not None:
            self.unrepeatable[test] = run.refusal
            self.tally.note_outside(test.name, run.refusal, is_left_out=True)
        elif run.failure is not None:
            self.unrepeatable[test] = explain_unrepeatable(run.failure)
        return run
