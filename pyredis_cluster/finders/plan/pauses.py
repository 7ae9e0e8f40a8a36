"""Reads from the two serial orders of a pair where it can matter to pause one of its calls."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from pyredis_cluster.finders.plan.sampling import with_turns
from pyredis_cluster.finders.record.runs import Effect, Run, Sent, changes_in, keys_of, reads_in
from pyredis_cluster.finders.values import Value

_MOST_PAUSES: Final = 8


def pauses_of(paused: int, as_first: Run, as_second: Run) -> list[int]:
    """The numbers of round trips after which to pause a call.

    That is after a read that may become stale, and between two writes that the other call reads.
    """
    call = as_first.calls[paused]
    round_trips = [operation.requests for operation in call.operations if operation.requests]
    stale_reads = set(differing_reads(call.requests, as_second.calls[paused].requests))
    after_reads = [
        count for count, requests in enumerate(round_trips[:-1], 1) if stale_reads.intersection(requests)
    ]
    before_writes = [_delayed_until_write(pause, round_trips) for pause in after_reads]
    other_requests = as_first.calls[1 - paused].requests + as_second.calls[1 - paused].requests
    between_writes = _between_changes_of(keys_of(reads_in(other_requests)), round_trips)
    pauses = dict.fromkeys(before_writes + after_reads + between_writes)
    return list(pauses)[:_MOST_PAUSES]


def _delayed_until_write(pause: int, round_trips: Sequence[Sequence[Sent]]) -> int:
    """Move a pause to just before the next round trip that writes, if there is one."""
    for count in range(pause, len(round_trips)):
        if any(sent.is_write for sent in round_trips[count]):
            return count
    return pause


def _between_changes_of(keys: set[bytes], round_trips: Sequence[Sequence[Sent]]) -> list[int]:
    """The pauses before each round trip that changes one of these keys, except for the first."""
    pauses = [count for count, requests in enumerate(round_trips) if keys & keys_of(changes_in(requests))]
    return pauses[1:]


def differing_reads(requests: Sequence[Sent], in_other_run: Sequence[Sent]) -> list[Sent]:
    """The reads among a call's requests that have got another reply in another run."""
    counterparts = _by_occurrence(in_other_run)
    reads = []
    for occurrence, sent in _by_occurrence(requests).items():
        if sent.effect is not Effect.READ or not sent.keys:
            continue
        if occurrence in counterparts and counterparts[occurrence].reply != sent.reply:
            reads.append(sent)
    return reads


def replies_to(read: Sent, requests: Sequence[Sent], other_runs: Sequence[Sequence[Sent]]) -> list[Value]:
    """The replies that one of a call's `requests` has got in those other runs that have it."""
    occurrence = next(key for key, sent in _by_occurrence(requests).items() if sent is read)
    indexes = [_by_occurrence(other_requests) for other_requests in other_runs]
    return [index[occurrence].reply for index in indexes if occurrence in index]


def _by_occurrence(requests: Sequence[Sent]) -> dict[object, Sent]:
    """Index the executed commands in a way that holds across runs, such as "the second GET of this key"."""
    executed = [sent for sent in requests if sent.effect is not Effect.NONE]
    return {(count, subject_of(sent)): sent for count, sent in with_turns(executed, subject_of)}


def subject_of(sent: Sent) -> object:
    """The command and the keys, which a request has in common with its repetitions."""
    return sent.command, *sent.keys
