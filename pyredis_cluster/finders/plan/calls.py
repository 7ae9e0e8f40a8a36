"""Chooses the tests to trace, and finds the injection points of `app_crash` and `no_fault` in them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import Final

from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.plan.order import application_requests
from pyredis_cluster.finders.plan.race_sites import name_call, race_functions, race_sites
from pyredis_cluster.finders.plan.steps import Step, Test
from pyredis_cluster.finders.points import Point
from pyredis_cluster.finders.record.runs import Run, SentRequest

_MAX_TESTS_PER_PATH: Final = 3
"""This many tests are traced for each path through the application."""


def select_tests_to_trace(tests: Iterable[Test]) -> list[Test]:
    """Return the tests that are worth repeating under the tracer, to look for races, crashes and lost TTLs.

    Such a test writes data. It also has a line that sends several requests, or that overwrites a key which
    has a TTL. Only the few shortest tests are chosen for each path through the application. The first
    test of each path comes before the second of any.
    """
    positions: dict[Test, int] = {}
    test_counts: Counter[object] = Counter()
    for test in sorted(tests, key=lambda test: len(test.run.requests)):
        requests = application_requests(test.run)
        if not any(sent.has_written for sent in requests):
            continue
        calls = _guess_calls(requests)
        if not any(len(call) > 1 or _may_remove_ttl(call[0]) for call in calls):
            continue
        paths = {(test.allows_pairs, code_path_key(call), any(map(_may_remove_ttl, call))) for call in calls}
        test_counts.update(paths)
        position = min(test_counts[path] for path in paths)
        if position <= _MAX_TESTS_PER_PATH:
            positions[test] = position
    return sorted(positions, key=lambda test: positions[test])


def _guess_calls(requests: Iterable[SentRequest]) -> list[list[SentRequest]]:
    """Group the requests of a run that was not traced. Those from one line of the test stand for a call."""
    return [list(group) for _, group in groupby(requests, lambda sent: sent.caller.origin)]


def guess_race_functions(test: Test) -> set[str]:
    """Return the functions that would be checked for races in a test, without tracing it."""
    functions: set[str] = set()
    for call in _guess_calls(application_requests(test.run)):
        functions.update(race_functions(call) or [name_call(call)])
    return functions


def code_path_key(requests: Sequence[SentRequest]) -> object:
    """Return a key that is equal for calls that send the same commands from the same lines.

    If those lines are in shared wrappers, the `race_sites` tell the calls apart.
    """
    commands = frozenset(
        (sent.caller.called, sent.caller.source, sent.command, sent.has_written) for sent in requests
    )
    return commands, race_sites(requests)


def overwrite_steps(runs: Sequence[tuple[Test, Run]]) -> Iterator[Step]:
    """Yield a `no_fault` step for each line of the application that overwrites a key with a TTL.

    The rule `removed_ttl` then checks whether that TTL is lost.
    """
    seen = set()
    for test, run in runs:
        for sent in filter(_may_remove_ttl, application_requests(run)):
            keeps_ttl = all(state is not None and state.has_ttl for state in sent.after.values())
            situation = _situation_key(sent), keeps_ttl
            if situation not in seen:
                seen.add(situation)
                yield Step(test, Point(Fault.NO_FAULT, sent.position), sent)


def _may_remove_ttl(sent: SentRequest) -> bool:
    """Return whether the application overwrites a key that has a TTL."""
    # The first run of a test records no key states, but only a key with a TTL can get the fault `expiry`.
    has_ttl = Fault.EXPIRY in sent.faults
    return has_ttl and sent.overwrites and not sent.caller.is_sent_by_test


def crash_steps(runs: Sequence[tuple[Test, Run]]) -> Iterator[Step]:
    """Yield a step in which the application dies between two successive writes, for each such pair.

    Writes in one pipeline are left out, and so are repetitions of the same situation.
    """
    seen = set()
    for test, run in runs:
        for previous, write in _successive_writes(run):
            situation = _situation_key(previous), _situation_key(write)
            if situation not in seen and not _are_sent_together(run, previous, write):
                seen.add(situation)
                yield Step(test, Point(Fault.APP_CRASH, write.position), write)


def _successive_writes(run: Run) -> Iterator[tuple[SentRequest, SentRequest]]:
    """Yield each pair of successive writes of one call or, if the call is unknown, of one connection."""
    last_writes: dict[object, SentRequest] = {}
    for sent in application_requests(run):
        if not sent.has_written:
            continue
        sender = run.call_of(sent) or sent.connection
        if sender in last_writes:
            yield last_writes[sender], sent
        last_writes[sender] = sent


def _are_sent_together(run: Run, first: SentRequest, second: SentRequest) -> bool:
    """Return whether two requests are in one pipeline."""
    if run.calls:
        return run.operation_of(first) is run.operation_of(second)
    return all(sent.is_pipelined for sent in run.requests[first.number : second.number])


def _situation_key(sent: SentRequest) -> object:
    """Return a key that is equal for requests from the same code whose keys are alike in type and TTL."""
    states = frozenset((state.type, state.has_ttl) if state else None for state in sent.before.values())
    return sent.caller.called, sent.caller.source or sent.shape, states
