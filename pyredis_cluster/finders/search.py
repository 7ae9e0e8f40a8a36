"""The policy that reports only the failures which point to a bug."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from pyredis_cluster.finders.baseline import Baseline
from pyredis_cluster.finders.engine import Engine, Execute, Trial
from pyredis_cluster.finders.faults import (
    ALL_KINDS,
    CALL_KINDS,
    OF_NODES,
    SILENT,
    Fault,
    When,
    checked_kinds,
)
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.lost_data import crash_at
from pyredis_cluster.finders.judge.rules import RULES, defects, judge
from pyredis_cluster.finders.judge.rules.rule import Level, Match, Rule
from pyredis_cluster.finders.plan.calls import crash_steps, race_steps, worth_tracing
from pyredis_cluster.finders.plan.order import plan_of, steps_of, variant_of
from pyredis_cluster.finders.plan.sampling import Point, in_turns
from pyredis_cluster.finders.plan.steps import Step, Test
from pyredis_cluster.finders.plan.time_budget import TimeBudget, wait_of
from pyredis_cluster.finders.record.failures import OUR_FAILURE, Run, Verdict
from pyredis_cluster.finders.record.runs import Place
from pyredis_cluster.finders.report.known import old_entry, was_findable
from pyredis_cluster.finders.report.results import Case, Results
from pyredis_cluster.finders.strict import RESENT, Choice, condition_of
from pyredis_cluster.server import errors as node_errors

ON_REQUEST: Final = ("lost_write", "stale_read")
"""The kinds whose findings mostly show a risk that the application has chosen to take."""
_SPOILED: Final = "Most tests fail when they are repeated. Does one of them leave state behind?"


def search_kinds(names: Sequence[str]) -> tuple[str, ...]:
    """The kinds that these names choose for a search. Raises ValueError for an unknown name."""
    checked_kinds(name for name in names if name not in CALL_KINDS)
    every = (*ALL_KINDS, *CALL_KINDS)
    return every if "all" in names else tuple(names or (kind for kind in every if kind not in ON_REQUEST))


@dataclass(frozen=True, slots=True)
class Request:
    """What the user asks of a search. With `only`, it tries just that point."""

    choice: Choice
    baseline: Baseline
    only: Point | None = None
    fails_on_warnings: bool = False

    def stretched(self, limit_s: float) -> float:
        """The time for the search. A baseline must cover what a later run reaches on a faster machine."""
        return limit_s * (2 if self.baseline.updates else 1)


class Search(Engine[Case]):
    """The search in `tests`. Unless the first run of a test has copied its keys, a control run follows it."""

    def __init__(self, tests: Sequence[Test], request: Request, patience: TimeBudget) -> None:
        self._request, self._patience = request, patience
        self._tests = tests
        choice, only = request.choice, request.only
        steps = [step for test in tests for step in steps_of(test, choice.kinds if only is None else ())]
        if only is None:
            plan = plan_of(steps, choice.seed)
        else:
            plan = [] if only.is_of_call else _steps_at(only, [(each, each.run) for each in tests])
        self.results = Results(
            tests=len(tests),
            requests=sum(len(test.run.requests) for test in tests),
            points=len(plan),
            chosen=[] if only else list(choice.kinds),
            possible=sorted({step.point.fault.kind for step in steps}),
        )
        super().__init__(plan, choice.budget, self.results)
        self.results.cases = self.suspects
        self._normal = {test: test.run for test in tests if test.run.has_keys}
        self._settled: set[object] = set()
        """The variants whose verdict another test would not change."""
        self._follow_ups: dict[object, Run] = {}

    async def plan_calls(self, execute: Execute) -> None:
        """Add the steps of `CALL_KINDS`, which need the control runs. Await this before `work`."""
        only = self._request.only
        kinds = set(CALL_KINDS).intersection([only.fault.kind] if only else self._request.choice.kinds)
        if not kinds:
            return
        for test in self._tests if only else worth_tracing(self._tests):
            if not self._patience.has_half_left:
                self.results.untraced += 1
            elif test not in self._normal:
                self._normal[test] = await self.control(test, execute)
        runs = [(test, run) for test, run in self._normal.items() if test not in self.unrepeatable]
        pairable = [(test, run) for test, run in runs if test.allows_pairs]
        steps = _steps_at(only, runs) if only else [*crash_steps(runs), *race_steps(pairable)]
        steps = [step for step in steps if step.point.fault.kind in kinds]
        mixed = in_turns(self.plan + steps, lambda step: step.point.is_of_call and step.point.fault)
        self.plan[:] = sorted(mixed, key=lambda step: step.point.fault is not Fault.APP_CRASH)
        self.results.points += len(steps)
        self.results.possible += sorted({step.point.fault.kind for step in steps})

    async def run(self, step: Step, execute: Execute) -> Run:
        normal = self._normal[step.test]
        if step.point.fault is Fault.APP_CRASH:
            return crash_at(step.point, normal).run
        run = await execute(Trial(step.test, step.point, self.limit_s(step.test, step), normal=normal))
        is_from_fixture = run.failure is not None and run.failure.headline.startswith(node_errors.__name__)
        if is_from_fixture and step.point.fault in OF_NODES:
            return replace(run, hit=None, failure=None, obstacle="the test controls a node that is down")
        return run

    def _evidence(self, step: Step, run: Run) -> Evidence:
        normal = self._normal[step.test]
        return crash_at(step.point, normal) if step.point.fault is Fault.APP_CRASH else Evidence(normal, run)

    def limit_s(self, test: Test, step: Step | None) -> float:
        return self._patience.limit_s(test, step)

    def hang_of(self, step: Step) -> object:
        is_of_site = step.point.fault not in SILENT and step.subject.caller.source
        return (step.site, step.point.fault) if is_of_site else wait_of(step)

    def claim_of(self, suspect: Case) -> object:
        # With a baseline, any new entry fails the run, and so must be certain.
        return suspect.group, suspect.fails, bool(self._request.baseline.path) and suspect.entries[0]

    async def reason_to_skip(self, step: Step, hangs: int, execute: Execute) -> str:
        if variant_of(step) in self._settled and self._request.only is None:
            return "because they repeat a settled case"
        if step.test.run.has_own_faults and step.point.fault in OF_NODES and self._request.only is None:
            return "because their test injects its own faults"
        reason = self._patience.reason_to_skip(step, hangs)
        if not reason and step.test not in self._normal:
            self._normal[step.test] = await self.control(step.test, execute)
        return reason

    async def control(self, test: Test, execute: Execute) -> Run:
        run = await super().control(test, execute)
        if run.failure is not None:
            self.results.unrepeatable.append(
                f"{test.name or 'the command'}: {run.quote(run.failure.headline)}"
            )
            is_most = len(self.unrepeatable) > max(len(self._normal) / 2, 2)
            if is_most and _SPOILED not in self.results.errors:
                self.results.errors.append(_SPOILED)
        return run

    async def judge(self, step: Step, run: Run, execute: Execute) -> Case | None:
        self._patience.note(step, run)
        if run.hit is None:
            if run.obstacle.startswith(OUR_FAILURE):
                self.results.errors.append(f"{run.obstacle} at {step.point} {step.test.name}".rstrip())
            return None
        evidence = self._evidence(step, run)
        if step.point.fault is Fault.LOST_REQUEST:
            self.results.breaks += 1
            self.results.retries += bool(evidence.client_repeats)
        if doubt := self._doubt(step, evidence):
            question, trial = doubt
            if question not in self._follow_ups:
                self._follow_ups[question] = await execute(trial)
            evidence = replace(evidence, follow_up=self._follow_ups[question])
        matches = judge(evidence)
        if _is_conclusive(evidence):
            self._settled.add(variant_of(step))
        return self._case(step, evidence, matches) if matches else None

    def _doubt(self, step: Step, evidence: Evidence) -> tuple[object, Trial] | None:
        """The follow-up run that a verdict needs, after a value that identifies its question."""
        test, point = step.test, step.point
        trial = Trial(test, point, self.limit_s(test, step), is_follow_up=True)
        if defects.no_recovery.match(evidence):
            return test, trial._replace(point=None)
        if match := defects.dead_listener.match(evidence):
            return (test, point.fault, match.place), trial
        if (
            point.fault is Fault.REORDERED
            and evidence.failure
            and evidence.hit.moment.command.endswith("scan")
        ):
            return (test, point), trial
        return None

    def shows_again(self, suspect: Case, step: Step, run: Run) -> bool:
        if run.hit is None:
            return False
        evidence = self._evidence(step, run)
        if doubt := self._doubt(step, evidence):
            evidence = replace(evidence, follow_up=self._follow_ups.get(doubt[0]))
        return RULES[suspect.rule] in dict(judge(evidence))

    def _case(self, step: Step, evidence: Evidence, matches: list[tuple[Rule, Match]]) -> Case:
        baseline, run, usual_place = self._request.baseline, evidence.run, Place(step.site, step.function)

        def entry_of(found: tuple[Rule, Match]) -> str:
            return f"{found[0].name} {(found[1].place or usual_place).function}"

        matches.sort(key=lambda found: baseline.has(entry_of(found)))  # A known bug must not hide a new one.
        rule, match = matches[0]
        place, failure = (
            match.place or usual_place,
            run.relapse if rule is defects.no_recovery else run.failure,
        )
        if evidence.fault is Fault.REORDERED and evidence.follow_up is not None:
            failure = evidence.follow_up.failure or failure  # It shows the effect of the order alone.
        is_excused = baseline.is_outdated and not was_findable(rule, evidence)
        level = Level.WARNING if is_excused and rule.level is Level.ERROR else rule.level
        is_strict = self._request.fails_on_warnings and level is Level.WARNING and not is_excused
        is_listed = baseline.has(entry_of(matches[0])) or baseline.has(old_entry(step))
        fails = level is Level.ERROR or is_strict
        return Case(
            group=f"{rule.name} {match.cause or place.function}" if rule.level is Level.ERROR else rule.name,
            is_known=is_listed and level is not Level.DISMISSED,
            needs_proof=fails and not is_listed and step.point.fault is not Fault.APP_CRASH,
            rule=rule.name,
            level=level.value,
            fails=fails,
            outcome=rule.outcome or _outcome_of(evidence),
            site=place.line,
            function=place.function.partition("::")[2],
            entries=list(map(entry_of, matches)),
            old_entry=old_entry(step),
            test=step.test.name,
            point=str(step.point.with_exact_name()),
            condition=condition_of(run, with_line=place.line != evidence.hit.caller.line)
            + RESENT * bool(evidence.client_repeats),
            text=run.quote(failure.text) if failure is not None else "",
            line=failure.line if failure is not None else "",
            seen=run.quote(match.seen).splitlines(),
            story=run.story,
            advice=match.advice or rule.advice,
            effort=[list(Fault).index(step.point.fault), run.when is not When.BEFORE, len(run.requests)],
            shows_in_test=bool(failure)
            and rule not in (defects.no_recovery, defects.lost_ttl, defects.stuck_lock),
        )


def _steps_at(point: Point, runs: Sequence[tuple[Test, Run]]) -> list[Step]:
    if point.fault is Fault.CONCURRENT_CALL:
        named = {point.at, point.since or point.at}
        runs = [(test, run) for test, run in runs if named <= {x.moment for x in run.requests if x.call}]
    return [Step(test, point, sent) for test, run in runs for sent in run.requests if point.is_at(sent)]


def _is_conclusive(evidence: Evidence) -> bool:
    """Whether the test's assertions have played no part: the error came through, or the client coped."""
    run, hit = evidence.run, evidence.hit
    if not evidence.knows_calls or run.waiters:
        return False
    has_coped = (evidence.client_repeats and not hit.has_written) or run.has_restarted_unseen
    return evidence.is_told if run.breaks else bool(has_coped) and run.failure is None


def _outcome_of(evidence: Evidence) -> str:
    failure = evidence.run.failure
    if not evidence.ends_with(Verdict.WRONG_RESULT) and evidence.changes_again(evidence.client_repeats):
        return "applied_twice"
    return (
        "error"
        if failure is None or failure.verdict is Verdict.CLIENT_ERROR
        else failure.verdict.name.lower()
    )
