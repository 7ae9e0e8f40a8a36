"""The strict policy, under which a test must pass with every fault, and its report."""

from __future__ import annotations

import math
import textwrap
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from pyredis_cluster.deployment.events.request_texts import counted
from pyredis_cluster.execution.faults.replies import NO_TRUE_BLACK_HOLE
from pyredis_cluster.finders.engine import DIFFERING, Engine, Execute, Suspect, Tally
from pyredis_cluster.finders.faults import (
    KINDS,
    OUTAGE_S,
    SILENT,
    SLOW,
    Fault,
    checked_kinds,
    need_lines,
    unmet_needs,
)
from pyredis_cluster.finders.plan.sampling import Point, Sent, points_of, sample
from pyredis_cluster.finders.plan.steps import Step, Test
from pyredis_cluster.finders.record.failures import WAITS_FOR_REPLICA, Failure, Run, Verdict
from pyredis_cluster.server.faults.packets import CAN_DROP

BUDGET: Final = 100
RESENT: Final = ": the client sent it again"
_LEAST_LIMIT_S: Final = 30.0
_MOST_EQUAL: Final = 5
_MOST_ENDLESS: Final = 3
"""A kind beyond `KINDS` is given up after so many runs without end, each of which takes the whole limit."""
CACHED_RESULTS: Final = (
    "No fault was tried. Does the test send its requests only the first time? "
    "A cache of results has that effect: `go test` needs -count=1, and Gradle --rerun."
)
NO_REQUESTS: Final = (
    "No fault was tried, because no test sent a request to a server of pyredis-cluster. Do the tests use a"
    " mock, or another Redis on a fixed port? For a fixed port, pass --redis-server-port to pytest, or"
    " --port to `run`."
)
_UNREPEATABLE: Final = (
    "It also fails when it is repeated without a fault, so the runs with faults prove nothing. Does it keep"
    " state outside of Redis and its fixtures?"
)


@dataclass(slots=True)
class Choice:
    """The user's options: try at most `budget` points with faults of these `kinds`, sampled with `seed`.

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
        self.kinds = checked_kinds(self.kinds)
        if not isinstance(self.budget, int) or self.budget < 0:
            raise ValueError(f"budget {self.budget!r}: must be a number of runs")
        if self.timeout_s is not None and not (
            isinstance(self.timeout_s, int | float) and self.timeout_s > 0
        ):
            raise ValueError(f"timeout_s {self.timeout_s!r}: must be a number above 0")
        if not (isinstance(self.outage_s, int | float) and 0 < self.outage_s < math.inf):
            raise ValueError(f"outage_s {self.outage_s!r}: must be a number of seconds above 0")

    def waiting_s(self, point: Point | None) -> float:
        """The seconds by which the fault of a point lengthens the limit."""
        return self.outage_s * (point is not None and point.fault in (Fault.OUTAGE, Fault.LATE_REPLY))

    @property
    def has_slow_kinds(self) -> bool:
        """Whether some of the kinds are tried only once for each line of the test."""
        return any(fault.kind in self.kinds for fault in SLOW)


@dataclass(kw_only=True)
class _Failed(Suspect):
    condition: str
    run: Run


class Campaign(Engine[_Failed]):
    """All runs of one test. Create it from the first run, which has no fault and took `duration_s`."""

    def __init__(self, choice: Choice, undisturbed: Run, duration_s: float) -> None:
        self._choice, self._test = choice, Test("", undisturbed, duration_s)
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
        limit_s = self._choice.timeout_s or _LEAST_LIMIT_S + 5 * test.duration_s
        return limit_s + self._choice.waiting_s(step.point if step else None)

    def hang_of(self, step: Step) -> str:
        return step.point.fault.kind

    async def reason_to_skip(self, step: Step, hangs: int, execute: Execute) -> str:
        kind = step.point.fault.kind
        return kind if kind not in KINDS and hangs >= _MOST_ENDLESS else ""

    async def judge(self, step: Step, run: Run, execute: Execute) -> _Failed | None:
        usual = step.test.run.requests
        before_fault = zip(usual, run.requests[: run.hit.number if run.hit else 0], strict=False)
        self._is_unsteady |= any(one.exact != other.exact for one, other in before_fault)
        if run.is_allowed:
            self._allowed_count += 1
        elif run.failure is not None and not run.is_void:
            condition, run.requests = condition_of(run) + RESENT * is_resent(run, usual), []
            return _Failed(group=f"{run.failure.verdict} {run.likeness}", condition=condition, run=run)
        elif run.hit is not None:
            self._passed.append(step.point)
        return None

    def shows_again(self, suspect: _Failed, step: Step, run: Run) -> bool:
        return run.failure is not None and not run.is_allowed

    def _groups(self) -> list[list[_Failed]]:
        groups: dict[str, list[_Failed]] = {}
        for verdict in Verdict:
            for each in self.suspects:
                if each.run.failure is not None and each.run.failure.verdict is verdict:
                    groups.setdefault(each.group, []).append(each)
        return list(groups.values())

    @property
    def has_tried_nothing(self) -> bool:
        """Whether no fault was injected, unless the budget or a client's WAIT is the reason."""
        return (
            bool(self._choice.budget)
            and not self.tally.tried
            and WAITS_FOR_REPLICA not in self.tally.not_reached
        )

    def summary(self) -> str:
        """One line with the numbers of points that were tried, have failed, and were not reached."""
        tried = f"{self.tally.tried} of {counted(self.point_count, 'point')}"
        parts = [f"{tried} tried in {counted(self._request_count, 'request')}"]
        if len(self.plan) < self.point_count:
            parts[0] += f" (a sample of {len(self.plan)} with seed {self._choice.seed})"
        parts.append(f"{len(self.suspects)} failed")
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
            "failed": [str(each.run.point) for each in failed],
            "failures": [_as_json(each.condition, each.run) for each in failed],
            "flaky": sorted(str(each.run.point) for each in failed if each.is_flaky),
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
        if self.has_tried_nothing and DIFFERING in self.tally.not_reached:
            notes = [CACHED_RESULTS, *notes]
        blocks = ["\n".join(self._lines(equal, replay)) for equal in self._groups()]
        return "\n\n".join(filter(None, [*blocks, "\n".join(notes), self.summary()]))

    def _lines(self, equal: list[_Failed], replay: Callable[[Point], str]) -> Iterator[str]:
        """The lines for a group of equal failures: the first in full, the others in one line each."""
        first, *others = equal
        run = first.run
        assert run.failure is not None
        yield f"fails {first.condition}"
        if first.is_flaky:
            yield "  flaky: it passed when this run was repeated"
        yield from _described(run.failure, run)
        yield from (f"  {waiter}" for waiter in run.waiters[:_MOST_EQUAL])
        if run.story:
            yield "  timeline:"
            yield from (f"  {line}" for line in run.story)
        yield f"  replay: {replay(self._named(run))}"
        for other in others[:_MOST_EQUAL]:
            yield f"  and in the same way {other.condition} [{self._named(other.run)}]"
        if len(others) > _MOST_EQUAL:
            yield f"  and at {counted(len(others) - _MOST_EQUAL, 'more point')}"

    def _named(self, run: Run) -> Point:
        assert run.point is not None
        return run.point.with_exact_name() if self._is_unsteady else run.point


def notes_on(chosen: Collection[str], possible: Collection[str], *, for_run: bool) -> list[str]:
    """Lines on the `chosen` kinds that were not `possible` at any request, or are weaker on this system."""
    is_weaker = not CAN_DROP and any(fault.kind in possible for fault in SILENT)
    return need_lines(unmet_needs(chosen, possible), for_run=for_run) + [NO_TRUE_BLACK_HOLE] * is_weaker


def _as_json(condition: str, run: Run) -> dict[str, Any]:
    assert run.failure is not None
    return {
        "point": str(run.point),
        "condition": condition,
        "verdict": run.failure.verdict.name.lower(),
        "text": run.quote(run.failure.text),
        "waiters": [{"request": each.request, "came_back": not each.missing} for each in run.waiters],
        "story": run.story,
    }


def is_resent(run: Run, undisturbed: Sequence[Sent]) -> bool:
    """Whether identical requests follow the one with the fault sooner or more often than without a fault."""

    def distances_in(requests: Sequence[Sent]) -> list[int]:
        assert run.point is not None
        sent = next(filter(run.point.is_at, requests), None)
        return (
            [at for at, each in enumerate(requests[sent.number :]) if each.digest == sent.digest]
            if sent
            else []
        )

    if run.hit is None or run.was_only_slow:  # A client that has got its reply makes a new request.
        return False
    now, usual = distances_in(run.requests), distances_in(undisturbed)
    return len(now) > len(usual) or now[:1] == [0] != usual[:1]


def condition_of(run: Run, *, with_line: bool = True) -> str:
    """The fault of a run in words, such as "when the reply to request 4, `INCR n` (shop.py:31), is lost"."""
    assert run.point is not None
    if run.hit is None:
        return f"although the fault {run.point} has not happened"
    line = run.hit.caller.line if with_line else ""
    request = f"request {run.hit.number}, `{run.hit.text}`{f' ({line})' if line else ''},"
    return "when " + run.point.fault.value.format(request, when=run.when.value).removesuffix(",")


def _described(failure: Failure, run: Run) -> Iterator[str]:
    yield f"  {failure.verdict.value}{f' at {failure.line}' if failure.line else ''}:"
    yield textwrap.indent(run.quote(failure.text), "    ")
