"""The bug search, which reports only the failures that point to a bug."""

from __future__ import annotations

import math
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from typing import Final

from pyredis_cluster.finders.baseline import Baseline
from pyredis_cluster.finders.command_sets import EVALSHAS
from pyredis_cluster.finders.engine import UNREPEATABLE, Engine, Execute, RunSpec
from pyredis_cluster.finders.faults import Fault, Trait, kinds_with
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.connection_errors import has_error_reached_test
from pyredis_cluster.finders.judge.derived import derive_evidence
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.rules import find_follow_up, judge
from pyredis_cluster.finders.judge.rules.rule import FollowUp, Level
from pyredis_cluster.finders.plan.calls import crash_steps, overwrite_steps, select_tests_to_trace
from pyredis_cluster.finders.plan.choice import FaultChoice
from pyredis_cluster.finders.plan.order import (
    application_requests,
    build_plan,
    interleave_faults,
    list_steps,
    split_command_plan,
    variant_key,
)
from pyredis_cluster.finders.plan.pairs import find_unpairable_calls, pair_step, race_steps
from pyredis_cluster.finders.plan.steps import Step, Test, function_or_shape
from pyredis_cluster.finders.plan.time_budget import OUT_OF_TIME, TimeBudget, wait_key
from pyredis_cluster.finders.points import Obstacle, Point
from pyredis_cluster.finders.record.runs import Injection, Run
from pyredis_cluster.finders.report.matched_runs import MatchedRunBuilder
from pyredis_cluster.finders.report.results import MatchedRun, Results
from pyredis_cluster.finders.report.survey import missing_packages, survey_tests
from pyredis_cluster.finders.report.texts import sanitize_for_report
from pyredis_cluster.finders.time_share import TimeShare
from pyredis_cluster.server import errors as node_errors

_SETTLED: Final = Obstacle("because they repeat a settled case")
_PLAIN_TEST: Final = "Add a test that leaves the servers alone."
_OWN_FAULTS: Final = Obstacle("because their test injects its own faults", _PLAIN_TEST)
_NODE_IS_DOWN: Final = Obstacle("the test controls a node that is down", _PLAIN_TEST)
_ONLY_WARNINGS: Final = Obstacle("because they could only give warnings", "Set a fault budget to try them.")
_SPOILED: Final = "Most tests fail when they are repeated. Does one of them leave state behind?"


def find_strict_option(prefix: str, fail_on: str | None, kinds: Sequence[str], replayed: Point | None) -> str:
    """Return the option that makes warnings fail the run, or "" if none does."""
    if fail_on == "warning":
        return f"{prefix}fail-on=warning"
    if fail_on is not None:
        return ""
    if replayed is not None:
        return f"{prefix}fault-at"
    if kinds:
        return f"{prefix}fault-kinds"
    return ""


@dataclass(frozen=True, slots=True)
class SearchRequest:
    """The user's options for a search. With `only`, it tries just that point."""

    choice: FaultChoice
    baseline: Baseline
    only: Point | None = None
    strict_option: str = ""
    """The option because of which warnings fail the run, if they do."""
    caches: Caches = Caches()  # noqa: RUF009 - a tuple
    harmless_packages: tuple[str, ...] = ()
    """The packages that extra calls may use, although their effects cannot be seen."""
    has_budget: bool = False
    """Whether the user has set a number of runs, which lifts the default limits."""
    time_s: float | None = None
    """The time that the user has set for the search."""

    def limit_s(self, default_s: float) -> float:
        """Return the time limit of the whole search, in seconds.

        It is the user's limit, or infinite if the user has set a number of runs, or else `default_s`. A
        baseline update gets twice the default, so that it also lists what a faster machine would find later.
        """
        if self.time_s is not None:
            return self.time_s
        if self.has_budget:
            return math.inf
        return default_s * (2 if self.baseline.updates else 1)


class Search(Engine[MatchedRun]):
    """The bug search: repeats `tests` with faults, and reports only failures that a rule recognizes.

    With `traces`, each test is first repeated under the tracer to record its calls. That is not possible for
    an external command.
    """

    def __init__(
        self, tests: Sequence[Test], request: SearchRequest, time: TimeBudget, *, traces: bool = True
    ) -> None:
        self._tests = tests
        self._request = request
        self._time = time
        self._traces = traces
        # The single point of a replay is added by `complete_plan`.
        kinds = request.choice.kinds if request.only is None else ()
        steps = [step for test in tests for step in list_steps(test, kinds)]
        self.results = Results(
            tests=len(tests),
            requests=sum(len(test.run.requests) for test in tests),
            chosen=list(kinds),
            possible=sorted({step.point.fault.kind for step in steps}),
        )
        super().__init__(build_plan(steps, request.choice.seed), request.choice.budget, self.results)
        self.results.matched_runs = self.reported_runs  # One list, which the engine fills.
        self._normal = {} if traces else {test: test.run for test in tests}
        """The normal run of each test, once it has been made."""
        self._settled: set[object] = set()
        """The `variant_key` of each step whose result would be the same in any other test."""
        self._follow_ups: dict[object, Run] = {}
        self.results.missing_packages = missing_packages(request.harmless_packages)
        ignore_comments = survey_tests(tests, request.caches, self.results)
        self._describer = MatchedRunBuilder(
            request.baseline, ignore_comments, fails_on_warnings=bool(request.strict_option)
        )

    async def complete_plan(self, execute: Execute) -> None:
        """Add the steps for races, application crashes and removed TTLs, or the single step of a replay.

        Finding them takes traced runs of the tests, so the constructor cannot do it. Await this before
        `work`.
        """
        if self._request.only is None:
            steps = await self._plan_call_steps(execute)
        else:
            steps = await self._plan_replay_steps(self._request.only, execute)
        self.plan[:] = interleave_faults(self.plan + steps)
        self.results.points = len(self.plan)
        self.results.possible += sorted({step.point.fault.kind for step in steps})
        self._time.point_count = sum(step.needs_run for step in self.plan)
        if not self._traces and self._time.point_count:
            await self._plan_for_command(execute)

    async def _plan_call_steps(self, execute: Execute) -> list[Step]:
        """Trace the promising tests, and return the steps for races, application crashes and removed TTLs.

        Calls that might race, but cannot be repeated, are recorded as not checked.
        """
        kinds = set(kinds_with(Trait.OF_CALL)).intersection(self._request.choice.kinds)
        if not kinds:
            return []
        for test in select_tests_to_trace(self._tests):
            await self._run_traced(test, kinds, execute)
        runs = self._normal_runs()
        if self._traces and Fault.CONCURRENT_CALL.kind in kinds:
            for test, run in runs:
                for step, obstacle in find_unpairable_calls(test, run):
                    self.results.skip(step.functions, Fault.CONCURRENT_CALL.kind, obstacle)
        steps = [*overwrite_steps(runs), *crash_steps(runs), *race_steps(runs)]
        return [step for step in steps if step.point.fault.kind in kinds]

    async def _plan_replay_steps(self, point: Point, execute: Execute) -> list[Step]:
        """Return a step for each test that has this point."""
        if point.fault.has(Trait.OF_CALL):
            for test in self._tests:
                await self._run_traced(test, [point.fault.kind], execute)
            runs = self._normal_runs()
        else:
            runs = [(test, test.run) for test in self._tests]
        steps = [_find_step(point, test, run) for test, run in runs]
        return [step for step in steps if step is not None]

    async def _run_traced(self, test: Test, kinds: Collection[str], execute: Execute) -> None:
        """Run a test under the tracer without a fault, unless that has been done.

        If time is short or the test fails, record its functions as not checked with these `kinds`.
        """
        if test not in self._normal and self._time.has_half_left:
            self._normal[test] = await self.run_control(test, execute)
        if test not in self._normal:
            obstacle = OUT_OF_TIME
        elif test in self.unrepeatable:
            obstacle = UNREPEATABLE
        else:
            return
        functions = {function_or_shape(sent) for sent in application_requests(test.run)}
        for kind in kinds:
            self.results.skip(functions, kind, obstacle)

    def _normal_runs(self) -> list[tuple[Test, Run]]:
        return [(test, run) for test, run in self._normal.items() if test not in self.unrepeatable]

    async def _plan_for_command(self, execute: Execute) -> None:
        """Adapt the plan to an external command, whose calls cannot be traced.

        Steps that can prove a bug come first. Most of the others can only give warnings, and are dropped
        unless the user has set a budget or made warnings fail the run.
        """
        # Warnings are not confirmed, so one control run must show that the command can be repeated.
        await self.run_control(self._tests[0], execute)
        chosen, rest = split_command_plan(self.plan)
        if self._request.strict_option or self._request.has_budget:
            self.plan[:] = chosen + rest
            return
        self.plan[:] = chosen
        for step in rest:
            self.skip_step(step, _ONLY_WARNINGS)

    async def run(self, step: Step, execute: Execute) -> Run:
        """Run the test with the step's fault, or derive the result from its normal run if that is enough.

        A run is discarded if it failed only because the test tried to control a node that the fault had
        killed.
        """
        if not step.needs_run:
            return derive_evidence(step.point, self._normal[step.test]).run
        run = await super().run(step, execute)
        has_used_dead_node = run.failure is not None and run.failure.module == node_errors.__name__
        if has_used_dead_node and step.point.fault.has(Trait.OF_NODES):
            return Run(injection=Injection(step.point, obstacle=_NODE_IS_DOWN))
        return run

    def limit_s(self, test: Test, step: Step | None) -> float:
        return self._time.limit_s(test, step)

    def limit_to_share(self, step: Step, execute: Execute) -> Execute:
        return TimeShare(step, self._time, execute).execute

    def hang_key(self, step: Step) -> object:
        """Return a key for counting similar hangs: usually the call site and the fault.

        For a silent connection or an unknown call site, it is the `wait_key`.
        """
        if step.point.fault.has(Trait.SILENT) or not step.subject.caller.source:
            return wait_key(step)
        return step.site, step.point.fault

    def confirmation_key(self, reported: MatchedRun) -> object:
        """Return a key that is equal for runs of which only one needs to be confirmed.

        These have the same finding and level and, if a baseline is used, the same line in it.
        """
        if self._request.baseline.path:
            return reported.group, reported.level, reported.entries[0]
        return reported.group, reported.level

    async def find_obstacle(self, step: Step, hangs: int, execute: Execute) -> Obstacle | None:
        """Return why to skip a step. Otherwise make sure that its test has a normal run, and return None."""
        if self._request.only is None:
            if variant_key(step) in self._settled:
                return _SETTLED
            if step.test.run.has_own_faults and step.point.fault.has(Trait.OF_NODES):
                return _OWN_FAULTS
        if step.needs_run and (obstacle := self._time.find_obstacle(step, hangs)):
            return obstacle
        if step.test not in self._normal:
            self._normal[step.test] = await self.run_control(step.test, execute)
        return None

    async def run_control(self, test: Test, execute: Execute) -> Run:
        """Run a test without a fault. Record its duration, or that it cannot be repeated."""
        run = await super().run_control(test, execute)
        if run.failure is None:
            self._time.note_normal(test, run.duration_s)
            return run
        name = test.name or "the command"
        self.results.unrepeatable.append(f"{name}: {sanitize_for_report(run, run.failure.headline)}")
        are_most_unrepeatable = len(self.unrepeatable) > max(len(self._normal) / 2, 2)
        if are_most_unrepeatable and _SPOILED not in self.results.errors:
            self.results.errors.append(_SPOILED)
        return run

    async def judge(self, step: Step, run: Run, execute: Execute) -> MatchedRun | None:
        """Apply the rules to a run. Return its description if any rule matches."""
        self._time.note(step, run)
        if run.faulted_request is None:
            obstacle = run.injection.obstacle
            if obstacle is not None and obstacle.is_our_failure:
                self.results.errors.append(f"{obstacle.reason} at {step.point} {step.test.name}".rstrip())
            return None
        evidence = await self._gather_evidence(step, run, execute)
        self._count_retry(evidence)
        self._mark_settled(step, evidence)
        if matches := judge(evidence):
            return self._describer.describe(step, evidence, matches)
        return None

    def _count_retry(self, evidence: Evidence) -> None:
        """Count how often the client repeats a lost request, for the report's note on its settings."""
        if evidence.fault is Fault.LOST_REQUEST:
            self.results.breaks += 1
            if evidence.client_repeats:
                self.results.retries += 1

    def _mark_settled(self, step: Step, evidence: Evidence) -> None:
        """If this run's result would be the same in any test, skip the equivalent steps of other tests."""
        if not _is_conclusive(evidence):
            return
        for fault in _equivalent_faults(evidence):
            point = step.point._replace(fault=fault)
            self._settled.add(variant_key(step._replace(point=point)))

    async def is_reproduced(self, reported: MatchedRun, step: Step, run: Run, execute: Execute) -> bool:
        """Return whether the second run matches the same rule, at the same level."""
        if run.faulted_request is None:
            return False
        evidence = await self._gather_evidence(step, run, execute)
        matches = [match for rule, match in judge(evidence) if rule.name == reported.rule]
        if reported.level == Level.ERROR.value:
            return any(match.is_proven for match in matches)
        return bool(matches)

    async def _gather_evidence(self, step: Step, run: Run, execute: Execute) -> Evidence:
        """Collect the records that the rules need to judge a run.

        This may run the test again: to see which results are random, or because a rule has requested it.
        """
        normal = self._normal[step.test]
        evidence = Evidence(normal, run) if step.needs_run else derive_evidence(step.point, normal)
        evidence = replace(evidence, caches=self._request.caches, is_of_command=not self._traces)
        if _may_have_random_result(evidence):
            repetition = await execute(RunSpec(step.test, None, self.limit_s(step.test, None)))
            evidence = replace(evidence, repetition=repetition)
        if follow_up := find_follow_up(evidence):
            evidence = replace(evidence, follow_up=await self._run_follow_up(step, follow_up, execute))
        return evidence

    async def _run_follow_up(self, step: Step, follow_up: FollowUp, execute: Execute) -> Run:
        """Make the additional run that a rule has requested, or reuse an equal one of the same test."""
        key = step.test, follow_up.question
        if key not in self._follow_ups:
            point = step.point if follow_up.has_fault else None
            spec = RunSpec(step.test, point, self.limit_s(step.test, step), is_follow_up=True)
            self._follow_ups[key] = await execute(spec)
        return self._follow_ups[key]


def _find_step(point: Point, test: Test, run: Run) -> Step | None:
    """Return the step for a point that the user has named, or None if this run lacks its requests."""
    if point.fault is not Fault.CONCURRENT_CALL:
        sent = run.request_at(point)
        return Step(test, point, sent) if sent else None
    calls = {sent.moment: run.call_of(sent) for sent in run.requests}
    call = calls.get(point.at)
    earlier = calls.get(point.since or point.at)
    if call is None or earlier is None:
        return None
    return pair_step(test, call, earlier)


def _may_have_random_result(evidence: Evidence) -> bool:
    """Return whether the test has failed, and a call has returned an unusual value after a connection error.

    Only another normal run can tell whether that value signals the error, or is different each time.
    """
    if evidence.run.failure is None:
        return False
    calls = [broken.call for broken in evidence.run.breaks]
    return any(evidence.has_unusual_result(call) for call in calls if not (call.error or call.returns_error))


def _is_conclusive(evidence: Evidence) -> bool:
    """Return whether it would be pointless to try this fault at the same call site in other tests.

    That is so if the error reached the test, or if the client coped with the fault without repeating a write.
    """
    run = evidence.run
    if not evidence.knows_calls or run.injection.listeners:
        return False
    if run.breaks:
        return has_error_reached_test(evidence)
    if run.failure is not None:
        return False
    has_retried_safely = bool(evidence.client_repeats) and not evidence.faulted_request.has_written
    return has_retried_safely or evidence.has_restarted_between_requests


def _equivalent_faults(evidence: Evidence) -> list[Fault]:
    """Return the faults whose outcome at this request is known from this run.

    That is the run's own fault. If the call simply raises after a lost request, a restart and an outage would
    end the same way, and are included.
    """
    call = evidence.call
    gives_up_at_once = call.error is not None and call.requests[-1] is evidence.faulted_request
    if evidence.fault is not Fault.LOST_REQUEST or not gives_up_at_once:
        return [evidence.fault]
    # Unlike a lost request, a restart or an outage also affects scripts and other connections.
    requests = evidence.normal.requests
    connections = {sent.connection for sent in requests}
    if len(connections) > 1 or any(sent.command in EVALSHAS for sent in requests):
        return [evidence.fault]
    return [evidence.fault, Fault.RESTART, Fault.OUTAGE]
