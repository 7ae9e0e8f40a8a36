"""Finds the points of `concurrent_call` and `app_crash` in the calls of normal runs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import Final

from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.plan.order import application_requests
from pyredis_cluster.finders.plan.sampling import Point, Sent, with_turns
from pyredis_cluster.finders.plan.steps import Step, Test
from pyredis_cluster.finders.project import Role
from pyredis_cluster.finders.record.failures import Run
from pyredis_cluster.finders.record.runs import Call

_MOST_ALIKE: Final = 3
_MOST_WITH_ITSELF: Final = 6


def worth_tracing(tests: Iterable[Test]) -> Iterator[Test]:
    """The tests with a line that causes several requests, unless shorter tests have enough such lines."""
    seen: Counter[object] = Counter()
    for test in sorted(tests, key=lambda test: len(test.run.requests)):
        requests = application_requests(test.run)
        lines = [list(each) for _, each in groupby(requests, lambda sent: sent.caller.origin)]
        if any(len(each) > 1 for each in lines) and any(sent.has_written for sent in requests):
            seen.update(courses := set(map(_course_of, lines)))
            if any(seen[each] <= _MOST_ALIKE for each in courses):
                yield test


def crash_steps(runs: Sequence[tuple[Test, Run]]) -> Iterator[Step]:
    """A step before each write that follows another write of its call. The same situation comes only once."""
    seen = set()
    for test, run in runs:
        latest: dict[object, Sent] = {}
        for sent in (each for each in application_requests(run) if each.has_written):
            before, latest[sent.call or sent.connection] = latest.get(sent.call or sent.connection), sent
            # The requests of a pipeline are sent together.
            if before is not None and (sent.operation is not before.operation or not run.is_traced):
                if (situation := (_situation_of(before), _situation_of(sent))) not in seen:
                    yield Step(test, Point(Fault.APP_CRASH, sent.moment), sent)
                seen.add(situation)


def _situation_of(sent: Sent) -> object:
    states = frozenset(each and (each.type, each.has_ttl) for each in sent.before.values())
    return sent.caller.called, sent.caller.source or sent.shape, states


def race_steps(runs: Sequence[tuple[Test, Run]]) -> list[Step]:
    """A step for each pair of calls that may conflict. Each pair of functions comes once before any twice."""
    pairs = [(test, *pair) for test, run in runs for pair in _pairs_in(run)]

    def functions(pair: tuple[Test, Call, Call]) -> object:
        return pair[1] is pair[2], frozenset(
            [pair[1].requests[0].caller.called, pair[2].requests[0].caller.called]
        )

    alike = with_turns(pairs, lambda pair: (functions(pair), *(_course_of(x.requests) for x in pair[1:])))
    varied = [pair for turn, pair in sorted(alike, key=lambda each: each[0]) if turn <= _MOST_ALIKE]
    ranked = sorted(with_turns(varied, functions), key=lambda each: (each[1][1] is not each[1][2], each[0]))
    return [
        Step(test, Point(Fault.CONCURRENT_CALL, call.requests[0].moment, since), call.requests[0])
        for turn, (test, call, rival) in ranked
        for since in [None if rival is call else rival.requests[0].moment]
        if turn <= (_MOST_WITH_ITSELF if rival is call else _MOST_ALIKE)
    ]


def _pairs_in(run: Run) -> Iterator[tuple[Call, Call]]:
    """Yield each call with itself and with earlier ones, if one of the two writes what the other reads.

    Of calls that take the same course, only the first and the last count: one may be close to a limit.
    """
    alike: dict[object, list[Call]] = {}
    for call in dict.fromkeys(sent.call for sent in application_requests(run)):
        if call is not None and call.role is not Role.CLIENT and call.is_repeatable:
            alike.setdefault(_course_of(call.requests), []).append(call)
    calls = sorted(
        {each[at] for each in alike.values() for at in (0, -1)}, key=lambda x: x.requests[0].number
    )
    calls = [call for call in calls if _runs_alone(call, run)]
    reads, writes = {call: _early_reads(call) for call in calls}, {call: _writes(call) for call in calls}
    for at, call in enumerate(calls):
        for rival in reversed(calls[: at + 1]):
            if reads[call] & writes[rival] or reads[rival] & writes[call]:
                yield call, rival


def _runs_alone(call: Call, run: Run) -> bool:
    """Whether no other call of the test overlaps with it. The kind `race` is for those that do."""
    others = (
        sent.call
        for sent in run.requests
        if sent.call and sent.call is not call and sent.call.role >= call.role
    )
    return call.has_ended and not any(x.began_s < call.ended_s and call.began_s < x.ended_s for x in others)


def _early_reads(call: Call) -> set[bytes]:
    """The keys that a call may have read before its last round trip."""
    last = call.requests[-1]
    early = [each for each in call.requests if each.operation is not last.operation]
    return {key for sent in early if not sent.has_written for key in sent.keys}


def _writes(call: Call) -> set[bytes]:
    return {key for sent in call.requests if sent.has_written for key in sent.after}


def _course_of(requests: Iterable[Sent]) -> object:
    return frozenset((x.caller.called, x.caller.source, x.moment.command, x.has_written) for x in requests)
