"""Finds the points of `concurrent_call`, `app_crash` and `no_fault` in the calls of normal runs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import Final

from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.plan.order import application_requests
from pyredis_cluster.finders.plan.sampling import with_turns
from pyredis_cluster.finders.plan.steps import Step, Test
from pyredis_cluster.finders.points import Obstacle, Point
from pyredis_cluster.finders.project import Role
from pyredis_cluster.finders.record.gates import CLIENTS
from pyredis_cluster.finders.record.runs import Call, Effect, Run, Sent

_MOST_ALIKE: Final = 3
_MOST_WITH_ITSELF: Final = 6
_BY_HAND: Final = "Check them with try_interleavings."
_EXEMPT: Final = Obstacle("their tests have the marker redis_no_concurrent_calls", _BY_HAND)
_GENERATOR: Final = Obstacle("they are generators or context managers", _BY_HAND)
_NOT_ALONE: Final = Obstacle(
    "they run in the background, or overlap with other calls", "Add a test that calls them directly."
)
_UNKNOWN: Final = Obstacle(
    "their calls cannot be followed", "Call them in the test's process, with redis-py or valkey-py."
)


def worth_tracing(tests: Iterable[Test]) -> Iterator[Test]:
    """The tests with a line that causes several requests or may remove a TTL, unless shorter ones do too."""
    seen: Counter[object] = Counter()
    for test in sorted(tests, key=lambda test: len(test.run.requests)):
        requests = application_requests(test.run)
        lines = [list(each) for _, each in groupby(requests, lambda sent: sent.caller.origin)]
        is_complex = any(len(each) > 1 or _may_remove_ttl(each[0]) for each in lines)
        if is_complex and any(sent.has_written for sent in requests):
            seen.update(
                courses := {
                    (test.allows_pairs, _course_of(each), any(map(_may_remove_ttl, each))) for each in lines
                }
            )
            if any(seen[each] <= _MOST_ALIKE for each in courses):
                yield test


def overwrite_steps(runs: Sequence[tuple[Test, Run]]) -> Iterator[Step]:
    """A step for each line that overwrites a key with a TTL, once with and once without keeping that."""
    steps = (
        Step(test, Point(Fault.NO_FAULT, sent.moment), sent)
        for test, run in runs
        for sent in filter(_may_remove_ttl, application_requests(run))
    )

    def effect(step: Step) -> object:
        return _situation_of(step.sent), all(state and state.has_ttl for state in step.sent.after.values())

    return (step for turn, step in with_turns(steps, effect) if turn == 1)


def _may_remove_ttl(sent: Sent) -> bool:
    return Fault.EXPIRY in sent.faults and sent.overwrites and not sent.caller.is_own


def crash_steps(runs: Sequence[tuple[Test, Run]]) -> Iterator[Step]:
    """A step before each write that follows another write of its call. The same situation comes only once."""
    seen = set()
    for test, run in runs:
        latest: dict[object, Sent] = {}
        for sent in (each for each in application_requests(run) if each.has_written):
            sender = run.call_of(sent) or sent.connection
            before, latest[sender] = latest.get(sender), sent
            if before is not None and not _are_sent_together(run, before, sent):
                if (situation := (_situation_of(before), _situation_of(sent))) not in seen:
                    yield Step(test, Point(Fault.APP_CRASH, sent.moment), sent)
                seen.add(situation)


def _are_sent_together(run: Run, first: Sent, second: Sent) -> bool:
    if run.calls:
        return run.operation_of(first) is run.operation_of(second)
    return all(sent.is_pipelined for sent in run.requests[first.number : second.number])


def _situation_of(sent: Sent) -> object:
    states = frozenset(each and (each.type, each.has_ttl) for each in sent.before.values())
    return sent.caller.called, sent.caller.source or sent.shape, states


def race_steps(runs: Sequence[tuple[Test, Run]]) -> list[Step]:
    """A step for each pair of calls that may conflict. Each pair of functions comes once before any twice."""
    steps = [pair_step(test, *pair) for test, run in runs for pair in _pairs_in(test, run)]

    def functions(step: Step) -> object:
        names = (
            frozenset((x.caller.called, x.caller.function) for x in call.requests) for call in step.calls
        )
        return step.point.since is None, frozenset(names)

    alike = with_turns(steps, lambda step: (functions(step), *(_course_of(x.requests) for x in step.calls)))
    varied = [step for turn, step in sorted(alike, key=lambda each: each[0]) if turn <= _MOST_ALIKE]
    ranked = sorted(with_turns(varied, functions), key=lambda each: (each[0], bool(each[1].point.since)))
    return [step for turn, step in ranked if turn <= (_MOST_ALIKE if step.point.since else _MOST_WITH_ITSELF)]


def pair_step(test: Test, call: Call, earlier: Call) -> Step:
    """The step in which a call overlaps with an earlier one, or with itself."""
    first, since = call.requests[0], None if earlier is call else earlier.requests[0].moment
    return Step(test, Point(Fault.CONCURRENT_CALL, first.moment, since), first, (call, earlier))


def unpairable(test: Test, run: Run) -> Iterator[tuple[Step, Obstacle]]:
    """Yield the calls that may have a race, but cannot be repeated."""
    unknown = Call(tuple(sent for sent in application_requests(run) if sent.keys and not run.call_of(sent)))
    for call in (*_distinct_calls(run), unknown):
        obstacle = _UNKNOWN if call is unknown else _obstacle_for(call, test, run)
        if obstacle is not None and _Footprint(call).is_disturbed_by(_Footprint(call)):
            yield pair_step(test, call, call), obstacle


def _pairs_in(test: Test, run: Run) -> Iterator[tuple[Call, Call]]:
    """Yield each call with itself and with earlier ones, if one of the two can disturb the other."""
    calls = [(call, _Footprint(call)) for call in _distinct_calls(run) if not _obstacle_for(call, test, run)]
    for at, (call, own) in enumerate(calls):
        for earlier, other in reversed(calls[: at + 1]):
            # A call that only reads might have written, too, if the same function had not run before.
            is_preempted = (
                call.requests[0].caller.path == earlier.requests[0].caller.path
                and own.reads & other.writes.keys() & other.early_reads
            )
            if call.is_async == earlier.is_async and (
                own.is_disturbed_by(other) or other.is_disturbed_by(own) or is_preempted
            ):
                yield call, earlier


def _distinct_calls(run: Run) -> list[Call]:
    """Of equal calls on the same keys, only the first and the last count: one may be close to a limit."""
    alike: dict[object, dict[object, list[Call]]] = {}
    for call in dict.fromkeys(map(run.call_of, application_requests(run))):
        if call is not None and call.role is not Role.CLIENT:
            alike.setdefault(_course_of(call.requests), {}).setdefault(frozenset(call.after), []).append(call)
    by_keys = [list(each.values()) for each in alike.values()]
    chosen = {calls[at] for each in by_keys for calls in (*each[:_MOST_ALIKE], each[-1]) for at in (0, -1)}
    return sorted(chosen, key=lambda call: call.requests[0].number)


def _obstacle_for(call: Call, test: Test, run: Run) -> Obstacle | None:
    others = (
        x for x in run.calls if x is not call and x.role >= call.role and x.has_ended and not x.is_detached
    )
    if not test.allows_pairs:
        return _EXEMPT
    if call.is_generator:
        return _GENERATOR
    if (
        call.is_detached
        or not call.has_ended
        or any(x.began < call.ended and call.began < x.ended for x in others)
    ):
        return _NOT_ALONE
    return (
        None if any(x.place and x.place.function.startswith(CLIENTS) for x in call.operations) else _UNKNOWN
    )


class _Footprint:
    """The keys that a call uses. It has sent its `early_reads` before its last round trip."""

    def __init__(self, call: Call) -> None:
        last = max((sent.number for sent in call.requests if not sent.is_pipelined), default=0)
        reads = [sent for sent in call.requests if sent.effect is Effect.READ]
        self.reads = {key for sent in reads for key in sent.keys}
        self.early_reads = {key for sent in reads if sent.number < last for key in sent.keys}
        self.writes: dict[bytes, set[Call]] = {}
        """The operations that have written each key."""
        for operation in call.operations or [call]:
            for key in (key for sent in operation.requests if sent.has_written for key in sent.after):
                self.writes.setdefault(key, set()).add(operation)

    def is_disturbed_by(self, other: _Footprint) -> bool:
        """Whether the other call can make a read stale, or writes in several steps what this one reads."""
        steps = {operation for key in self.reads for operation in other.writes.get(key, ())}
        return len(steps) > 1 or not self.early_reads.isdisjoint(other.writes)


def _course_of(requests: Iterable[Sent]) -> object:
    return frozenset((x.caller.called, x.caller.source, x.command, x.has_written) for x in requests)
