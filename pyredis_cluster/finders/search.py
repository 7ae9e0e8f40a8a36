"""The bug search, which reports only the failures that point to a bug."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from typing import Final

from pyredis_cluster.finders.baseline import Baseline
from pyredis_cluster.finders.command_sets import EVALSHAS
from pyredis_cluster.finders.engine import Engine, Execute, RunSpec
from pyredis_cluster.finders.faults import Fault, Trait, kinds_with
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.connection_errors import has_error_reached_test
from pyredis_cluster.finders.judge.derived import derive_evidence
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.rules import find_follow_up, judge
from pyredis_cluster.finders.judge.rules.rule import FollowUp, Level
from pyredis_cluster.finders.judge.timing import mark_if_mistimed
from pyredis_cluster.finders.plan.calls import (
    crash_steps,
    guess_race_functions,
    overwrite_steps,
    select_tests_to_trace,
)
from pyredis_cluster.finders.plan.choice import FaultChoice
from pyredis_cluster.finders.plan.hanging_calls import HangingCalls
from pyredis_cluster.finders.plan.order import (
    application_requests,
    build_plan,
    interleave_faults,
    list_steps,
    split_command_plan,
    variant_key,
)
from pyredis_cluster.finders.plan.pairs import find_unpairable_calls, pair_step, race_steps
from pyredis_cluster.finders.plan.race_sites import function_or_shape
from pyredis_cluster.finders.plan.steps import Step, Test
from pyredis_cluster.finders.plan.time_budget import OUT_OF_TIME, TimeBudget, wait_key
from pyredis_cluster.finders.points import MISTIMED, RAISE_BUDGET, NotReachedError, Obstacle, Point
from pyredis_cluster.finders.record.runs import Injection, Run
from pyredis_cluster.finders.report.matched_runs import MatchedRunBuilder
from pyredis_cluster.finders.report.results import MatchedRun, Results
from pyredis_cluster.finders.report.survey import missing_packages, survey_tests
from pyredis_cluster.finders.report.texts import sanitize_for_report
from pyredis_cluster.finders.time_share import TimeShare
from pyredis_cluster.server import errors as node_errors

_ALREADY_SETTLED: Final = Obstacle("because an equivalent fault was already tried")
_ADD_PLAIN_TEST: Final = "Add a test that does not stop servers or inject faults itself."
_OWN_FAULTS: Final = Obstacle("because their test injects its own faults", _ADD_PLAIN_TEST)
_NODE_IS_DOWN: Final = Obstacle(
    "the test tries to control a node that the fault has stopped", _ADD_PLAIN_TEST
)
_ONLY_WARNINGS: Final = Obstacle("because they could only give warnings", RAISE_BUDGET)


def find_strict_option(prefix: str, fail_on: str | None, kinds: Sequence[str], replayed: Point | None) -> str:
    """Return the name of the option that makes warnings fail the run, or "" if only errors fail it.

    Warnings fail the run with `--fail-on=warning`. Without `--fail-on`, they also fail it if the user has
    selected faults: by naming `kinds`, or a point to replay. `prefix` is `--` or `--redis-`.
    """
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
    """The user's options for a bug search."""

    choice: FaultChoice
    baseline: Baseline
    only: Point | None = None
    """For a replay, the single injection point to try."""
    strict_option: str = ""
    """The option that makes warnings fail the run. It is empty if only errors fail it."""
    caches: Caches = Caches()  # noqa: RUF009 - a tuple
    harmless_packages: tuple[str, ...] = ()
    """Compiled packages that the user declares free of side effects, so calls into them may be repeated."""
    has_budget: bool = False
    """Whether the user has set a number of runs, which lifts the default limits."""
    time_s: float | None = None
    """The time limit that the user has set for the whole search, if any."""

    def limit_s(self, default_s: float) -> float:
        """Return the time limit of the whole search, in seconds.

        A limit that the user has set comes first. If the user has set a number of runs instead, there is no
        time limit. Otherwise, it is `default_s`. That is doubled for a baseline update, so that the baseline
        also lists the findings that a faster machine would reach.
        """
        if self.time_s is not None:
            return self.time_s
        if self.has_budget:
            return math.inf
        return default_s * (2 if self.baseline.updates else 1)


class Search(Engine[MatchedRun]):
    """The bug search: repeats `tests` with faults, and reports only failures that a rule recognizes.

    With `traces`, each test is first repeated without a fault, while a tracer records its calls into the
    application. That is its normal run, with which the faulted runs are compared. An external command cannot
    be traced, so its first run serves as the normal run.
    """

    def __init__(
        self, tests: Sequence[Test], request: SearchRequest, time: TimeBudget, *, traces: bool = True
    ) -> None:
        self._tests = [test for test in tests if test.outside is None]
        self._request = request
        self._time = time
        self._traces = traces
        # The single point of a replay is added by `complete_plan`.
        kinds = request.choice.kinds if request.only is None else ()
        steps = [step for test in self._tests for step in list_steps(test, kinds)]
        self.results = Results(
            tests=len(self._tests),
            requests=sum(len(test.run.requests) for test in tests),
            passwords={password for test in tests for password in test.run.passwords},
            chosen=list(kinds),
            possible=sorted({step.point.fault.kind for step in steps}),
        )
        super().__init__(build_plan(steps, request.choice.seed), request.choice.budget, self.results)
        self.results.matched_runs = self.reported_runs  # One list, which the engine fills.
        self._normal_run_of = {} if traces else {test: test.run for test in tests}
        """The normal run of each test, once it has been made."""
        self._call_kinds = set(kinds_with(Trait.OF_CALL)).intersection(kinds)
        """The chosen kinds of faults whose steps can be planned only from a traced run."""
        self._tests_to_trace: deque[Test] = deque()
        if self._call_kinds:
            self._tests_to_trace.extend(select_tests_to_trace(self._tests) if traces else tests)
        self._settled_keys: set[object] = set()
        """The `variant_key` of each settled case: a fault whose result would be the same in any test."""
        self._hanging_calls = HangingCalls()
        self._follow_ups: dict[object, Run] = {}
        """The additional runs that rules have requested, by test and `FollowUp.question`."""
        self.results.missing_packages = missing_packages(request.harmless_packages)
        ignore_comments = survey_tests(tests, request.caches, self.results)
        self._matched_run_builder = MatchedRunBuilder(
            request.baseline, ignore_comments, fails_on_warnings=bool(request.strict_option)
        )
        for test in tests:
            if test.outside is not None:
                self._leave_out(test, kinds, test.outside)

    def _leave_out(self, test: Test, kinds: Sequence[str], obstacle: Obstacle) -> None:
        """Report a test that could reach another machine, and record its functions as not checked."""
        self.results.note_outside(test.name, obstacle, is_left_out=True)
        self._skip_calls(test, self._call_kinds, obstacle)
        steps = list(list_steps(test, kinds))
        for step in steps:
            self.results.skip(step.subjects, step.point.fault.kind, obstacle)
        self.results.possible += sorted({step.point.fault.kind for step in steps} | self._call_kinds)

    @property
    def tests_to_trace_count(self) -> int:
        """The number of tests that still need a traced run before their steps can be planned."""
        return len(self._tests_to_trace)

    async def complete_plan(self, execute: Execute, advance: Callable[[], object] = lambda: None) -> None:
        """Add the steps for races, application crashes and removed TTLs to the plan.

        For a replay, add only the steps for the replayed point. Finding these steps takes traced runs of the
        tests, so the constructor cannot do it. Await this method before `work`. Except in a replay, it calls
        `advance` after each test to report progress.
        """
        if self._request.only is None:
            steps = await self._plan_call_steps(execute, lambda: self._time.has_half_left, advance)
        else:
            steps = await self._plan_replay_steps(self._request.only, execute)
        self.plan[:] = interleave_faults(self.plan + steps)
        self.results.points = len(self.plan)
        self.results.possible += sorted({step.point.fault.kind for step in steps})
        self._time.point_count = sum(step.needs_run for step in self.plan)
        if not self._traces and self._time.point_count:
            await self._plan_for_command(execute)

    async def work(self, execute: Execute, advance: Callable[[], object] = lambda: None) -> None:
        """Work through the plan. Then trace and search the tests for which `complete_plan` had no time."""
        await super().work(execute, advance)
        if not self._tests_to_trace:
            return
        steps = await self._plan_call_steps(execute, lambda: self._time.left_s > 0)
        while self._tests_to_trace:
            self._skip_calls(self._tests_to_trace.popleft(), self._call_kinds, OUT_OF_TIME)
        self.results.points += len(steps)
        self.results.possible += sorted({step.point.fault.kind for step in steps})
        self.postponed.extend(interleave_faults(steps))
        await super().work(execute)

    async def _plan_call_steps(
        self, execute: Execute, has_time: Callable[[], bool], advance: Callable[[], object] = lambda: None
    ) -> list[Step]:
        """Trace tests while there is time, and return their steps for races, crashes and removed TTLs.

        Calls that might race, but cannot be repeated, are recorded as not checked.
        """
        runs = []
        while self._tests_to_trace and has_time():
            test = self._tests_to_trace.popleft()
            if run := await self._run_traced(test, self._call_kinds, execute):
                runs.append((test, run))
            advance()
        if self._traces and Fault.CONCURRENT_CALL.kind in self._call_kinds:
            for test, run in runs:
                for step, obstacle in find_unpairable_calls(test, run):
                    self.results.skip(step.functions, Fault.CONCURRENT_CALL.kind, obstacle)
        steps = [*overwrite_steps(runs), *crash_steps(runs), *race_steps(runs)]
        return [step for step in steps if step.point.fault.kind in self._call_kinds]

    async def _plan_replay_steps(self, point: Point, execute: Execute) -> list[Step]:
        """Return the steps that replay `point`: one for each test that sends the request which it names."""
        if point.fault.has(Trait.OF_CALL):
            runs = []
            for test in self._tests:
                if not self._time.has_half_left:
                    self._skip_calls(test, [point.fault.kind], OUT_OF_TIME)
                elif run := await self._run_traced(test, [point.fault.kind], execute):
                    runs.append((test, run))
        else:
            runs = [(test, test.run) for test in self._tests]
        steps = [_find_step(point, test, run) for test, run in runs]
        return [step for step in steps if step is not None]

    async def _run_traced(self, test: Test, kinds: Collection[str], execute: Execute) -> Run | None:
        """Return the normal run of a test, which is made under the tracer and without a fault.

        If the test fails, record its functions as not checked with these `kinds` of faults, and return None.
        """
        if test not in self._normal_run_of:
            self._normal_run_of[test] = await self.run_control(test, execute)
        if test in self.unrepeatable:
            self._skip_calls(test, kinds, self.unrepeatable[test])
            return None
        return self._normal_run_of[test]

    def _skip_calls(self, test: Test, kinds: Collection[str], obstacle: Obstacle) -> None:
        """Record that the functions which a test uses were not checked with these kinds of faults."""
        senders = {function_or_shape(sent) for sent in application_requests(test.run)}
        for kind in kinds:
            functions = guess_race_functions(test) if kind == Fault.CONCURRENT_CALL.kind else senders
            self.results.skip(functions, kind, obstacle)

    async def _plan_for_command(self, execute: Execute) -> None:
        """Adapt the plan to an external command, whose calls cannot be traced.

        Steps that can prove a bug come first. Most of the others can only give warnings, and are dropped
        unless the user has set a budget or made warnings fail the run.
        """
        # Warnings are not confirmed by further runs, so first check that the command passes when repeated.
        await self.run_control(self._tests[0], execute)
        useful_steps, other_steps = split_command_plan(self.plan)
        if self._request.strict_option or self._request.has_budget:
            self.plan[:] = useful_steps + other_steps
            return
        self.plan[:] = useful_steps
        for step in other_steps:
            self.skip_step(step, _ONLY_WARNINGS)

    async def run(self, step: Step, execute: Execute) -> Run:
        """Run the test with the step's fault, or derive the result from its normal run if that is enough.

        A run is discarded if it failed only because the test tried to control a node that the fault had
        killed. A run in which a delay has changed the fault gets a second try, unless it has hung.
        """
        if not step.needs_run:
            return derive_evidence(step.point, self._normal_run_of[step.test]).run
        run = mark_if_mistimed(await super().run(step, execute))
        has_hung = run.failure is not None and run.failure.is_timeout
        if run.injection.obstacle is MISTIMED and not has_hung:
            run = mark_if_mistimed(await super().run(step, execute))
        has_used_dead_node = run.failure is not None and run.failure.module == node_errors.__name__
        if has_used_dead_node and step.point.fault.has(Trait.OF_NODES):
            return Run(injection=Injection(step.point, obstacle=_NODE_IS_DOWN))
        return run

    def limit_s(self, test: Test, step: Step | None) -> float:
        return self._time.limit_s(test, step)

    def should_postpone(self, step: Step) -> bool:
        return self._time.should_postpone(step)

    def limit_to_share(self, step: Step, execute: Execute) -> Execute:
        """Wrap `execute` so that all runs for this step together stay within its share of the time."""
        return TimeShare(step, self._time, execute).execute

    def hang_key(self, step: Step) -> object:
        """Return a key that is equal for steps which would hang for the same reason.

        This is usually the call site and the fault. If the fault drops packets, or the call site is unknown,
        `wait_key` is used instead, which considers the client's timeout settings.
        """
        if step.point.fault.has(Trait.SILENT) or not step.subject.caller.source:
            return wait_key(step)
        return step.site, step.point.fault

    def confirmation_key(self, reported: MatchedRun) -> object:
        """Return a key that is equal for runs with the same finding. Only one of them needs to be confirmed.

        Such runs must also have the same level and, if a baseline is used, the same line in it.
        """
        if self._request.baseline.path:
            return reported.group, reported.level, reported.entries[0]
        return reported.group, reported.level

    async def find_obstacle(self, step: Step, hangs: int, execute: Execute) -> Obstacle | None:
        """Return the reason to skip a step, or None if it should run.

        A step is skipped if an equivalent one has already shown the result, if its fault would clash with the
        test's own faults, if its calls keep hanging, or if it would take too long. Before returning None,
        this makes the test's normal run if there is none yet.
        """
        if self._request.only is None:
            if variant_key(step) in self._settled_keys:
                return _ALREADY_SETTLED
            if step.test.run.has_own_faults and step.point.fault.has(Trait.OF_NODES):
                return _OWN_FAULTS
            if obstacle := self._hanging_calls.find_obstacle(step):
                return obstacle
        if step.needs_run and (obstacle := self._time.find_obstacle(step, hangs)):
            return obstacle
        if step.test not in self._normal_run_of:
            self._normal_run_of[step.test] = await self.run_control(step.test, execute)
        return None

    async def run_control(self, test: Test, execute: Execute) -> Run:
        """Run a test without a fault. Record its duration if it passes, or else report it as unrepeatable."""
        run = await super().run_control(test, execute)
        if run.refusal is not None:
            return run
        if run.failure is None:
            self._time.note_normal(test, run.duration_s)
            return run
        name = test.name or "the command"
        self.results.unrepeatable.append(f"{name}: {sanitize_for_report(run, run.failure.headline)}")
        return run

    async def judge(self, step: Step, run: Run, execute: Execute) -> MatchedRun | None:
        """Apply the rules to a step's run. Return the record for the report, or None if no rule matches."""
        self._time.note(step, run)
        self._hanging_calls.note(step, run)
        if run.faulted_request is None:
            obstacle = run.injection.obstacle
            if obstacle is not None and obstacle.is_our_failure:
                self.results.errors.append(f"{obstacle.reason} at {step.point} {step.test.name}".rstrip())
            return None
        evidence = await self._gather_evidence(step, run, execute)
        self._count_retry(evidence)
        self._mark_settled(step, evidence)
        if matches := judge(evidence):
            return self._matched_run_builder.describe(step, evidence, matches)
        return None

    def _count_retry(self, evidence: Evidence) -> None:
        """Count how often the client repeats a lost request, for the report's note on its settings."""
        if evidence.fault is Fault.LOST_REQUEST:
            self.results.breaks += 1
            if evidence.client_repeats:
                self.results.retries += 1

    def _mark_settled(self, step: Step, evidence: Evidence) -> None:
        """If this run's result would be the same in any test, mark its case as settled.

        `find_obstacle` then skips the equivalent steps, which have the same fault at the same call site.
        """
        if not _is_conclusive(evidence):
            return
        for fault in _equivalent_faults(evidence):
            point = step.point._replace(fault=fault)
            self._settled_keys.add(variant_key(step._replace(point=point)))

    async def is_reproduced(self, reported: MatchedRun, step: Step, run: Run, execute: Execute) -> bool:
        """Return whether `run`, the repetition of a reported run, matches the same rule.

        To confirm an error, the new match must be an error, too.
        """
        if run.faulted_request is None:
            return False
        try:
            evidence = await self._gather_evidence(step, run, execute)
        except NotReachedError:
            return False
        matches = [match for rule, match in judge(evidence) if rule.name == reported.rule]
        if reported.level == Level.ERROR.value:
            return any(match.is_proven for match in matches)
        return bool(matches)

    async def _gather_evidence(self, step: Step, run: Run, execute: Execute) -> Evidence:
        """Collect the records that the rules need to judge a run.

        This may run the test again: without a fault, to see which results are random, or as the follow-up run
        that a rule requests to rule out a harmless cause. Raises NotReachedError if such a run tries to reach
        another machine.
        """
        normal = self._normal_run_of[step.test]
        evidence = Evidence(normal, run) if step.needs_run else derive_evidence(step.point, normal)
        evidence = replace(evidence, caches=self._request.caches, is_of_command=not self._traces)
        if _may_have_random_result(evidence):
            repetition = await execute(RunSpec(step.test, None, self.limit_s(step.test, None)))
            evidence = replace(evidence, repetition=repetition)
        if follow_up := find_follow_up(evidence):
            evidence = replace(evidence, follow_up=await self._run_follow_up(step, follow_up, execute))
        for further_run in (evidence.repetition, evidence.follow_up):
            if further_run is not None and further_run.refusal is not None:
                raise NotReachedError(further_run.refusal)
        return evidence

    async def _run_follow_up(self, step: Step, follow_up: FollowUp, execute: Execute) -> Run:
        """Make the additional run that a rule has requested. Reuse an earlier one with the same purpose."""
        key = step.test, follow_up.question
        if key not in self._follow_ups:
            point = step.point if follow_up.has_fault else None
            spec = RunSpec(step.test, point, self.limit_s(step.test, step), is_follow_up=True)
            self._follow_ups[key] = await execute(spec)
        return self._follow_ups[key]


def _find_step(point: Point, test: Test, run: Run) -> Step | None:
    """Return the step that replays `point` in `test`, or None if the test's `run` lacks the named requests.

    A point of `concurrent_call` names two calls by their requests. Any other point names one request.
    """
    if point.fault is not Fault.CONCURRENT_CALL:
        sent = run.request_at(point)
        return Step(test, point, sent) if sent else None
    call_at = {sent.position: run.call_of(sent) for sent in run.requests}
    call = call_at.get(point.at)
    earlier_call = call_at.get(point.since or point.at)
    if call is None or earlier_call is None:
        return None
    return pair_step(test, call, earlier_call)


def _may_have_random_result(evidence: Evidence) -> bool:
    """Return whether the rules must know if a call's return value is random, to judge this failed test.

    That is the case if a call met a connection error, did not report it as an error, and returned another
    value than in the normal run. Only a second run without a fault can tell whether that value signals the
    error, or is different each time.
    """
    if evidence.run.failure is None:
        return False
    calls = [connection_failure.call for connection_failure in evidence.run.connection_failures]
    calls_without_error = [call for call in calls if not (call.error or call.returns_error)]
    return any(evidence.has_unusual_result(call) for call in calls_without_error)


def _is_conclusive(evidence: Evidence) -> bool:
    """Return whether other tests would give the same result for this fault at this call site.

    That is so if the connection error reached the test, or if the client coped with the fault without
    repeating a write. A run is never conclusive if its calls are unknown, or if the fault met a subscribed or
    blocked client, or was mistimed.
    """
    run = evidence.run
    if not evidence.knows_calls or run.injection.listeners or run.injection.obstacle is MISTIMED:
        return False
    if run.connection_failures:
        return has_error_reached_test(evidence)
    if run.failure is not None:
        return False
    has_retried_safely = bool(evidence.client_repeats) and not evidence.faulted_request.has_written
    return has_retried_safely or evidence.has_restarted_between_requests


def _equivalent_faults(evidence: Evidence) -> list[Fault]:
    """Return the faults whose outcome at this request is known from this run.

    The list always has the run's own fault. If the call simply raises after a lost request, it would do the
    same after a restart or in an outage, so these two faults are included.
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
