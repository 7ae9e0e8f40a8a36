"""Orders the points of a whole suite, so that a small budget reaches every line of the application."""

from __future__ import annotations

import zlib
from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import cache
from typing import Final

from pyredis_cluster.finders.callers import Caller
from pyredis_cluster.finders.faults import Fault, Trait, When
from pyredis_cluster.finders.plan.sampling import in_turns, points_of, with_turns
from pyredis_cluster.finders.plan.steps import Step, Test
from pyredis_cluster.finders.record.runs import Run, Sent

_MOMENTS: Final = (When.WAITING, When.BEFORE, When.AFTER)
_MOST_QUICK: Final = 6
_MOST_SLOW: Final = 2
_MOST_ALIKE: Final = 3
"""One fault is tried so often at requests that are alike, in different tests if possible."""


def steps_of(test: Test, kinds: Collection[str]) -> Iterator[Step]:
    """Yield the steps at the application's requests. A transaction counts as one request, its EXEC."""
    requests = test.run.requests
    of_application = {sent.number for sent in application_requests(test.run)}
    located = {sent.shape for sent in requests if sent.caller.source}
    for point, sent in points_of(requests, kinds):
        step = Step(test, point, sent)
        is_queued = sent.ending is None and point.fault is not Fault.REORDERED
        is_own = step.subject.number not in of_application
        is_copy = (
            not step.subject.caller.source and step.subject.shape in located and sent.ending is When.AFTER
        )
        if not (is_queued or is_own or is_copy or step.subject.command.startswith("flush")):
            yield step


def application_requests(run: Run) -> list[Sent]:
    """The requests of a test and of the functions beside it prepare and check, unless it has no others."""
    deepest = max((_depth(sent.caller) for sent in run.requests if sent.caller.source), default=0)
    return [sent for sent in run.requests if _depth(sent.caller) >= deepest]


def _depth(caller: Caller) -> int:
    """0 for the test itself, 1 for a function beside it, and 2 for the application or an unknown caller."""
    return 0 if caller.is_own else 1 if caller.is_of_suite else 2


def plan_of(steps: Iterable[Step], seed: int) -> list[Step]:
    """Put the steps into rounds, and leave out further repetitions.

    The first round has each site and kind once. The second has their variants, such as
    another moment or another command of the same line. The rest repeats those. The choice among equal
    steps depends on a hash, so that a new test changes little of the plan.
    """

    @cache
    def cost_of(test: Test) -> tuple[int, int]:
        requests = test.run.requests
        return sum(sent.ending is When.WAITING for sent in requests), len(requests).bit_length()

    def preference(pair: tuple[int, Step]) -> tuple[int, ...]:
        turn, (test, point, sent, _) = pair
        chance = zlib.crc32(f"{seed} {test.name} {point.at}".encode(errors="replace"))
        return turn, _MOMENTS.index(point.when), not sent.has_written, *cost_of(test), chance

    in_tests = with_turns(steps, lambda step: (step.test, variant_of(step)))
    preferred = [step for _, step in sorted(_first_few(in_tests), key=preference)]
    alike = list(_first_few(with_turns(preferred, variant_of)))
    firsts = [step for turn, step in alike if turn == 1]
    at_sites = list(with_turns(firsts, lambda step: (step.site, step.point.fault.kind)))
    rounds: list[Sequence[Step]] = [
        [step for turn, step in at_sites if turn == 1],
        [step for turn, step in sorted(at_sites, key=lambda pair: pair[0]) if turn > 1],
        *([step for turn, step in alike if turn == count] for count in range(2, _MOST_ALIKE + 1)),
    ]
    return [step for each in rounds for step in each]


def in_shares(steps: Sequence[Step]) -> list[Step]:
    """Let the faults take turns, so that each gets its share of any budget. Races get every other step."""
    mixed = in_turns(
        sorted(steps, key=lambda step: list(Fault).index(step.point.fault)), lambda step: step.point.fault
    )
    runs = in_turns([step for step in mixed if step.needs_run], lambda step: bool(step.calls))
    return [step for step in steps if not step.needs_run] + runs


def for_command(plan: Sequence[Step]) -> tuple[list[Step], list[Step]]:
    """Split the plan for a command, whose calls are unknown, into the steps worth a run and the rest.

    Most steps can only give a warning, and a few of each fault are enough for that. Slow ones come last.
    """
    chosen, rest = [], []
    for turn, step in with_turns(plan, lambda step: (step.point.fault, _can_prove_bug(step))):
        is_slow = step.point.fault.has(Trait.SLOW)
        if turn <= (_MOST_SLOW if is_slow else _MOST_QUICK) or (_can_prove_bug(step) and not is_slow):
            chosen.append(step)
        else:
            rest.append(step)
    return sorted(chosen, key=lambda step: (step.point.fault.has(Trait.SLOW), not _can_prove_bug(step))), rest


def _can_prove_bug(step: Step) -> bool:
    fault = step.point.fault
    cuts_listener = step.sent.ending is When.WAITING and fault.has(Trait.CUTS) and not fault.has(Trait.SILENT)
    return cuts_listener or fault.has(Trait.REFUSES) or not step.needs_run


def _first_few(turns: Iterable[tuple[int, Step]]) -> Iterator[tuple[int, Step]]:
    return (pair for pair in turns if pair[0] <= _MOST_ALIKE)


def variant_of(step: Step) -> object:
    """What may send the code down another path: the topology, the call, and the request before in that."""
    test, point, sent, _ = step
    if point.fault.has(Trait.OF_CALL):  # Its request is from a control run.
        return test, point
    caller, topology = sent.caller, (Fault.FAILOVER in sent.faults, Fault.RESHARD_MOVED in sent.faults)
    if point.when is When.AFTER and caller.origin != step.subject.caller.origin:
        return caller.client, point.fault, topology  # Between two calls, only the client meets the fault.
    before = test.run.requests[max(sent.number - 2, 0)]
    previous = before.command if before is not sent and before.caller == caller else ""
    return step.site, caller.called, point.fault, point.when, sent.command, previous, topology
