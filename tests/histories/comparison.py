"""Plays a history on three deployments in lockstep, and tells differences from noise."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass, field
from operator import methodcaller
from typing import NamedTuple

from tests.histories.deployment import Deployment
from tests.histories.view import CRASHED, DECISIVE, Fact, View, view_of
from tests.support.servers import our_program, real_program

_PATIENCE_S = 5.0
"""How long deployments may take to agree. An election is repeated after four node timeouts."""
_SETTLE_LIMIT_S = 12.0
_STARTS_TIMERS = re.compile(
    "kill|start|stop|continue|terminate|SHUTDOWN|FAILOVER|REPLICA|RESET|FORGET|MEET|NODE|KILL|PAUSE|MIGRATION"
)


class Difference(NamedTuple):
    """A fact on which the real deployments agree after a step, and ours does not."""

    step: int
    fact: Fact
    real: str | None
    ours: str | None


@dataclass
class Record:
    """The steps of one play, and the views of both real deployments and of ours after each."""

    steps: list[str] = field(default_factory=list)
    views: list[list[View]] = field(default_factory=list)
    logs: dict[str, str] = field(default_factory=dict)

    def differences(self) -> list[Difference]:
        """All differences. One that lasts for several steps counts only in the first."""
        found, before = [], set()
        for step, (real, second, ours) in enumerate(self.views):
            disputed = _disputed([real, second, ours])
            if not _have_diverged([real, second]):
                facts = sorted(disputed - before - _disputed([real, second]))
                found += [Difference(step, fact, real.get(fact), ours.get(fact)) for fact in facts]
            before = disputed
        return found

    def compared_steps(self) -> tuple[int, int]:
        """After how many steps the real deployments agreed on the decisive facts, and on all facts."""
        pairs = [views[:2] for views in self.views if not _have_diverged(views[:2])]
        return len(pairs), sum(not _disputed(pair) for pair in pairs)

    def early_end(self) -> str:
        """Why the last step could not be compared; empty if it could."""
        real = self.views[-1][:2]
        if any(CRASHED in view.values() for view in real):
            return "a real server has crashed"
        subjects = sorted({subject for _, subject in _disputed(real) if subject in DECISIVE})
        return f"the real deployments differ in {', '.join(subjects)}" if subjects else ""

    def refutes(self, difference: Difference) -> bool:
        """Whether this replay shows that ours can have the real result, or a real deployment ours."""
        if difference.step >= len(self.views):
            return False
        *real, ours = (view.get(difference.fact) for view in self.views[difference.step])
        return ours in (*real, difference.real) or difference.ours in real


def _disputed(views: Sequence[View]) -> set[Fact]:
    return {fact for view in views[1:] for fact, _ in view.items() ^ views[0].items()}


def _have_diverged(views: Sequence[View]) -> bool:
    """Whether a decisive fact differs, or a real server has crashed, which ours does not imitate."""
    return CRASHED in views[0].values() or any(subject in DECISIVE for _, subject in _disputed(views))


def _settle(deployments: Sequence[Deployment], quiet_s: float, known: set[Fact]) -> list[View]:
    """Wait until nothing has changed for `quiet_s`; longer, if facts differ that are not `known` to."""
    start = time.monotonic()
    views: list[View] = []
    while True:
        time.sleep(quiet_s if views else quiet_s / 3)
        before, views = views, [view_of(each) for each in deployments]
        waited_s = time.monotonic() - start
        agree = _disputed(views) <= known
        if waited_s > _SETTLE_LIMIT_S or (views == before and (agree or waited_s > _PATIENCE_S)):
            return views
        if before:
            quiet_s = max(quiet_s, min(2 * quiet_s, 1.0))


def play(topology: str, version: str, options: str, next_step: Callable[[View], str], length: int) -> Record:
    """Play `length` steps, or fewer if the deployments diverge. Raises ServerFailedError."""
    record = Record()
    programs = (real_program(version), real_program(version), our_program(version))
    with ExitStack() as stack:
        deployments = [stack.enter_context(Deployment(program, topology)) for program in programs]
        threads = stack.enter_context(ThreadPoolExecutor(len(deployments)))
        list(threads.map(methodcaller("start", options.split()), deployments))
        views = _settle(deployments, 1.5, set())
        for number in range(1, length + 1):
            step = next_step(views[0])
            list(threads.map(methodcaller("play", step, f"client{number}"), deployments))
            views = _settle(deployments, 1.5 if _STARTS_TIMERS.search(step) else 0.15, _disputed(views))
            record.steps.append(step)
            record.views.append(views)
            if _have_diverged(views):
                break
        for name, deployment in zip(("real", "second", "ours"), deployments, strict=True):
            record.logs |= {f"{name}{at}.log": each.log(10**6) for at, each in enumerate(deployment.servers)}
    return record


def repeatable(record: Record, replay: Callable[[list[str]], Record], times: int) -> list[Difference]:
    """The differences that none of several replays refutes."""
    differences = record.differences()
    for _ in range(times):
        if differences:
            again = replay(record.steps[: differences[-1].step + 1])
            differences = [each for each in differences if not again.refutes(each)]
    return differences
