"""The strict policy, under which a test must pass with every fault, and its report."""

from __future__ import annotations

import textwrap
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from pyredis_cluster.deployment.events.request_texts import counted, request_text
from pyredis_cluster.finders.engine import Engine, Execute
from pyredis_cluster.finders.faults import KINDS
from pyredis_cluster.finders.judge.evidence import is_resent
from pyredis_cluster.finders.plan.choice import Choice
from pyredis_cluster.finders.plan.sampling import points_of, sample
from pyredis_cluster.finders.plan.steps import Step, Test
from pyredis_cluster.finders.points import DIFFERING, WAITS_FOR_REPLICA, Obstacle, Point
from pyredis_cluster.finders.record.failures import Failure, Verdict
from pyredis_cluster.finders.record.runs import Run
from pyredis_cluster.finders.report.results import ReportedRun, Tally
from pyredis_cluster.finders.report.texts import (
    CACHED_RESULTS,
    NO_REQUESTS,
    RESENT,
    condition_of,
    listener_text,
    notes_on,
    quoted,
)
from pyredis_cluster.finders.report.timeline import short_story

_LEAST_LIMIT_S: Final = 30.0
_MOST_EQUAL: Final = 5
_MOST_ENDLESS: Final = 3
"""A kind beyond `KINDS` is given up after so many runs without end, each of which takes the whole limit."""
_UNREPEATABLE: Final = (
    "It also fails when it is repeated without a fault, so the runs with faults prove nothing. Does it keep"
    " state outside of Redis and its fixtures?"
)


@dataclass(kw_only=True)
class _FailedRun(ReportedRun):
    condition: str
    run: Run


class Campaign(Engine[_FailedRun]):
    """All runs of one test. Create it from the first run, which has no fault."""

    def __init__(self, choice: Choice, undisturbed: Run) -> None:
        self._choice, self._test = choice, Test("", undisturbed)
        self._request_count = len(undisturbed.requests)
        points = dict(points_of(undisturbed.requests, choice.kinds))
        self.point_count = len(points)
        self.possible_kinds = sorted({point.fault.kind for point in points})
        chosen = sample(list(points.items()), choice.budget, choice.seed)
        super().__init__([Step(self._test, point, points[point]) for point in chosen], choice.budget, Tally())
        self._passed: list[Point] = []
        self._allowed_count = 0
        self._is_unsteady = False
        """Whether the order of the requests has differed between runs."""

    def limit_s(self, test: Test, step: Step | None) -> float:
        limit_s = self._choice.timeout_s or _LEAST_LIMIT_S + 5 * test.run.duration_s
        return limit_s + self._choice.waiting_s(step.point if step else None)

    def hang_of(self, step: Step) -> str:
        return step.point.fault.kind

    async def obstacle_for(self, step: Step, hangs: int, execute: Execute) -> Obstacle | None:
        kind = step.point.fault.kind
        return Obstacle(kind) if kind not in KINDS and hangs >= _MOST_ENDLESS else None

    async def judge(self, step: Step, run: Run, execute: Execute) -> _FailedRun | None:
        usual = step.test.run.requests
        before_fault = zip(usual, run.requests[: run.hit.number if run.hit else 0], strict=False)
        self._is_unsteady |= any(one.exact != other.exact for one, other in before_fault)
        if run.is_allowed:
            self._allowed_count += 1
        elif run.failure is not None and not run.injection.is_void:
            condition = condition_of(run) + RESENT * is_resent(run, step.test.run)
            likeness = (
                run.failure.verdict,
                run.failure.likeness,
                any(x.is_absent for x in run.injection.listeners),
            )
            return _FailedRun(group=str(likeness), condition=condition, run=replace(run, requests=()))
        elif run.hit is not None:
            self._passed.append(step.point)
        return None

    async def shows_again(self, reported: _FailedRun, step: Step, run: Run, execute: Execute) -> bool:
        return run.failure is not None and not run.is_allowed

    def _groups(self) -> list[list[_FailedRun]]:
        groups: dict[str, list[_FailedRun]] = {}
        for verdict in Verdict:
            for each in self.reported_runs:
                if each.run.failure is not None and each.run.failure.verdict is verdict:
                    groups.setdefault(each.group, []).append(each)
        return list(groups.values())

    @property
    def has_tried_nothing(self) -> bool:
        """Whether no fault was injected, unless the budget or a client's WAIT is the reason."""
        return (
            bool(self._choice.budget)
            and not self.tally.tried
            and WAITS_FOR_REPLICA.reason not in self.tally.not_reached
        )

    def summary(self) -> str:
        """One line with the numbers of points that were tried, have failed, and were not reached."""
        tried = f"{self.tally.tried} of {counted(self.point_count, 'point')}"
        parts = [f"{tried} tried in {counted(self._request_count, 'request')}"]
        if len(self.plan) < self.point_count:
            parts[0] += f" (a sample of {len(self.plan)} with seed {self._choice.seed})"
        parts.append(f"{len(self.reported_runs)} failed")
        if self._allowed_count:
            parts.append(f"{self._allowed_count} ended with an allowed error")
        parts += [
            f"{count} not reached, because {reason}" for reason, count in self.tally.not_reached.items()
        ]
        parts += [
            f"{count} of {kind} left out after {_MOST_ENDLESS} timeouts"
            for kind, count in self.tally.left_out.items()
            if not self.unrepeatable
        ]
        return "; ".join(parts)

    def notes(self, *, for_run: bool = False) -> list[str]:
        """Lines that name the kinds which could not apply, with the option of `run` or of Python for each."""
        return notes_on(self._choice.kinds, self.possible_kinds, for_run=for_run)

    def as_json(self) -> dict[str, Any]:
        """The results, for `json.dumps`."""
        failed = [each for equal in self._groups() for each in equal]
        return {
            "points": self.point_count,
            "tried": self.tally.tried,
            "failed": [str(each.run.injection.point) for each in failed],
            "failures": [_as_json(each.condition, each.run) for each in failed],
            "flaky": sorted(str(each.run.injection.point) for each in failed if each.is_flaky),
            "passed": list(map(str, self._passed)),
            "not_reached": self.tally.not_reached,
            "left_out": self.tally.left_out,
            "not_applicable": [kind for kind in self._choice.kinds if kind not in self.possible_kinds],
            "is_repeatable": not self.unrepeatable,
        }

    def report(self, replay: Callable[[Point], str], notes: Sequence[str] = ()) -> str:
        """Describe each distinct failure, then add the lines `notes` and the summary.

        `replay` returns the instruction with which the user repeats the run of a point.
        """
        if self.unrepeatable:
            return "\n".join([_UNREPEATABLE, *_described(self.unrepeatable[self._test], self._test.run)])
        if not self.point_count:
            kinds = ", ".join(self._choice.kinds)
            hints = notes if self._request_count else [NO_REQUESTS]
            return "\n".join([f"None of these faults applies to any request: {kinds}.", *hints])
        if self.has_tried_nothing and DIFFERING.reason in self.tally.not_reached:
            notes = [CACHED_RESULTS, *notes]
        blocks = ["\n".join(self._lines(equal, replay)) for equal in self._groups()]
        return "\n\n".join(filter(None, [*blocks, "\n".join(notes), self.summary()]))

    def _lines(self, equal: list[_FailedRun], replay: Callable[[Point], str]) -> Iterator[str]:
        """The lines for a group of equal failures: the first in full, the others in one line each."""
        first, *others = equal
        run = first.run
        assert run.failure is not None
        yield f"fails {first.condition}"
        if first.is_flaky:
            yield "  flaky: it passed when this run was repeated"
        yield from _described(run.failure, run)
        yield from (f"  {listener_text(each)}" for each in run.injection.listeners[:_MOST_EQUAL])
        if story := short_story(run.injection.events):
            yield "  timeline:"
            yield from (f"  {line}" for line in story)
        yield f"  replay: {replay(self._named(run))}"
        for other in others[:_MOST_EQUAL]:
            yield f"  and in the same way {other.condition} [{self._named(other.run)}]"
        if len(others) > _MOST_EQUAL:
            yield f"  and at {counted(len(others) - _MOST_EQUAL, 'more point')}"

    def _named(self, run: Run) -> Point:
        assert run.injection.point is not None
        return run.injection.point.with_exact_name() if self._is_unsteady else run.injection.point


def _as_json(condition: str, run: Run) -> dict[str, Any]:
    assert run.failure is not None
    return {
        "point": str(run.injection.point),
        "condition": condition,
        "verdict": run.failure.verdict.name.lower(),
        "text": quoted(run, run.failure.text),
        "waiters": [
            {"request": request_text(list(each.request)), "came_back": not each.is_absent}
            for each in run.injection.listeners
        ],
        "story": short_story(run.injection.events),
    }


def _described(failure: Failure, run: Run) -> Iterator[str]:
    yield f"  {failure.verdict.value}{f' at {failure.line}' if failure.line else ''}:"
    yield textwrap.indent(quoted(run, failure.text), "    ")
