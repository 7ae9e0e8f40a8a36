"""Compares the outcome of two overlapping calls with those of their two serial orders."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.comparison import content_of, is_like
from pyredis_cluster.finders.record.key_states import KeyState
from pyredis_cluster.finders.record.runs import Call, Effect, Overlap, Run, Sent
from pyredis_cluster.finders.values import Composite, Value


class Outcome:
    """The results and the data of `run`, which is one of the overlapping runs."""

    def __init__(self, overlap: Overlap, run: Run, caches: Caches) -> None:
        self._overlap, self._run, self._caches = overlap, run, caches

    @cached_property
    def _originals(self) -> dict[bytes, KeyState | None]:
        """The first state of the keys that are written in each run of one order. Other names are random."""
        originals: dict[bytes, KeyState | None] = {}
        for runs in (self._overlap.runs, *self._overlap.serial):
            first, *others = map(_written_in, runs)
            originals |= {key: state for key, state in first.items() if all(key in each for each in others)}
        return originals

    def final(self, run: Run, key: bytes) -> KeyState | None:
        """The state of a key at the end of a run."""
        writes = (sent for sent in reversed(run.requests) if sent.has_written and key in sent.after)
        return next((sent.after[key] for sent in writes), self._originals.get(key))

    def ends_like(self, runs: Sequence[Run], key: bytes) -> bool:
        """Whether a key ends as in these runs of one serial order."""
        state, usual = self.final(self._run, key), [self.final(run, key) for run in runs]
        is_refilled = any(is_miss(sent) and key in sent.keys for sent in runs[0].requests)
        if state is None and usual[0] is not None and self._caches.include(key, usual[0]) and is_refilled:
            return True  # A cache may always lack an entry.
        return is_like(content_of(state), list(map(content_of, usual)))

    def has_random_keys_of(self, runs: Sequence[Run]) -> bool:
        """Whether as many keys with random names were written."""
        own, *usual = (len(_written_in(run).keys() - self._originals) for run in (self._run, *runs))
        return is_like(own, usual)

    def has_data_of(self, runs: Sequence[Run]) -> bool:
        """Whether all keys end as in these runs."""
        return self.has_random_keys_of(runs) and all(self.ends_like(runs, key) for key in self._originals)

    def has_results_of(self, runs: Sequence[Run]) -> bool:
        """Whether both calls end as in these runs."""
        return is_like(_results_of(self._run), list(map(_results_of, runs)))

    def is_serial(self) -> bool:
        """Whether one serial order has the same results and data."""
        return any(self.has_results_of(runs) and self.has_data_of(runs) for runs in self._overlap.serial)

    @cached_property
    def damaged(self) -> list[bytes]:
        """The keys that end as in neither serial order; if there are none, those that fit only one."""
        fits = {
            key: sum(self.ends_like(runs, key) for runs in self._overlap.serial) for key in self._originals
        }
        return [key for key in fits if not fits[key]] or [key for key in fits if fits[key] == 1]


def _written_in(run: Run) -> dict[bytes, KeyState | None]:
    return {key: state for x in reversed(run.requests) if x.has_written for key, state in x.before.items()}


def result_of(call: Call) -> Value:
    """What a call has returned, or the class of its exception."""
    return Composite(call.error.kind) if call.error else call.result


def _results_of(run: Run) -> Value:
    """Even random results tell whether both calls have got the same."""
    one, other = map(result_of, run.calls)
    return one, other, one == other


def is_miss(sent: Sent) -> bool:
    """Whether a read has found a value missing."""
    replies = sent.reply if isinstance(sent.reply, tuple) else (sent.reply,)
    return sent.effect is Effect.READ and (not replies or None in replies)
