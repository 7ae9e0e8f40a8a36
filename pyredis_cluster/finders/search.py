"""The policy that reports only the failures which point to a bug."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from pyredis_cluster.finders.baseline import Baseline
from pyredis_cluster.finders.engine import UNREPEATABLE, Engine, Execute, RunSpec
from pyredis_cluster.finders.faults import Fault, Trait, kinds_with
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.lost_data import derived_at
from pyredis_cluster.finders.judge.rules import judge, recovery
from pyredis_cluster.finders.judge.rules.rule import Level
from pyredis_cluster.finders.plan.calls import (
    crash_steps,
    overwrite_steps,
    pair_step,
    race_steps,
    unpairable,
    worth_tracing,
)
from pyredis_cluster.finders.plan.choice import Choice
from pyredis_cluster.finders.plan.order import (
    application_requests,
    for_command,
    in_shares,
    plan_of,
    steps_of,
    variant_of,
)
from pyredis_cluster.finders.plan.steps import Step, Test, function_of
from pyredis_cluster.finders.plan.time_budget import OUT_OF_TIME, TimeBudget, wait_of
from pyredis_cluster.finders.points import Obstacle, Point
from pyredis_cluster.finders.record.runs import Injection, Run
from pyredis_cluster.finders.report.matched_runs import matched_run_of
from pyredis_cluster.finders.report.results import MatchedRun, Results
from pyredis_cluster.finders.report.survey import survey
from pyredis_cluster.finders.report.texts import quoted
from pyredis_cluster.finders.time_share import TimeShare
from pyredis_cluster.server import errors as node_errors

_SETTLED: Final = Obstacle("because they repeat a settled case")
_PLAIN_TEST: Final = "Add a test that leaves the servers alone."
_OWN_FAULTS: Final = Obstacle("because their test injects its own faults", _PLAIN_TEST)
_NODE_IS_DOWN: Final = Obstacle("the test controls a node that is down", _PLAIN_TEST)
_ONLY_WARNINGS: Final = Obstacle("because they could only give warnings", "Set a fault budget to try them.")
_SPOILED: Final = "Most tests fail when they are repeated. Does one of them leave state behind?"


def strict_option(prefix: str, fail_on: str | None, kinds: Sequence[str], replayed: Point | None) -> str:
    """The option that makes warnings fail the run; empty if none does."""
    if fail_on is not None:
        return f"{prefix}fail-on=warning" * (fail_on == "warning")
    return f"{prefix}fault-at" if replayed else f"{prefix}fault-kinds" * bool(kinds)


@dataclass(frozen=True, slots=True)
class Request:
    """What the user asks of a search. With `only`, it tries just that point."""

    choice: Choice
    baseline: Baseline
    only: Point | None = None
    strict_option: str = ""
    """The option because of which warnings fail the run, if they do."""
    caches: Caches = Caches()  # noqa: RUF009 - a tuple
    has_budget: bool = False
    """Whether the user has set a number of runs, which lifts the other limits."""

    def stretched(self, limit_s: float) -> float:
        """The time for the search. A baseline must cover what a later run reaches on a faster machine."""
        return limit_s * (2 if self.baseline.updates else 1)


class Search(Engine[MatchedRun]):
    """The search in `tests`. If it `traces`, a traced control run of each test is its normal run."""

    def __init__(
        self, tests: Sequence[Test], request: Request, time: TimeBudget, *, traces: bool = True
    ) -> None:
        self._request, self._time = request, time
        self._tests, self._traces = tests, traces
        choice, only = request.choice, request.only
        steps = [step for test in tests for step in steps_of(test, choice.kinds if only is None else ())]
        plan = plan_of(steps, choice.seed)
        self.results = Results(
            tests=len(tests),
            requests=sum(len(test.run.requests) for test in tests),
            chosen=[] if only else list(choice.kinds),
            possible=sorted({step.point.fault.kind for step in steps}),
        )
        super().__init__(plan, choice.budget, self.results)
        self.results.matched_runs = self.reported_runs
        self._normal = {} if traces else {test: test.run for test in tests}
        self._settled: set[object] = set()
        """The variants whose verdict another test would not change."""
        self._follow_ups: dict[object, Run] = {}
        self._comments = survey(tests, request.caches, self.results)

    async def complete_plan(self, execute: Execute) -> None:
        """Add the steps that concern calls, which need the normal runs. Await this before `work`."""
        only, results = self._request.only, self.results
        kinds = set(kinds_with(Trait.OF_CALL)).intersection(
            [only.fault.kind] if only else self._request.choice.kinds
        )
        for test in (self._tests if only else worth_tracing(self._tests)) if kinds else ():
            if test not in self._normal and self._time.has_half_left:
                self._normal[test] = await self.control(test, execute)
            for kind in kinds if test in self.unrepeatable or test not in self._normal else ():
                functions = map(function_of, application_requests(test.run))
                results.skip(functions, kind, UNREPEATABLE if test in self._normal else OUT_OF_TIME)
        runs = [(test, run) for test, run in self._normal.items() if test not in self.unrepeatable]
        if only is not None:
            steps = list(_steps_at(only, runs if kinds else [(test, test.run) for test in self._tests]))
        else:
            steps = [
                step
                for step in (*overwrite_steps(runs), *crash_steps(runs), *race_steps(runs))
                if step.point.fault.kind in kinds
            ]
            for step, obstacle in (each for test, run in runs for each in unpairable(test, run)):
                if step.point.fault.kind in kinds and self._traces:
                    results.skip(step.functions, step.point.fault.kind, obstacle)
        self.plan[:] = in_shares(self.plan + steps)
        results.points = len(self.plan)
        self._time.point_count = sum(step.needs_run for step in self.plan)
        results.possible += sorted({step.point.fault.kind for step in steps})
        if not self._traces and any(step.needs_run for step in self.plan):
            await self._plan_for_command(execute)

    async def _plan_for_command(self, execute: Execute) -> None:
        """Warnings are not confirmed, so one control run must show that the command can be repeated."""
        await self.control(self._tests[0], execute)
        self.plan[:], rest = for_command(self.plan)
        if self._request.strict_option or self._request.has_budget:
            self.plan += rest
        else:
            for step in rest:
                self.leave_out(step, _ONLY_WARNINGS)

    async def run(self, step: Step, execute: Execute) -> Run:
        if not step.needs_run:
            return derived_at(step.point, self._normal[step.test]).run
        run = await super().run(step, execute)
        if (
            run.failure
            and run.failure.module == node_errors.__name__
            and step.point.fault.has(Trait.OF_NODES)
        ):
            return Run(injection=Injection(step.point, obstacle=_NODE_IS_DOWN))
        return run

    def limit_s(self, test: Test, step: Step | None) -> float:
        return self._time.limit_s(test, step)

    def within_share(self, step: Step, execute: Execute) -> Execute:
        return TimeShare(step, self._time, execute).execute

    def hang_of(self, step: Step) -> object:
        is_of_site = not step.point.fault.has(Trait.SILENT) and step.subject.caller.source
        return (step.site, step.point.fault) if is_of_site else wait_of(step)

    def claim_of(self, reported: MatchedRun) -> object:
        # With a baseline, any new entry fails the run, and so must be certain.
        return reported.group, reported.level, bool(self._request.baseline.path) and reported.entries[0]

    async def obstacle_for(self, step: Step, hangs: int, execute: Execute) -> Obstacle | None:
        if variant_of(step) in self._settled and self._request.only is None:
            return _SETTLED
        if step.test.run.has_own_faults and step.point.fault.has(Trait.OF_NODES) and not self._request.only:
            return _OWN_FAULTS
        obstacle = self._time.obstacle_for(step, hangs) if step.needs_run else None
        if obstacle is None and step.test not in self._normal:
            self._normal[step.test] = await self.control(step.test, execute)
        return obstacle

    async def control(self, test: Test, execute: Execute) -> Run:
        run = await super().control(test, execute)
        if run.failure is None:
            self._time.note_normal(test, run.duration_s)
        else:
            self.results.unrepeatable.append(
                f"{test.name or 'the command'}: {quoted(run, run.failure.headline)}"
            )
            is_most = len(self.unrepeatable) > max(len(self._normal) / 2, 2)
            if is_most and _SPOILED not in self.results.errors:
                self.results.errors.append(_SPOILED)
        return run

    async def judge(self, step: Step, run: Run, execute: Execute) -> MatchedRun | None:
        self._time.note(step, run)
        if run.hit is None:
            if (obstacle := run.injection.obstacle) and obstacle.is_our_failure:
                self.results.errors.append(f"{obstacle.reason} at {step.point} {step.test.name}".rstrip())
            return None
        evidence, request = await self._evidence(step, run, execute), self._request
        if step.point.fault is Fault.LOST_REQUEST:
            self.results.breaks += 1
            self.results.retries += bool(evidence.client_repeats)
        if _is_conclusive(evidence):
            for fault in _equivalent_faults(evidence):
                self._settled.add(variant_of(step._replace(point=step.point._replace(fault=fault))))
        if matches := judge(evidence):
            return matched_run_of(
                step,
                evidence,
                matches,
                request.baseline,
                self._comments,
                is_strict=bool(request.strict_option),
            )
        return None

    async def shows_again(self, reported: MatchedRun, step: Step, run: Run, execute: Execute) -> bool:
        return bool(run.hit) and any(
            rule.name == reported.rule and (match.is_proven or reported.level != Level.ERROR.value)
            for rule, match in judge(await self._evidence(step, run, execute))
        )

    async def _evidence(self, step: Step, run: Run, execute: Execute) -> Evidence:
        """The evidence of a run, with any further runs that its verdict needs."""
        if not step.needs_run:
            return replace(derived_at(step.point, self._normal[step.test]), caches=self._request.caches)
        evidence = Evidence(self._normal[step.test], run, caches=self._request.caches)
        returned = [each.call for each in run.breaks if not (each.call.error or each.call.returns_error)]
        if run.failure is not None and any(map(evidence.has_other_result, returned)):
            evidence = replace(
                evidence, repetition=await execute(RunSpec(step.test, None, self.limit_s(step.test, None)))
            )
        if doubt := self._doubt(step, evidence):
            question, spec = doubt
            if question not in self._follow_ups:
                self._follow_ups[question] = await execute(spec)
            evidence = replace(evidence, follow_up=self._follow_ups[question])
        return evidence

    def _doubt(self, step: Step, evidence: Evidence) -> tuple[object, RunSpec] | None:
        """The follow-up run that a verdict needs, after a value that identifies its question."""
        test, point = step.test, step.point
        spec = RunSpec(test, point, self.limit_s(test, step), is_follow_up=True)
        if recovery.no_recovery.matches(evidence):
            return test, spec._replace(point=None)
        for match in recovery.dead_listener.matches(evidence):
            return (test, point.fault, match.place), spec
        if point.fault is Fault.REORDERED and evidence.failure and evidence.hit.command.endswith("scan"):
            return (test, point), spec
        return None


def _steps_at(point: Point, runs: Sequence[tuple[Test, Run]]) -> Iterator[Step]:
    for test, run in runs:
        if point.fault is Fault.CONCURRENT_CALL:
            calls = {sent.moment: run.call_of(sent) for sent in run.requests}
            if (call := calls.get(point.at)) and (earlier := calls.get(point.since or point.at)):
                yield pair_step(test, call, earlier)
        elif sent := run.request_at(point):
            yield Step(test, point, sent)


def _is_conclusive(evidence: Evidence) -> bool:
    """Whether the test's assertions have played no part: the error came through, or the client coped."""
    run, hit = evidence.run, evidence.hit
    if not evidence.knows_calls or run.injection.listeners:
        return False
    has_coped = (evidence.client_repeats and not hit.has_written) or evidence.has_restarted_unseen
    return evidence.is_told if run.breaks else bool(has_coped) and run.failure is None


def _equivalent_faults(evidence: Evidence) -> Iterator[Fault]:
    """Yield the faults that end like this one. If a call gives up at once, the cause does not matter."""
    yield evidence.fault
    call, requests = evidence.call, evidence.normal.requests
    if evidence.fault is Fault.LOST_REQUEST and call.error and call.requests[-1] is evidence.hit:
        # Unlike a lost request, these faults also affect scripts and other connections.
        is_alone = all(sent.connection == requests[0].connection for sent in requests)
        if is_alone and not any(sent.command.startswith("evalsha") for sent in requests):
            yield from (Fault.RESTART, Fault.OUTAGE)
