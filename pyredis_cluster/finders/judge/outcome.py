"""Compares the outcome of two overlapping calls with those of their two serial orders."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.comparison import is_like, is_state_like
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
        """Whether one serial order has both the same results and the same data."""
        return any(self._has_results_of(order) and self._has_data_of(order) for order in self._orders)

    def has_serial_results(self) -> bool:
        """Whether both calls end as in one of the serial orders."""
        return any(self._has_results_of(order) for order in self._orders)

    def has_serial_data(self) -> bool:
        """Whether all keys end as in one of the serial orders."""
        return any(self._has_data_of(order) for order in self._orders)

    def has_serial_value(self, key: bytes) -> bool:
        """Whether this key ends as in one of the serial orders."""
        return any(self._has_value_of(order, key) for order in self._orders)

    def has_serial_key_count(self) -> bool:
        """Whether the calls have written as many keys with random names as in one of the serial orders."""
        return any(self._has_key_count_of(order) for order in self._orders)

    @cached_property
    def damaged(self) -> list[bytes]:
        """The keys that end as in neither serial order; if there are none, those that fit only one."""
        keys = self._initial_states
        if wrong_keys := [key for key in keys if not self.has_serial_value(key)]:
            return wrong_keys
        return [key for key in keys if not all(self._has_value_of(order, key) for order in self._orders)]

    def final_state(self, key: bytes) -> KeyState | None:
        """The state of a key after both calls."""
        return self._state_after(self._run, key)

    def _state_after(self, run: Run, key: bytes) -> KeyState | None:
        return run.writes.after.get(key, self._initial_states.get(key))

    def _has_results_of(self, order: _Repetitions) -> bool:
        return is_like(_results_of(self._run), [_results_of(run) for run in order])

    def _has_data_of(self, order: _Repetitions) -> bool:
        if not self._has_key_count_of(order):
            return False
        return all(self._has_value_of(order, key) for key in self._initial_states)

    def _has_value_of(self, order: _Repetitions, key: bytes) -> bool:
        state = self.final_state(key)
        if state is None and self._is_refilled_cache(order[0], key):
            return True  # A cache may always lack an entry.
        return is_state_like(state, [self._state_after(run, key) for run in order])

    def _is_refilled_cache(self, run: Run, key: bytes) -> bool:
        """Whether a run has missed a key, and has left it as a cache entry."""
        missed_keys = keys_of(sent for sent in run.requests if is_miss(sent))
        return key in missed_keys and self._caches.is_cache(key, self._state_after(run, key))

    def _has_key_count_of(self, order: _Repetitions) -> bool:
        return is_like(self._random_key_count(self._run), [self._random_key_count(run) for run in order])

    def _random_key_count(self, run: Run) -> int:
        return len(run.writes.after.keys() - self._initial_states)


def _initial_states(overlap: Overlap) -> States:
    """The first state of each key that every repetition of a run writes. Others have random names."""
    states = {}
    for repetitions in (overlap.runs, *overlap.serial):
        for key, state in repetitions[0].writes.before.items():
            if all(key in run.writes.before for run in repetitions):
                states[key] = state
    return states


def result_of(call: Call) -> Value:
    """The return value of a call, or the class of its exception."""
    return Composite(call.error.kind) if call.error else call.result


def answer_of(call: Call) -> Value:
    """The part of a result that says yes or no: an exception's class, a status, None or a boolean."""
    if isinstance(call.result, Response):
        return call.result.status
    if isinstance(call.result, bool | None):
        return result_of(call)
    return "any other value"


def _results_of(run: Run) -> Value:
    """The results of both calls, and whether they are equal. That can be compared even if they are random."""
    first, second = map(result_of, run.calls)
    return first, second, first == second


def is_miss(sent: Sent) -> bool:
    """Whether a read has found a value missing."""
    if sent.effect is not Effect.READ:
        return False
    if isinstance(sent.reply, tuple):
        return not sent.reply or None in sent.reply
    return sent.reply is None
