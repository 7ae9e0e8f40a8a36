"""Reads from the two serial orders of a pair where it can matter to pause one of its calls."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from pyredis_cluster.finders.plan.sampling import with_turns
from pyredis_cluster.finders.record.runs import Effect, Run, Sent

_MOST_PAUSES: Final = 8


def pauses_of(paused: int, as_first: Run, as_second: Run) -> list[int]:
    """The numbers of round trips after which to pause a call.

    That is after a read that may become stale, and between two writes that the other call reads.
    """
    call, other = as_first.calls[paused], as_first.calls[1 - paused]
    trips = [each.requests for each in call.operations if each.requests]
    stale = set(differing_reads(call.requests, as_second.calls[paused].requests))
    after_reads = [at for at, trip in enumerate(trips[:-1], 1) if not stale.isdisjoint(trip)]
    writes = [at for at, trip in enumerate(trips) if any(sent.is_write for sent in trip)]
    before_writes = [next((at for at in writes if at >= pause), pause) for pause in after_reads]
    readers = (other, as_second.calls[1 - paused])
    read = {
        key for each in readers for sent in each.requests if sent.effect is Effect.READ for key in sent.keys
    }
    seen = [
        at for at in writes if any(x.effect is Effect.CHANGE and read.intersection(x.keys) for x in trips[at])
    ]
    return list(dict.fromkeys(before_writes + after_reads + seen[1:]))[:_MOST_PAUSES]


def differing_reads(own: Sequence[Sent], other: Sequence[Sent]) -> list[Sent]:
    """The reads among a call's `own` requests that have got another reply in another run."""
    answered = [[sent for sent in each if sent.effect is not Effect.NONE] for each in (own, other)]
    replies = {(count, subject_of(sent)): sent.reply for count, sent in with_turns(answered[1], subject_of)}
    return [
        sent
        for count, sent in with_turns(answered[0], subject_of)
        if sent.keys
        and sent.effect is Effect.READ
        and replies.get((count, subject_of(sent)), sent.reply) != sent.reply
    ]


def subject_of(sent: Sent) -> object:
    """What a request has in common with its repetitions."""
    return sent.command, *sent.keys
