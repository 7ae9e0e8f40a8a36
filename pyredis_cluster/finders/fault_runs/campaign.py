"""Plans the runs of one test, and writes the report. The caller executes the runs."""

from __future__ import annotations

import math
import textwrap
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from pyredis_cluster.deployment.events.request_texts import counted
from pyredis_cluster.execution.faults.replies import NO_TRUE_BLACK_HOLE
from pyredis_cluster.finders.fault_runs.kinds import (
    KINDS,
    OUTAGE_S,
    SILENT,
    SLOW,
    Fault,
    checked_kinds,
    need_lines,
    unmet_needs,
)
from pyredis_cluster.finders.fault_runs.outcomes import WAITS_FOR_REPLICA, Failure, Run, Verdict
from pyredis_cluster.finders.fault_runs.points import Point, Sent, points_of, sample
from pyredis_cluster.server.faults.packets import CAN_DROP

BUDGET: Final = 100
RESENT: Final = ": the client sent it again"
_LEAST_LIMIT_S: Final = 30.0
_MOST_EQUAL: Final = 5
_MOST_ENDLESS: Final = 3
"""A kind beyond `KINDS` is given up after so many runs without end, each of which takes the whole limit."""
_DIFFERING: Final = "the requests differ from run to run"
CACHED_RESULTS: Final = (
    "No fault was tried. Does the test send its requests only the first time? "
    "A cache of results has that effect: `go test` needs -count=1, and Gradle --rerun."
)
NO_REQUESTS: Final = (
    "No fault was tried, because no test sent a request to a server of pyredis-cluster. "
    "Do the tests use a mock, or another Redis on a fixed port? --redis-server-port puts ours there, and so"
    " does --port of `run`."
)
_UNREPEATABLE: Final = (
    "It also fails when it is repeated without a fault, so the runs with faults say nothing. "
    "Does it keep state outside of Redis and its fixtures?"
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
            raise ValueError(f"budget {self.budget!r}: it is a number of runs")
        if self.timeout_s is not None and not (
            isinstance(self.timeout_s, int | float) and self.timeout_s > 0
        ):
            raise ValueError(f"timeout_s {self.timeout_s!r}: it is a number above 0")
        if not (isinstance(self.outage_s, int | float) and 0 < self.outage_s < math.inf):
            raise ValueError(f"outage_s {self.outage_s!r}: it is a number of seconds above 0")

    def waiting_s(self, point: Point | None) -> float:
        """The seconds by which the fault of a point lengthens the limit."""
        return self.outage_s * (point is not None and point.fault in (Fault.OUTAGE, Fault.LATE_REPLY))

    @property
    def has_slow_kinds(self) -> bool:
        """Whether some of the kinds are tried only once for each line of the test."""
        return any(fault.kind in self.kinds for fault in SLOW)


class Campaign:
    """The plan and the results of all runs of one test.

    Create it from the first run, which has no fault and took `duration_s`. Then run the test for each point
    of `next_runs`, pass each result to `add`, and call `report`.
    """

    def __init__(self, choice: Choice, undisturbed: Run, duration_s: float) -> None:
        self._choice = choice
        self._request_count = len(undisturbed.requests)
        self._requests = undisturbed.requests
        points = list(points_of(undisturbed.requests, choice.kinds))
        self.point_count = len(points)
        self.possible_kinds = sorted({point.fault.kind for point, _ in points})
        self.plan = sample(points, choice.budget, choice.seed)
        self.limit_s = choice.timeout_s or _LEAST_LIMIT_S + 5 * duration_s
        self._failures: dict[Verdict, dict[object, list[tuple[str, Run]]]] = {each: {} for each in Verdict}
        self.failed_count = 0
        """The number of runs with a failure that is not allowed."""
        self._obstacles: Counter[str] = Counter()
        self._endless: Counter[str] = Counter()
        self._left_out: Counter[str] = Counter()
        self._passed: list[Point] = []
        self._allowed_count = 0
        self._repetition: Failure | None = None
        self._missed: list[Point] = []
        self._confirming = False
        self._flaky: set[Point] = set()
        self._is_unsteady = False
        """Whether the order of the requests has differed between runs."""
        self._run_count = 0

    def limit_for(self, point: Point | None) -> float:
        """The seconds after which the run of a point is aborted."""
        return self.limit_s + self._choice.waiting_s(point)

    def next_points(self) -> Iterator[Point]:
        """Yield the points of `plan`, except those of kinds that were given up."""
        for point in self.plan:
            kind = point.fault.kind
            if kind in KINDS or self._endless[kind] < _MOST_ENDLESS:
                yield point
            else:
                self._left_out[kind] += 1

    def later_runs(self) -> Iterator[Point | None]:
        """Yield the runs after those of `next_points`. Each must be added before the next is taken.

        First come points whose exact request was missing, as with random keys. If a run has failed, one of
        each group of failures is repeated, and the last item is None: a control run without a fault. If
        that fails, too, the test cannot be repeated, and the other failures prove nothing.
        """
        while self._missed:
            yield self._missed.pop(0)._replace(exact=None)
        self._confirming = True
        if self.failed_count:
            yield from (equal[0][1].point for equal in self._groups())
            yield None

    def next_runs(self) -> Iterator[Point | None]:
        """Yield the items of `next_points` and `later_runs`."""
        yield from self.next_points()
        yield from self.later_runs()

    def add(self, run: Run) -> None:
        """Record the result of a run. Equal failures are grouped for the report."""
        before_fault = zip(self._requests, run.requests[: run.hit.number if run.hit else 0], strict=False)
        self._is_unsteady |= any(one.exact != other.exact for one, other in before_fault)
        if run.point is None:
            self._repetition = run.failure
        elif self._confirming:
            self._flaky.update([run.point] if run.failure is None or run.is_allowed else [])
        elif run.point.exact and run.hit is None and not (run.obstacle or run.failure):
            self._missed.append(run.point)
        else:
            self._count(run, run.point)
        run.requests = []

    def _count(self, run: Run, point: Point) -> None:
        self._run_count += 1
        if run.hit is None:
            self._obstacles[obstacle_of(run)] += 1
        if run.is_allowed:
            self._allowed_count += 1
        elif run.failure is not None and not run.is_void:
            self.failed_count += 1
            self._endless[point.fault.kind] += run.failure.is_endless
            equal = self._failures[run.failure.verdict].setdefault(run.likeness, [])
            equal.append((condition_of(run) + RESENT * is_resent(run, self._requests), run))
        elif run.hit is not None:
            self._passed.append(point)

    def _groups(self) -> list[list[tuple[str, Run]]]:
        return [equal for verdict in Verdict for equal in self._failures[verdict].values()]

    @property
    def tried_count(self) -> int:
        """The number of runs in which the planned fault was really injected."""
        return self._run_count - self._obstacles.total()

    @property
    def has_tried_nothing(self) -> bool:
        """Whether no fault was injected, unless the budget or a client's WAIT is the reason."""
        return bool(self._choice.budget) and not self.tried_count and WAITS_FOR_REPLICA not in self._obstacles

    def summary(self) -> str:
        """One line with the numbers of points that were tried, have failed, and were not reached."""
        tried = f"{self.tried_count} of {counted(self.point_count, 'point')}"
        parts = [f"{tried} tried in {counted(self._request_count, 'request')}"]
        if len(self.plan) < self.point_count:
            parts[0] += f" (a sample of {len(self.plan)} with seed {self._choice.seed})"
        parts.append(f"{self.failed_count} failed")
        if self._allowed_count:
            parts.append(f"{self._allowed_count} ended with an allowed error")
        parts += [f"{count} not reached, because {reason}" for reason, count in self._obstacles.items()]
        parts += [
            f"{count} of {kind} left out after {_MOST_ENDLESS} runs without end"
            for kind, count in self._left_out.items()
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
            "tried": self.tried_count,
            "failed": [str(run.point) for _, run in failed],
            "failures": [_as_json(condition, run) for condition, run in failed],
            "flaky": sorted(map(str, self._flaky)),
            "passed": list(map(str, self._passed)),
            "not_reached": self._obstacles,
            "left_out": self._left_out,
            "not_applicable": [kind for kind in self._choice.kinds if kind not in self.possible_kinds],
            "is_repeatable": self._repetition is None,
        }

    def report(self, replay: Callable[[Point], str], notes: Sequence[str] = ()) -> str:
        """Describe each distinct failure, then add the lines `notes` and the summary.

        `replay` returns the instruction with which the user repeats the run of a point.
        """
        if self._repetition is not None:
            return "\n".join([_UNREPEATABLE, *_described(self._repetition)])
        if not self.point_count:
            kinds = ", ".join(self._choice.kinds)
            hints = notes if self._request_count else [NO_REQUESTS]
            return "\n".join([f"There is no request at which any of these can happen: {kinds}.", *hints])
        if self.has_tried_nothing and _DIFFERING in self._obstacles:
            notes = [CACHED_RESULTS, *notes]
        blocks = ["\n".join(self._lines(equal, replay)) for equal in self._groups()]
        return "\n\n".join(filter(None, [*blocks, "\n".join(notes), self.summary()]))

    def _lines(self, equal: list[tuple[str, Run]], replay: Callable[[Point], str]) -> Iterator[str]:
        """The lines for a group of equal failures: the first in full, the others in one line each."""
        (condition, run), *others = equal
        assert run.failure is not None
        yield f"fails {condition}"
        if run.point in self._flaky:
            yield "  flaky: it passed when this run was repeated"
        yield from _described(run.failure)
        yield from (f"  {waiter}" for waiter in run.waiters[:_MOST_EQUAL])
        if run.story:
            yield "  story:"
            yield from (f"  {line}" for line in run.story)
        yield f"  replay: {replay(self._named(run))}"
        for text, other in others[:_MOST_EQUAL]:
            yield f"  and in the same way {text} [{self._named(other)}]"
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
        "text": run.failure.text,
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


def obstacle_of(run: Run) -> str:
    """Why the fault of a run was not injected."""
    return run.obstacle or _DIFFERING


def condition_of(run: Run, *, with_line: bool = True) -> str:
    """The fault of a run in words, such as "when the reply to request 4, `INCR n` (shop.py:31), is lost"."""
    assert run.point is not None
    if run.hit is None:
        return f"although the fault {run.point} has not happened"
    line = run.hit.caller.line if with_line else ""
    request = f"request {run.hit.number}, `{run.hit.text}`{f' ({line})' if line else ''},"
    return "when " + run.point.fault.value.format(request, when=run.when.value).removesuffix(",")


def _described(failure: Failure) -> Iterator[str]:
    yield f"  {failure.verdict.value}{f' at {failure.line}' if failure.line else ''}:"
    yield textwrap.indent(failure.text, "    ")
