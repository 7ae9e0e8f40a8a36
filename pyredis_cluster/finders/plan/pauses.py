"""Chooses where to pause one of two calls, so that the other call runs in between and may cause a race."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from pyredis_cluster.finders.plan.sampling import enumerate_in_groups
from pyredis_cluster.finders.record.runs import (
    Effect,
    Run,
    SentRequest,
    filter_changes,
    filter_reads,
    keys_of,
)
from pyredis_cluster.finders.values import Value

_MAX_PAUSES: Final = 8


def choose_pauses(paused: int, as_first: Run, as_second: Run) -> list[int]:
    """Return the places at which to pause a call, each as the number of round trips before the pause.

    A pause is useful after a read whose reply the other call changes, and between two writes that the other
    call reads. `paused` is the number of the call, 0 or 1. In `as_first` and `as_second`, the two calls ran
    one after the other, with this call first and second.
    """
    call = as_first.calls[paused]
    round_trips = [operation.requests for operation in call.operations if operation.requests]
    stale_reads = set(differing_reads(call.requests, as_second.calls[paused].requests))
    after_reads = [
        count for count, requests in enumerate(round_trips[:-1], 1) if stale_reads.intersection(requests)
    ]
    before_writes = [_delay_until_write(pause, round_trips) for pause in after_reads]
    other_requests = as_first.calls[1 - paused].requests + as_second.calls[1 - paused].requests
    between_writes = _pauses_between_changes(keys_of(filter_reads(other_requests)), round_trips)
    pauses = dict.fromkeys(before_writes + after_reads + between_writes)
    return list(pauses)[:_MAX_PAUSES]


def _delay_until_write(pause: int, round_trips: Sequence[Sequence[SentRequest]]) -> int:
    """Move a pause to just before the next round trip that writes, if there is one."""
    for count in range(pause, len(round_trips)):
        if any(sent.is_write for sent in round_trips[count]):
            return count
    return pause


def _pauses_between_changes(keys: set[bytes], round_trips: Sequence[Sequence[SentRequest]]) -> list[int]:
    """Return a pause before each round trip that changes one of these keys, except for the first."""
    pauses = [count for count, requests in enumerate(round_trips) if keys & keys_of(filter_changes(requests))]
    return pauses[1:]


def differing_reads(
    requests: Sequence[SentRequest], in_other_run: Sequence[SentRequest]
) -> list[SentRequest]:
    """Return the reads among `requests` whose reply differs from that of the same read in another run."""
    counterparts = _index_by_occurrence(in_other_run)
    reads = []
    for occurrence, sent in _index_by_occurrence(requests).items():
        if sent.effect is not Effect.READ or not sent.keys:
            continue
        if occurrence in counterparts and counterparts[occurrence].reply != sent.reply:
            reads.append(sent)
    return reads


def replies_to(
    read: SentRequest, requests: Sequence[SentRequest], other_runs: Sequence[Sequence[SentRequest]]
) -> list[Value]:
    """Return the replies that `read`, which is one of `requests`, got in each of the other runs."""
    occurrence = next(key for key, sent in _index_by_occurrence(requests).items() if sent is read)
    indexes = [_index_by_occurrence(other_requests) for other_requests in other_runs]
    return [index[occurrence].reply for index in indexes if occurrence in index]


def _index_by_occurrence(requests: Sequence[SentRequest]) -> dict[object, SentRequest]:
    """Map an id such as "the second GET of this key" to each executed request.

    These ids are the same in other runs, unlike the requests' numbers.
    """
    executed = [sent for sent in requests if sent.effect is not Effect.NONE]
    return {
        (count, command_and_keys(sent)): sent
        for count, sent in enumerate_in_groups(executed, command_and_keys)
    }


def command_and_keys(sent: SentRequest) -> object:
    """Return a request's command and keys, which identify it across repetitions."""
    return sent.command, *sent.keys
