"""Decides whether two overlapping calls show a race. Their two serial orders are the specification."""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum, auto
from functools import cached_property
from http import HTTPStatus
from typing import Final, NamedTuple

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.comparison import content_of, is_like, leaves_of
from pyredis_cluster.finders.judge.outcome import Outcome, is_miss, result_of
from pyredis_cluster.finders.plan.pauses import differing_reads, subject_of
from pyredis_cluster.finders.record.runs import Call, Effect, Overlap, Run, Sent
from pyredis_cluster.finders.values import Composite, Response, Value

_WAITS: Final = ("bl", "br", "bz", "xread")


class Pattern(Enum):
    """The ways in which a pause does harm."""

    STALE_WRITE = auto()
    """The call writes because of a read that is out of date."""
    TORN_READ = auto()
    """The call combines reads from before and after the other call."""
    HALF_WRITTEN = auto()
    """The other call crashes over data that is only partly written."""


class Race(NamedTuple):
    """The requests of the paused call between which the other must not run, and the keys that end wrong."""

    pattern: Pattern
    first: Sent
    second: Sent
    damaged: Sequence[bytes]
    overlap: Overlap
    is_harmful: bool = True
    """False if the same requests also occur in code that is correct, such as a cache."""

    @property
    def identity(self) -> object:
        """What the repetitions of a race have in common. Of the doubtful races of a pair, one is enough."""
        return self.is_harmful and (_code_of(self.first), _code_of(self.second))


def race_in(overlap: Overlap, caches: Caches) -> Race | None:
    """The race that each of the overlapping runs shows, if there is one."""
    races = [_Analysis(overlap, run, caches).race() for run in overlap.runs]
    return races[0] if all(races) else None


class _Analysis:
    def __init__(self, overlap: Overlap, run: Run, caches: Caches) -> None:
        self._caches, self._outcome = caches, Outcome(overlap, run, caches)
        self._overlap, self._run, paused = overlap, run, overlap.paused
        self._call, self._other = run.calls[paused], run.calls[1 - paused]
        self._as_first, self._as_second = (
            [x.calls[paused] for x in overlap.serial[at]] for at in (paused, 1 - paused)
        )
        pause = min((sent.number for sent in self._other.requests), default=0)
        self._before = [sent for sent in self._call.requests if sent.number < pause]
        self._rest = self._call.requests[len(self._before) :]

    def race(self) -> Race | None:
        """Look for each pattern, if the outcome is not that of a serial order."""
        if not (self._before and self._rest) or self._outcome.is_serial():
            return None
        if self._stale and (pair := self._stale_write()):
            is_declared = all(
                map(self._caches.declare, [*pair[0].keys, *pair[1].keys, *self._outcome.damaged])
            )
            if is_declared or (self._is_cache_fill and self._is_surely_cache):
                return None
            is_idiom = self._is_cache_fill or self._has_only_come_late
            is_harmful = (
                not is_idiom
                and self._has_damage
                and (self._must_be_atomic(*pair) or self._loses_write or self._has_crashed(self._call))
            )
            return Race(Pattern.STALE_WRITE, *pair, self._outcome.damaged, self._overlap, is_harmful)
        if self._stale and (self._has_crashed(self._call) or self._has_impossible_result):
            is_harmful = _is_crash(self._call) or not isinstance(self._call.result, Response)
            return Race(
                Pattern.TORN_READ,
                self._stale[-1],
                self._rest[-1],
                self._outcome.damaged,
                self._overlap,
                is_harmful,
            )
        done, left = ([x for x in part if x.effect is Effect.CHANGE] for part in (self._before, self._rest))
        if done and left and self._has_crashed(self._other):
            return Race(Pattern.HALF_WRITTEN, done[-1], left[0], self._outcome.damaged, self._overlap)
        return None

    @cached_property
    def _stale(self) -> list[Sent]:
        """The reads whose replies the other call has changed during the pause."""
        meanwhile = [sent for sent in self._other.requests if sent.number < self._rest[0].number]
        written = {key for sent in meanwhile if sent.has_written for key in sent.after}
        differing = differing_reads(self._before, self._as_second[0].requests)
        return [sent for sent in differing if not written.isdisjoint(sent.keys)]

    def _stale_write(self) -> tuple[Sent, Sent] | None:
        """A stale read and a write that relies on it, if possible of a key that ends wrong."""
        stale = {subject_of(sent): sent for sent in self._stale}
        keys = {key for sent in self._stale for key in sent.keys}
        writes = [sent for sent in self._rest if sent.is_write and not keys.isdisjoint(sent.keys)]
        has_lost = writes and all(
            x.effect is Effect.NO_CHANGE and x.command.endswith(("set", "setnx")) for x in writes
        )
        if has_lost and stale.keys() <= set(map(subject_of, self._rest)):
            return None  # It has lost a conditional write, and has read the winner's value.
        # A write that changes nothing may have told the call that it came too late.
        is_blind = is_like(result_of(self._call), list(map(result_of, self._as_first)))
        pairs = []
        for sent in self._rest:
            if sent.command.startswith(_WAITS):
                break  # The call has waited for news, and so knows of the other.
            stale.pop(subject_of(sent), None)
            if sent.effect is Effect.CHANGE or (sent.is_write and is_blind):
                pairs += [(read, sent) for read in reversed(stale.values())]

        def relevance(pair: tuple[Sent, Sent]) -> tuple[bool, bool]:
            shared = set(pair[0].keys).intersection(pair[1].keys)
            return not shared.isdisjoint(self._outcome.damaged), bool(shared)

        return max(pairs, key=relevance, default=None)

    @property
    def _is_cache_fill(self) -> bool:
        """Whether both calls have missed a cached value, where a hit would only have saved work."""
        states = {key: self._outcome.final(self._run, key) for sent in self._stale for key in sent.keys}
        is_filled = all(
            state
            and self._caches.include(key, state)
            and any(self._outcome.ends_like(runs, key) for runs in self._overlap.serial)
            for key, state in states.items()
        )
        # A lock or an idempotency key looks the same, but refuses the second caller, or guards other writes.
        is_refused = _answer_of(self._as_first[0]) != _answer_of(self._as_second[0])
        if is_refused or not (is_filled and all(map(is_miss, self._stale))):
            return False
        guarded = {key for key in self._outcome.damaged if key not in states}
        writes = [sent for sent in self._run.requests if sent.is_write and not guarded.isdisjoint(sent.keys)]
        hit = self._as_second[0]
        cached = tuple(x.reply for x in hit.requests if x.effect is Effect.READ and states.keys() & x.keys)
        is_served = bool(_contents_of(cached) & _contents_of(hit.result))
        counts_hits = any(sent.is_write and guarded.intersection(sent.keys) for sent in hit.requests)
        if is_served or counts_hits:
            return all(map(_counts_one, writes))
        return not guarded and is_like(hit.result, [each.result for each in self._as_first])

    @property
    def _is_surely_cache(self) -> bool:
        """Two different values may be two payments as well as two renderings of a page."""
        return self._call.result == self._other.result or all(
            self._caches.include(key) for sent in self._stale for key in sent.keys
        )

    @property
    def _has_only_come_late(self) -> bool:
        """Whether the data is right, and the call reports the conflict or has no further effect."""
        call, is_missing = self._call, _answer_of(self._as_second[0]) == HTTPStatus.NOT_FOUND
        is_empty = call.result is None or (is_missing and _answer_of(call) != HTTPStatus.OK)
        is_idle = is_empty and not any(sent.has_written for sent in self._rest)
        has_noticed = call.error is not None and not call.crash
        return (is_idle or has_noticed) and any(map(self._outcome.has_data_of, self._overlap.serial))

    @property
    def _has_damage(self) -> bool:
        """Whether a write is lost, or a result or a key is wrong by itself, and not only in combination."""
        serial, read = self._overlap.serial, {key for sent in self._stale for key in sent.keys}
        for key in self._outcome.damaged:
            state = self._outcome.final(self._run, key)
            is_overwritten = key in read and any(
                x.effect is Effect.CHANGE and key in x.keys for x in self._rest
            )
            if (is_overwritten and state) or not any(self._outcome.ends_like(runs, key) for runs in serial):
                return True
        fits = self._outcome.has_results_of, self._outcome.has_random_keys_of
        return not all(any(map(each, serial)) for each in fits)

    def _must_be_atomic(self, read: Sent, write: Sent) -> bool:
        """Whether code races with itself, or despite WATCH. Different operations may be meant to overlap."""
        other = 1 - self._overlap.paused
        theirs = set(
            map(_code_of, (*self._other.requests, *self._overlap.serial[other][0].calls[other].requests))
        )
        earlier = [x for x in self._before if x.connection == write.connection and x.number < read.number]
        guards = [x.command for x in earlier if x.command in ("watch", "unwatch", "exec")]
        return {_code_of(read), _code_of(write)} <= theirs or guards[-1:] == ["watch"]

    @property
    def _loses_write(self) -> bool:
        """Whether a key that the call has read and written ends as if the other call had never changed it."""
        read = {key for sent in self._stale for key in sent.keys}
        written = {key for sent in self._rest if sent.effect is Effect.CHANGE for key in sent.keys}
        return any(
            is_like(
                content_of(self._outcome.final(self._run, key)),
                [content_of(x.after.get(key)) for x in self._as_first],
            )
            for key in (read & written).intersection(self._outcome.damaged)
        )

    def _has_crashed(self, call: Call) -> bool:
        serial = [each for runs in self._overlap.serial for run in runs for each in run.calls]
        return _is_crash(call) and not any(map(_is_crash, serial))

    @property
    def _has_impossible_result(self) -> bool:
        """Whether a call that only reads returns a wrong answer. A collection may mix old and new parts."""
        call, serial = self._call, (self._as_first, self._as_second)
        writes = any(sent.is_write for each in (call, *self._as_first) for sent in each.requests)
        if writes or call.error or isinstance(call.result, tuple | Composite):
            return False
        known = set(leaves_of(tuple(each.result for calls in serial for each in calls)))
        repeated = [set(leaves_of(run.calls[self._overlap.paused].result)) for run in self._overlap.runs]
        is_usual = any(is_like(call.result, [each.result for each in calls]) for calls in serial)
        return not is_usual and bool(set.intersection(*repeated) - known)


def _answer_of(call: Call) -> Value:
    """The part of an outcome that says yes or no."""
    if isinstance(outcome := result_of(call), Response):
        return outcome.status
    return outcome if call.error or outcome is None or type(outcome) is bool else "a value"


def _code_of(sent: Sent) -> object:
    """The innermost line alone may be that of a thin wrapper around the command."""
    return sent.command, *sent.caller.path[-2:], *sent.caller.in_packages


def _contents_of(value: Value) -> set[Value]:
    return {leaf for leaf in leaves_of(value) if leaf and leaf is not True}


def _counts_one(sent: Sent) -> bool:
    return sent.command == "incr" or (sent.command.endswith("incrby") and sent.words[0][-1] == b"1")


def _is_crash(call: Call) -> bool:
    return call.crash is not None or (isinstance(call.result, Response) and call.result.is_crash)
