"""Works through the plan for a suite, and confirms what it finds. The caller executes the runs."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from pyredis_cluster.finders.baseline import Baseline
from pyredis_cluster.finders.bug_search.judgement import UNANSWERED, Judgement, Outcome, judge
from pyredis_cluster.finders.bug_search.plan import Step, Test, plan_of, steps_of
from pyredis_cluster.finders.bug_search.remedies import remedy_for
from pyredis_cluster.finders.bug_search.report import Case, Results
from pyredis_cluster.finders.fault_runs.campaign import RESENT, Choice, condition_of, is_resent, obstacle_of
from pyredis_cluster.finders.fault_runs.kinds import ALL_KINDS, SILENT, SLOW, Fault, When
from pyredis_cluster.finders.fault_runs.outcomes import Run, without_varying
from pyredis_cluster.finders.fault_runs.points import Point
from pyredis_cluster.server import real_time

ON_REQUEST: Final = ("lost_write", "stale_read")
"""The kinds whose findings mostly show a risk that the application has chosen to take."""
SEARCH_KINDS: Final = tuple(kind for kind in ALL_KINDS if kind not in ON_REQUEST)

Attempt = Callable[[Test, Point | None, float], Awaitable[Run]]
"""Runs a test with a fault, or as a control without, for at most so many seconds."""

_MOST_ENDLESS: Final = 3
_MOST_WAITS: Final = 3
"""An impatient search gives up a slow kind after so many runs that have really waited."""
_OF_RETRY: Final = (Outcome.WRONG_RESULT, Outcome.APPLIED_TWICE)
_WAIT_S: Final = 0.9
_UNREPEATABLE: Final = "the test fails when it is repeated without a fault"


class Search:
    """The search in `tests`. With `only`, it tries just that point.

    It leaves out a point if that and its confirmation might not end within `limit_s`. With `is_impatient`,
    for runs that cannot overlap, it waits less for a hang, and soon gives up slow kinds.
    """

    def __init__(
        self,
        tests: Sequence[Test],
        choice: Choice,
        baseline: Baseline,
        *,
        limit_s: float = math.inf,
        is_impatient: bool = False,
        only: Point | None = None,
    ) -> None:
        self._choice, self._baseline, self._is_impatient = choice, baseline, is_impatient
        steps = [step for test in tests for step in steps_of(test, choice.kinds if only is None else ())]
        plan = plan_of(steps, choice.seed) if only is None else _steps_at(only, tests)
        self.plan = plan[: choice.budget]
        self.results = Results(
            tests=len(tests),
            requests=sum(len(test.run.requests) for test in tests),
            points=len(plan),
            chosen=[] if only else list(choice.kinds),
            possible=sorted({step.point.fault.kind for step in steps}),
        )
        if len(plan) > len(self.plan):
            self.results.left_out["beyond the budget"] = len(plan) - len(self.plan)
        self._waiting = iter(self.plan)
        # A baseline must cover what a later run reaches on a faster machine.
        self._end_s = real_time.monotonic() + limit_s * (2 if baseline.updates else 1)
        self._uses = Counter(site for site, _ in {(step.site, step.test) for step in steps})
        self._controls: dict[Test, Run] = {}
        self._confirmed: set[object] = set()
        self._endless: Counter[object] = Counter()
        self._waits: Counter[Fault] = Counter()

    async def work(self, attempt: Attempt, advance: Callable[[], object]) -> None:
        """Try points until none is left, and call `advance` after each. Several calls may run at once."""
        for step in self._waiting:
            if reason := self._reason_to_skip(step):
                self.results.left_out[reason] += 1
            else:
                await self._try(step, attempt)
            advance()

    def _reason_to_skip(self, step: Step) -> str:
        fault, control = step.point.fault, self._controls.get(step.test)
        if real_time.monotonic() + 2 * self._limit_s(step.test, step.point) > self._end_s:
            return "beyond the time limit"
        if control is not None and control.failure is not None:
            return f"because {_UNREPEATABLE}"
        if self._endless[_hang_of(step)] >= (1 if self._is_impatient else _MOST_ENDLESS):
            return "after runs without end"
        return (
            "because their kinds take long"
            if self._is_impatient and self._waits[fault] >= _MOST_WAITS
            else ""
        )

    async def _try(self, step: Step, attempt: Attempt) -> None:
        began_s, results = real_time.monotonic(), self.results
        run = await self._run(step, attempt)
        if run.hit is None and step.point.exact and not run.obstacle:  # as with random keys
            step = step._replace(point=step.point._replace(exact=None))
            run = await self._run(step, attempt)
        if step.point.fault in SLOW and real_time.monotonic() - began_s > 2 * step.test.duration_s + _WAIT_S:
            self._waits[step.point.fault] += 1
        self._endless[_hang_of(step)] += bool(run.failure and run.failure.is_endless)
        if run.hit is None:
            results.not_reached[obstacle_of(run)] += 1
            return
        results.tried += 1
        if step.point.fault is Fault.LOST_REQUEST:
            results.breaks += 1
            results.retries += is_resent(run, step.test.run.requests)
        judgement = judge(step, run)
        if judgement is None:
            return
        case = self._case(step, run, judgement)
        # With a baseline, any new entry fails the run, and so must be certain.
        subject = case.group, step.entry if self._baseline.path else step.point.fault.kind
        if not case.is_known:
            if not await self._is_repeatable(step.test, run, judgement, attempt):
                return
            if subject not in self._confirmed:
                again = await self._run(step, attempt)
                repeated = again.hit and judge(step, again)
                case.is_flaky = not repeated or repeated.outcome is not judgement.outcome
                case.is_confirmed = not case.is_flaky
                self._confirmed.update([subject] * case.is_confirmed)
        results.cases.append(case)

    async def _run(self, step: Step, attempt: Attempt) -> Run:
        return await attempt(step.test, step.point, self._limit_s(step.test, step.point))

    def _limit_s(self, test: Test, point: Point | None) -> float:
        is_short = self._is_impatient and (point is None or point.fault not in SILENT)
        limit_s = self._choice.timeout_s or (10 if is_short else 30) + 5 * test.duration_s
        return limit_s + self._choice.waiting_s(point)

    async def _is_repeatable(self, test: Test, run: Run, judgement: Judgement, attempt: Attempt) -> bool:
        """Whether the failure of the judgement does not also happen without a fault."""
        if test not in self._controls:
            self._controls[test] = await attempt(test, None, self._limit_s(test, None))
        control = self._controls[test]
        if control.failure is not None:
            self.results.tried -= 1
            self.results.not_reached[_UNREPEATABLE] += 1
            return False
        # A second call shows something only if it works without a fault, and has the clients of the first.
        is_relapse = run.relapse is not None and judgement.failure is run.relapse
        return not is_relapse or (control.relapse is None and control.keeps_connections)

    def _case(self, step: Step, run: Run, judgement: Judgement) -> Case:
        assert run.hit is not None
        failure, resent = judgement.failure, RESENT * is_resent(run, step.test.run.requests)
        return Case(
            outcome=judgement.outcome.name.lower(),
            group=_group_of(step, run, judgement),
            site=step.site,
            function=step.subject.caller.function.partition("::")[2],
            entry=step.entry,
            test=step.test.name,
            point=str(step.point.with_exact_name()),
            condition=condition_of(run, with_line=False) + resent,
            text=failure.text if failure is not None else "",
            line=failure.line if failure is not None else "",
            is_relapse=failure is not None and failure is run.relapse,
            seen=judgement.seen,
            story=run.story,
            advice=remedy_for(judgement, step, run),
            effort=[list(Fault).index(step.point.fault), run.when is not When.BEFORE, len(run.requests)],
            uses=self._uses[step.site],
            is_known=self._baseline.has(step.entry),
            is_of_retry=bool(resent) and step.point.fault in UNANSWERED and judgement.outcome in _OF_RETRY,
            break_error=judgement.break_error,
        )


def _steps_at(point: Point, tests: Sequence[Test]) -> list[Step]:
    return [Step(test, point, sent) for test in tests for sent in test.run.requests if point.is_at(sent)]


def _hang_of(step: Step) -> object:
    """The steps that share this would hang alike. A client without a timeout does so at every line."""
    fault = step.point.fault
    return SILENT if fault in SILENT else fault if fault in SLOW else (step.site, fault)


def _group_of(step: Step, run: Run, judgement: Judgement) -> str:
    """Cases with the same outcome and group are one finding."""
    outcome, failure = judgement.outcome, judgement.failure
    if outcome is Outcome.NO_END and step.point.fault in SILENT:
        return "silence"
    if outcome is Outcome.NOT_BACK:
        return next(each.request.split()[0] for each in run.waiters if each.missing)
    if judgement.break_error:
        return f"{step.point.fault.kind} {run.when.name}"  # Clients take another path for each of these.
    if failure is not None and outcome in (Outcome.NO_RECOVERY, Outcome.EXIT_CODE):
        return without_varying(failure.last_error or failure.text)
    if outcome in (Outcome.LOST_TTL, Outcome.LOCK_LEFT):
        # Each request of the function shows it.
        return step.subject.caller.function or without_varying(judgement.seen[0])
    return step.site
