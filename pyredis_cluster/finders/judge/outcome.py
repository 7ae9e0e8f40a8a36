"""Compares the outcome of two overlapping calls with their outcomes when they run one after the other.

The two *serial orders* are "A, then B" and "B, then A".
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property

from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.comparison import matches_samples, state_matches_samples
from pyredis_cluster.finders.record.key_states import KeyState, States
from pyredis_cluster.finders.record.runs import Call, Effect, PairEvidence, Run, SentRequest, keys_of
from pyredis_cluster.finders.values import Composite, Response, Value

_Repetitions = Sequence[Run]
"""The repeated runs of the two calls in one order."""


class Outcome:
    """Compares one `run` of two overlapping calls with running them one after the other.

    Return values and final data are correct if they match a *serial order*: "A, then B" or "B, then A".
    """

    def __init__(self, overlap: PairEvidence, run: Run, caches: Caches) -> None:
        self._orders = overlap.serial
        self._run = run
        self._caches = caches
        self._initial_states = _initial_states(overlap)

    def is_serial(self) -> bool:
        """Return whether both the results and the data are as if the calls had run one after the other."""
        return any(self._results_match(order) and self._data_matches(order) for order in self._orders)

    def has_serial_results(self) -> bool:
        """Return whether both calls return or raise the same as when they run one after the other."""
        return any(self._results_match(order) for order in self._orders)

    def has_serial_data(self) -> bool:
        """Return whether all keys end as they do when the calls run one after the other, in either order."""
        return any(self._data_matches(order) for order in self._orders)

    def has_serial_value(self, key: bytes) -> bool:
        """Return whether this key ends as it does when the calls run one after the other, in either order."""
        return any(self._value_matches(order, key) for order in self._orders)

    def has_serial_key_count(self) -> bool:
        """Return whether the calls write as many randomly named keys as when they run one after the other."""
        return any(self._key_count_matches(order) for order in self._orders)

    @cached_property
    def damaged(self) -> list[bytes]:
        """The keys that end in a state that is impossible when the calls run one after the other.

        Each key may be possible by itself, and only their combination wrong. In that case, these are the keys
        whose state fits only one of the two orders, "A, then B" and "B, then A".
        """
        keys = self._initial_states
        if wrong_keys := [key for key in keys if not self.has_serial_value(key)]:
            return wrong_keys
        return [key for key in keys if not all(self._value_matches(order, key) for order in self._orders)]

    def final_state(self, key: bytes) -> KeyState | None:
        """Return the state of a key after both calls."""
        return self._state_after(self._run, key)

    def _state_after(self, run: Run, key: bytes) -> KeyState | None:
        """Return the state of a key after a run, which is its initial state if the run did not write it."""
        return run.writes.after.get(key, self._initial_states.get(key))

    def _results_match(self, order: _Repetitions) -> bool:
        """Return whether both calls return or raise the same as in these runs without overlap."""
        return matches_samples(_comparable_results(self._run), [_comparable_results(run) for run in order])

    def _data_matches(self, order: _Repetitions) -> bool:
        """Return whether all keys end as in `order`, the repeated runs of the calls one after the other."""
        if not self._key_count_matches(order):
            return False
        return all(self._value_matches(order, key) for key in self._initial_states)

    def _value_matches(self, order: _Repetitions, key: bytes) -> bool:
        """Return whether a key ends as in `order`, the repeated runs of the calls one after the other."""
        state = self.final_state(key)
        if state is None and self._is_refilled_cache(order[0], key):
            return True  # A cache may always lack an entry.
        return state_matches_samples(state, [self._state_after(run, key) for run in order])

    def _is_refilled_cache(self, run: Run, key: bytes) -> bool:
        """Return whether a run has found a key missing, and has left it looking like a cache entry."""
        missed_keys = keys_of(sent for sent in run.requests if is_miss(sent))
        return key in missed_keys and self._caches.is_cache(key, self._state_after(run, key))

    def _key_count_matches(self, order: _Repetitions) -> bool:
        """Return whether the calls write as many randomly named keys as in these runs without overlap."""
        return matches_samples(
            self._random_key_count(self._run), [self._random_key_count(run) for run in order]
        )

    def _random_key_count(self, run: Run) -> int:
        """Return the number of keys that a run has written under names that vary between runs."""
        return len(run.writes.after.keys() - self._initial_states)


def _initial_states(overlap: PairEvidence) -> States:
    """Return the state that each written key had before the two calls.

    A key counts only if every repetition writes it, in the overlap or in one of the two orders without
    overlap. This leaves out keys with random names.
    """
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
    """Return the part of a call's outcome that tells success from failure.

    That is the status of a response, the class of an exception, or a result of True, False or None. All other
    results give the same constant.
    """
    if isinstance(call.result, Response):
        return call.result.status
    if isinstance(call.result, bool | None):
        return result_or_error(call)
    return "any other value"


def _comparable_results(run: Run) -> Value:
    """Return (result of the first call, result of the second call, whether they are equal).

    The last item can be compared between runs even if the results are random, such as two ids that must
    differ.
    """
    first, second = map(result_or_error, run.calls)
    return first, second, first == second


def is_miss(sent: SentRequest) -> bool:
    """Return whether a request is a read whose reply is nil, an empty array, or an array with a nil."""
    if sent.effect is not Effect.READ:
        return False
    if isinstance(sent.reply, tuple):
        return not sent.reply or None in sent.reply
    return sent.reply is None
