"""Finds the pairs of calls that may have a race. Each is an injection point of `concurrent_call`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.plan.calls import code_path_key
from pyredis_cluster.finders.plan.order import application_requests
from pyredis_cluster.finders.plan.sampling import enumerate_in_groups, interleave_groups
from pyredis_cluster.finders.plan.steps import Step, Test
from pyredis_cluster.finders.points import Obstacle, Point
from pyredis_cluster.finders.project import Role
from pyredis_cluster.finders.record.gates import CLIENTS
from pyredis_cluster.finders.record.runs import Call, Run, filter_reads, keys_of, keys_written_by

_MAX_SIMILAR: Final = 3
_MAX_SIMILAR_WITH_ITSELF: Final = 6
_CHECK_BY_HAND: Final = "Use try_interleavings instead."
_EXEMPT_BY_MARKER: Final = Obstacle("the tests have the marker redis_no_concurrent_calls", _CHECK_BY_HAND)
_GENERATOR: Final = Obstacle("generators and context managers cannot be repeated", _CHECK_BY_HAND)
_RUNS_CONCURRENTLY: Final = Obstacle(
    "the calls run in the background, or overlap with others", "Add a test that calls each function directly."
)
_NOT_TRACED: Final = Obstacle(
    "the calls cannot be traced", "Make the calls in the test's process, with redis-py or valkey-py."
)


def race_steps(runs: Sequence[tuple[Test, Run]]) -> list[Step]:
    """Return a step for each pair of calls that might race, keeping only a few for the same functions.

    They are ordered so that each pair of functions is tried once before any is tried again.
    """
    steps = [
        pair_step(test, call, earlier)
        for test, run in runs
        for call, earlier in _find_conflicting_pairs(test, run)
    ]
    # Keep a few steps for each pair of code paths, and then a few for each pair of functions.
    steps = [
        step for position, step in enumerate_in_groups(steps, _code_paths_key) if position <= _MAX_SIMILAR
    ]
    steps = interleave_groups(steps, _code_paths_key)
    steps = [
        step
        for position, step in enumerate_in_groups(steps, _functions_key)
        if position <= _max_similar_steps(step)
    ]
    steps.sort(key=_is_paired_with_itself, reverse=True)
    return interleave_groups(steps, _functions_key)


def _is_paired_with_itself(step: Step) -> bool:
    """Return whether a step overlaps a call with a copy of itself, and not with an earlier call."""
    return step.point.since is None


def _max_similar_steps(step: Step) -> int:
    """Return the number of steps that are tried for the same pair of functions."""
    return _MAX_SIMILAR_WITH_ITSELF if _is_paired_with_itself(step) else _MAX_SIMILAR


def _functions_key(step: Step) -> object:
    """Return a key that is equal for pairs whose requests come from the same functions."""
    functions_of_calls = set()
    for call in step.calls:
        functions_of_calls.add(
            frozenset((sent.caller.called, sent.caller.function) for sent in call.requests)
        )
    return _is_paired_with_itself(step), frozenset(functions_of_calls), frozenset(step.functions)


def _code_paths_key(step: Step) -> object:
    """Return a key that is equal for pairs that take the same paths through the same functions."""
    return _functions_key(step), tuple(code_path_key(call.requests) for call in step.calls)


def pair_step(test: Test, call: Call, earlier: Call) -> Step:
    """Return the step that runs `call` concurrently with `earlier`, which may be the same call."""
    first = call.requests[0]
    since = None if earlier is call else earlier.requests[0].position
    return Step(test, Point(Fault.CONCURRENT_CALL, first.position, since), first, (call, earlier))


def find_unpairable_calls(test: Test, run: Run) -> Iterator[tuple[Step, Obstacle]]:
    """Yield the calls that could race with a copy of themselves, but that the search cannot repeat.

    Each comes as a step with the reason, so that the report can list it as not checked.
    """
    obstacles = {call: _find_pairing_obstacle(call, test, run) for call in _distinct_calls(run)}
    untraced_requests = tuple(
        sent for sent in application_requests(run) if sent.keys and not run.call_of(sent)
    )
    obstacles[Call(untraced_requests)] = _NOT_TRACED
    for call, obstacle in obstacles.items():
        usage = _KeyUsage(call)
        if obstacle is not None and usage.may_be_disturbed_by(usage):
            yield pair_step(test, call, call), obstacle


def _find_conflicting_pairs(test: Test, run: Run) -> Iterator[tuple[Call, Call]]:
    """Yield the pairs (later call, earlier call) in which one call writes keys that the other reads.

    A call is also paired with itself.
    """
    usages = [_KeyUsage(call) for call in _distinct_calls(run) if not _find_pairing_obstacle(call, test, run)]
    for count, later in enumerate(usages, 1):
        for earlier in reversed(usages[:count]):
            if later.call.is_async != earlier.call.is_async:
                continue
            if (
                later.may_be_disturbed_by(earlier)
                or earlier.may_be_disturbed_by(later)
                or later.may_have_skipped_write_after(earlier)
            ):
                yield later.call, earlier.call


def _distinct_calls(run: Run) -> list[Call]:
    """Return the application's calls in order, keeping only a few of those that run the same code."""
    by_path: dict[object, list[Call]] = {}
    for call in dict.fromkeys(map(run.call_of, application_requests(run))):
        if call is not None and call.role is not Role.CLIENT:
            by_path.setdefault(code_path_key(call.requests), []).append(call)
    chosen = [call for calls in by_path.values() for call in _representatives(calls)]
    return sorted(chosen, key=lambda call: call.requests[0].number)


def _representatives(calls: list[Call]) -> set[Call]:
    """Choose a few of many similar calls: the first and the last for each of a few sets of keys.

    The last one matters because it may be close to a limit, such as the last item in stock.
    """
    by_keys: dict[frozenset[bytes], list[Call]] = {}
    for call in calls:
        by_keys.setdefault(frozenset(call.after), []).append(call)
    groups = list(by_keys.values())
    chosen: set[Call] = set()
    for group in (*groups[:_MAX_SIMILAR], groups[-1]):
        chosen.update((group[0], group[-1]))
    return chosen


def _find_pairing_obstacle(call: Call, test: Test, run: Run) -> Obstacle | None:
    """Return why a call cannot be repeated concurrently with another, or None if it can."""
    if not test.allows_pairs:
        return _EXEMPT_BY_MARKER
    if call.is_generator:
        return _GENERATOR
    if _is_background(call) or _overlaps_another(call, run):
        return _RUNS_CONCURRENTLY
    functions = [operation.location.function for operation in call.operations if operation.location]
    if not any(function.startswith(CLIENTS) for function in functions):
        return _NOT_TRACED
    return None


def _is_background(call: Call) -> bool:
    """Return whether a call runs in a thread or task that nobody waits for, or has not ended."""
    return call.is_detached or not call.has_ended


def _overlaps_another(call: Call, run: Run) -> bool:
    """Return whether the test runs another call at the same time.

    Background work does not count, nor does a helper function of the test around an application's call.
    """
    for other in run.calls:
        if other is call or other.role < call.role or _is_background(other):
            continue
        if other.began < call.ended and call.began < other.ended:
            return True
    return False


class _KeyUsage:
    """The keys that a call reads and writes, used to predict whether two calls can race.

    `early_reads` are the keys that the call reads before its last round trip. Another call could change them
    while this one is still running.
    """

    def __init__(self, call: Call) -> None:
        self.call = call
        last_round_trip_start = max(
            (sent.number for sent in call.requests if not sent.is_pipelined), default=0
        )
        reads = filter_reads(call.requests)
        self.reads = keys_of(reads)
        self.early_reads = keys_of(sent for sent in reads if sent.number < last_round_trip_start)
        self.writes: dict[bytes, set[Call]] = {}
        """For each key, the calls of the Redis client's methods that have written it."""
        for operation in call.operations or [call]:
            for key in keys_written_by(operation.requests):
                self.writes.setdefault(key, set()).add(operation)

    def may_be_disturbed_by(self, other: _KeyUsage) -> bool:
        """Return whether the other call could give this one outdated or half-written data.

        The data may be outdated if the other call writes one of `early_reads`. It may be half-written if the
        other call needs several calls of the Redis client to write the keys that this call reads.
        """
        if self.early_reads.intersection(other.writes):
            return True
        operations = {operation for key in self.reads for operation in other.writes.get(key, ())}
        return len(operations) > 1

    def may_have_skipped_write_after(self, earlier: _KeyUsage) -> bool:
        """Return whether this call may have skipped a write only because the same code ran before it.

        An example is "create the key if it is missing". If the two calls overlap, both may write.
        """
        if self.call.requests[0].caller.path != earlier.call.requests[0].caller.path:
            return False
        return bool(self.reads & earlier.early_reads & earlier.writes.keys())
