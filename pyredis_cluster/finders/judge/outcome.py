"""Compares the outcome of two overlapping calls with those of their two serial orders."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.comparison import matches_samples, state_matches_samples
from pyredis_cluster.finders.record.key_states import KeyState, States
from pyredis_cluster.finders.record.runs import Call, Effect, Overlap, Run, Sent, keys_of
from pyredis_cluster.finders.values import Composite, Response, Value

_Repetitions = Sequence[Run]
"""The repeated runs of the two calls in one order."""


class Outcome:
    """The results and the data of `run`, which is one of the overlapping runs."""

    def __init__(self, overlap: Overlap, run: Run, caches: Caches) -> None:
        self._orders = overlap.serial
        self._run = run
        self._caches = caches
        self._initial_states = _initial_states(overlap)

    def is_serial(self) -> bool:
        """Return whether one serial order has both the same results and the same data."""
        return any(self._results_match(order) and self._data_matches(order) for order in self._orders)

    def has_serial_results(self) -> bool:
        """Return whether both calls end as in one of the serial orders."""
        return any(self._results_match(order) for order in self._orders)

    def has_serial_data(self) -> bool:
        """Return whether all keys end as in one of the serial orders."""
        return any(self._data_matches(order) for order in self._orders)

    def has_serial_value(self, key: bytes) -> bool:
        """Return whether this key ends as in one of the serial orders."""
        return any(self._value_matches(order, key) for order in self._orders)

    def has_serial_key_count(self) -> bool:
        """Return whether the number of randomly named keys matches one of the serial orders."""
        return any(self._key_count_matches(order) for order in self._orders)

    @cached_property
    def damaged(self) -> list[bytes]:
        """The keys whose final state matches neither serial order, or else those that match only one."""
        keys = self._initial_states
        if wrong_keys := [key for key in keys if not self.has_serial_value(key)]:
            return wrong_keys
        return [key for key in keys if not all(self._value_matches(order, key) for order in self._orders)]

    def final_state(self, key: bytes) -> KeyState | None:
        """Return the state of a key after both calls."""
        return self._state_after(self._run, key)

    def _state_after(self, run: Run, key: bytes) -> KeyState | None:
        return run.writes.after.get(key, self._initial_states.get(key))

    def _results_match(self, order: _Repetitions) -> bool:
        return matches_samples(_comparable_results(self._run), [_comparable_results(run) for run in order])

    def _data_matches(self, order: _Repetitions) -> bool:
        """Return whether the final state of all keys matches that in one serial order."""
        if not self._key_count_matches(order):
            return False
        return all(self._value_matches(order, key) for key in self._initial_states)

    def _value_matches(self, order: _Repetitions, key: bytes) -> bool:
        """Return whether a key's final state matches that in one serial order."""
        state = self.final_state(key)
        if state is None and self._is_refilled_cache(order[0], key):
            return True  # A cache may always lack an entry.
        return state_matches_samples(state, [self._state_after(run, key) for run in order])

    def _is_refilled_cache(self, run: Run, key: bytes) -> bool:
        """Return whether a run has missed a key, and has left it as a cache entry."""
        missed_keys = keys_of(sent for sent in run.requests if is_miss(sent))
        return key in missed_keys and self._caches.is_cache(key, self._state_after(run, key))

    def _key_count_matches(self, order: _Repetitions) -> bool:
        return matches_samples(
            self._random_key_count(self._run), [self._random_key_count(run) for run in order]
        )

    def _random_key_count(self, run: Run) -> int:
        return len(run.writes.after.keys() - self._initial_states)


def _initial_states(overlap: Overlap) -> States:
    """Return the initial state of each key with a stable name, which every repetition writes."""
    states = {}
    for repetitions in (overlap.runs, *overlap.serial):
        for key, state in repetitions[0].writes.before.items():
            if all(key in run.writes.before for run in repetitions):
                states[key] = state
    return states


def result_or_error(call: Call) -> Value:
    """Return the return value of a call, or the class of its exception."""
    return Composite(call.error.kind) if call.error else call.result


def success_indicator(call: Call) -> Value:
    """Return the part of a result that shows success: a status, exception class, boolean or None."""
    if isinstance(call.result, Response):
        return call.result.status
    if isinstance(call.result, bool | None):
        return result_or_error(call)
    return "any other value"


def _comparable_results(run: Run) -> Value:
    """Return the results of both calls and whether they are equal, which is stable even for random ones."""
    first, second = map(result_or_error, run.calls)
    return first, second, first == second


def is_miss(sent: Sent) -> bool:
    """Return whether a read has found a value missing."""
    if sent.effect is not Effect.READ:
        return False
    if isinstance(sent.reply, tuple):
        return not sent.reply or None in sent.reply
    return sent.reply is None
