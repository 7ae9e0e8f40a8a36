"""Orders the points of a whole suite, so that a small budget reaches every line of the application."""

from __future__ import annotations

import zlib
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cache
from typing import Final

from pyredis_cluster.finders.callers import Caller
from pyredis_cluster.finders.command_sets import FLUSHES
from pyredis_cluster.finders.faults import Fault, Trait, When
from pyredis_cluster.finders.plan.sampling import enumerate_in_groups, interleave_groups, list_points
from pyredis_cluster.finders.plan.steps import Step, Test
from pyredis_cluster.finders.record.runs import Run, SentRequest

_MOMENTS: Final = (When.WAITING, When.BEFORE, When.AFTER)
_MAX_QUICK: Final = 6
_MAX_SLOW: Final = 2
_MAX_ALIKE: Final = 3
"""One fault is tried so often at requests that are alike, in different tests if possible."""


def list_steps(test: Test, kinds: Collection[str]) -> Iterator[Step]:
    """Yield a step for each fault that can be tried at a request that the application sends in this test.

    A transaction counts as one request, its EXEC. Flushes get no faults.
    """
    requests = test.run.requests
    of_application = {sent.number for sent in application_requests(test.run)}
    located_shapes = {sent.shape for sent in requests if sent.caller.source}
    for point, sent in list_points(requests, kinds):
        step = Step(test, point, sent)
        subject = step.subject
        is_queued = sent.ending is None
        if is_queued and point.fault is not Fault.REORDERED:  # That fault concerns a single command's reply.
            continue
        if subject.number not in of_application or subject.command in FLUSHES:
            continue
        # Of equal requests, those with a known call site give the better finding.
        has_located_counterpart = not subject.caller.source and subject.shape in located_shapes
        if has_located_counterpart and sent.ending is When.AFTER:
            continue
        yield step


def application_requests(run: Run) -> list[SentRequest]:
    """Return the requests of a run that the application has sent.

    If there are none, return those of the test's helper functions or, failing that, those of the test itself.
    """
    deepest = max(
        (_distance_from_test(sent.caller) for sent in run.requests if sent.caller.source), default=0
    )
    return [sent for sent in run.requests if _distance_from_test(sent.caller) >= deepest]


def _distance_from_test(caller: Caller) -> int:
    """Return 0 for the test itself, 1 for its helpers, and 2 for the application or an unknown caller."""
    if caller.is_sent_by_test:
        return 0
    if caller.is_in_test_file:
        return 1
    return 2


def build_plan(steps: Iterable[Step], seed: int) -> list[Step]:
    """Order the steps so that even a small budget tries each kind of fault at each call site.

    One step for each call site and kind comes first. Variants follow, such as another timing or another
    command of the same line, and then a few repetitions of those. Further repetitions are dropped. Ties are
    broken by a hash, so that a new test changes little of the plan.
    """
    variants, *repetitions = _split_into_rounds(_sort_by_preference(steps, seed), variant_key)
    rounds = _split_into_rounds(variants, lambda step: (step.site, step.point.fault.kind))
    rounds += repetitions[: _MAX_ALIKE - 1]
    return [step for steps_in_round in rounds for step in steps_in_round]


def _split_into_rounds(steps: Iterable[Step], group_of: Callable[[Step], object]) -> list[list[Step]]:
    """Split steps into at least one round: the first step of each group, then the second, and so on."""
    rounds: list[list[Step]] = [[]]
    for position, step in enumerate_in_groups(steps, group_of):
        if position > len(rounds):
            rounds.append([])
        rounds[position - 1].append(step)
    return rounds


def _sort_by_preference(steps: Iterable[Step], seed: int) -> list[Step]:
    """Sort steps so that the most promising and cheapest come first.

    If a test has several equivalent steps, as in a loop, the second and third go to the end, and the rest are
    dropped.
    """
    cost_of = cache(_estimate_cost)

    def preference(step: Step) -> tuple[int, bool, tuple[int, int], int]:
        """Return a sort key: the order of `_MOMENTS`, then writes before reads, and then cheap tests."""
        tie_breaker = zlib.crc32(f"{seed} {step.test.name} {step.point.at}".encode(errors="replace"))
        return _MOMENTS.index(step.point.when), not step.sent.has_written, cost_of(step.test), tie_breaker

    rounds = _split_into_rounds(steps, lambda step: (step.test, variant_key(step)))
    preferred = []
    for steps_in_round in rounds[:_MAX_ALIKE]:
        preferred += sorted(steps_in_round, key=preference)
    return preferred


def _estimate_cost(test: Test) -> tuple[int, int]:
    """Estimate a test's duration by its number of waits, and the magnitude of its number of requests."""
    requests = test.run.requests
    waits = [sent for sent in requests if sent.ending is When.WAITING]
    return len(waits), len(requests).bit_length()


def interleave_faults(steps: Sequence[Step]) -> list[Step]:
    """Reorder the steps so that the kinds of faults take turns, and each gets a part of any budget.

    Steps that need no run come first. After those, every second step is a search for a race.
    """
    by_fault = sorted(steps, key=lambda step: list(Fault).index(step.point.fault))
    mixed = interleave_groups(by_fault, lambda step: step.point.fault)
    with_run = [step for step in mixed if step.needs_run]
    alternating_with_races = interleave_groups(with_run, lambda step: bool(step.calls))
    without_run = [step for step in steps if not step.needs_run]  # These cost nothing, so they come first.
    return without_run + alternating_with_races


def split_command_plan(plan: Sequence[Step]) -> tuple[list[Step], list[Step]]:
    """Split the plan of `pyredis-cluster run` into the steps that are worth running, and the rest.

    The calls of an external command cannot be traced, so most steps can only give a warning. A few for each
    fault are enough for that. Slow faults come last.
    """
    chosen = []
    rest = []
    for position, step in enumerate_in_groups(plan, lambda step: (step.point.fault, _can_prove_bug(step))):
        if _is_worth_run(step, position):
            chosen.append(step)
        else:
            rest.append(step)
    chosen.sort(key=lambda step: (step.point.fault.has(Trait.SLOW), not _can_prove_bug(step)))
    return chosen, rest


def _is_worth_run(step: Step, position: int) -> bool:
    """Return whether a step is worth a run of the user's command.

    It is if it is among the first few for its fault, or if it is quick and could prove a bug. `position`
    counts similar steps from 1.
    """
    if step.point.fault.has(Trait.SLOW):
        return position <= _MAX_SLOW
    return position <= _MAX_QUICK or _can_prove_bug(step)


def _can_prove_bug(step: Step) -> bool:
    """Return whether a step can lead to an error, and not only to a warning, when the calls are unknown."""
    fault = step.point.fault
    if not step.needs_run or fault.has(Trait.REFUSES):
        return True
    is_listener = step.sent.ending is When.WAITING
    closes_connection = fault.has(Trait.CUTS) and not fault.has(Trait.SILENT)
    return is_listener and closes_connection


def variant_key(step: Step) -> object:
    """Return a key that is equal for steps which probably send the application down the same path."""
    point = step.point
    if point.fault.has(Trait.OF_CALL):  # Its request is from a control run.
        return step.test, point
    sent = step.sent
    caller = sent.caller
    topology = (Fault.FAILOVER in sent.faults, Fault.RESHARD_MOVED in sent.faults)
    if point.when is When.AFTER and caller.origin != step.subject.caller.origin:
        return caller.client, point.fault, topology  # Between two calls, only the client meets the fault.
    return step.site, caller.called, point.fault, point.when, sent.command, _previous_command(step), topology


def _previous_command(step: Step) -> str:
    """Return the command just before a step's request, if the same caller has sent it; otherwise empty."""
    if step.sent.number == 1:
        return ""
    previous = step.test.run.requests[step.sent.number - 2]  # The numbers begin at 1.
    return previous.command if previous.caller == step.sent.caller else ""
