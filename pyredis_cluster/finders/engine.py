"""Works through a plan of faulted runs. The strict mode and the bug search are two policies for this."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Final, Generic, NamedTuple, TypeVar

from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.plan.sampling import Point
from pyredis_cluster.finders.plan.steps import Step, Test
from pyredis_cluster.finders.record.failures import Failure, Run

DIFFERING: Final = "the requests differ from run to run"
UNREPEATABLE: Final = "the test fails when it is repeated without a fault"


class Trial(NamedTuple):
    """A run to be made: with the fault at `point`, or as a control without one, for at most `limit_s`.

    A run that `is_follow_up` rules out a harmless cause of a failure. With a fault, scans repeat no element
    and listeners get time to reconnect. Without one, the test is called twice with the same fixtures.
    """

    test: Test
    point: Point | None
    limit_s: float
    is_follow_up: bool = False
    normal: Run | None = None
    """The traced run in which the calls of a `concurrent_call` are found."""


Execute = Callable[[Trial], Awaitable[Run]]


@dataclass(kw_only=True)
class Suspect:
    """A run that a policy reports. The engine confirms one of each `group` that `needs_proof`."""

    group: str
    needs_proof: bool = True
    is_confirmed: bool = False
    is_flaky: bool = False
    is_void: bool = False
    """Whether the test has failed without a fault, too."""


_S = TypeVar("_S", bound=Suspect)


@dataclass
class Tally:
    """How many points were tried, and why the others were not."""

    tried: int = 0
    not_reached: Counter[str] = field(default_factory=Counter)
    left_out: Counter[str] = field(default_factory=Counter)


class Engine(ABC, Generic[_S]):
    """Tries at most `budget` steps of `plan`, and confirms failures. A subclass is the policy."""

    def __init__(self, plan: list[Step], budget: int, tally: Tally) -> None:
        self.plan, self.tally = plan, tally
        self.suspects: list[_S] = []
        self.unrepeatable: dict[Test, Failure] = {}
        """The tests whose control run has failed."""
        self._waiting, self._budget = iter(plan), budget
        self._confirmed: set[object] = set()
        self._hangs: Counter[object] = Counter()

    @abstractmethod
    def limit_s(self, test: Test, step: Step | None) -> float:
        """The time limit for the run of a step, or for a control."""

    @abstractmethod
    def hang_of(self, step: Step) -> object:
        """A value that the steps share which would hang alike."""

    @abstractmethod
    async def reason_to_skip(self, step: Step, hangs: int, execute: Execute) -> str:
        """Why a step is left out, after so many `hangs` like its own; empty if it is to be tried."""

    @abstractmethod
    async def judge(self, step: Step, run: Run, execute: Execute) -> _S | None:
        """Count the first run of a step. Returns what is to be reported of it."""

    @abstractmethod
    def shows_again(self, suspect: _S, step: Step, run: Run) -> bool:
        """Whether the second run of a step confirms the first."""

    def claim_of(self, suspect: _S) -> object:
        """A value that the suspects share which need only one confirmation."""
        return suspect.group

    async def work(self, execute: Execute, advance: Callable[[], object] = lambda: None) -> None:
        """Try steps until none is left, and call `advance` after each. Several calls may run at once."""
        for step in self._waiting:
            if reason := await self._reason_against(step, execute):
                self.tally.left_out[reason] += 1
            else:
                self._budget -= step.point.fault is not Fault.APP_CRASH  # That needs no run.
                await self._try(step, execute)
            advance()

    async def _reason_against(self, step: Step, execute: Execute) -> str:
        reason = ""
        if self._budget > 0 and step.test not in self.unrepeatable:
            reason = await self.reason_to_skip(step, self._hangs[self.hang_of(step)], execute)
        if step.test in self.unrepeatable:
            return f"because {UNREPEATABLE}"
        return reason or "beyond the budget" * (self._budget <= 0)

    async def _try(self, step: Step, execute: Execute) -> None:
        run = await self.run(step, execute)
        if run.hit is None and step.point.exact and not (run.obstacle or run.failure):  # as with random keys
            step = step._replace(point=step.point._replace(exact=None))
            run = await self.run(step, execute)
        self._hangs[self.hang_of(step)] += bool(run.failure and run.failure.is_endless)
        if run.hit is None:
            self.tally.not_reached[run.obstacle or DIFFERING] += 1
        else:
            self.tally.tried += 1
        if suspect := await self.judge(step, run, execute):
            self.suspects.append(suspect)
            if suspect.needs_proof and self.claim_of(suspect) not in self._confirmed:
                await self._confirm(suspect, step, execute)

    async def _confirm(self, suspect: _S, step: Step, execute: Execute) -> None:
        if (await self.control(step.test, execute)).failure is not None:
            suspect.is_void = True
        elif self.shows_again(suspect, step, await self.run(step, execute)):
            suspect.is_confirmed = True
            self._confirmed.add(self.claim_of(suspect))
        else:
            suspect.is_flaky = True

    async def run(self, step: Step, execute: Execute) -> Run:
        """Run the test of a step with its fault."""
        return await execute(Trial(step.test, step.point, self.limit_s(step.test, step)))

    async def control(self, test: Test, execute: Execute) -> Run:
        """Run a test without a fault. If it fails, it gets no more faults."""
        run = await execute(Trial(test, None, self.limit_s(test, None)))
        if run.failure is not None:
            self.unrepeatable[test] = run.failure
        return run
