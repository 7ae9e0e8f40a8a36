"""Recognizes two overlapping cleanups that leave the right data, and only miscount what they removed."""

from __future__ import annotations

from itertools import zip_longest
from typing import Final

from pyredis_cluster.finders.command_sets import SCANS
from pyredis_cluster.finders.judge.comparison import iter_leaves
from pyredis_cluster.finders.judge.paused_call import PausedCall
from pyredis_cluster.finders.record.key_states import KeyState
from pyredis_cluster.finders.record.runs import Call, filter_reads, keys_written_by

_RANGES: Final = frozenset({"lrange", "zrange", "zrangebyscore", "zrevrange", "zrevrangebyscore", "xrange"})
_SIZES: Final = frozenset({"scard", "hlen", "llen", "zcard", "zcount", "xlen"})
_SURVEYS: Final = SCANS | _RANGES | _SIZES | {"keys", "smembers", "hkeys"}
"""The commands with which a cleanup finds out what, or how much, there is to remove."""


def has_only_miscounted(paused: PausedCall) -> bool:
    """Return whether both calls only remove data and count it, and the overlap leaves the right data."""
    if not paused.outcome.has_serial_data():
        return False
    if any(call.error or call.returns_error for call in paused.run.calls):
        return False
    serial = paused.overlap.serial
    return all(
        _is_counting_cleanup(serial[number][0].calls[number], serial[1 - number][0].calls[number])
        for number in (0, 1)
    )


def _is_counting_cleanup(when_first: Call, when_second: Call) -> bool:
    """Return whether a call's results in the two serial orders differ only in how much it has removed."""
    if not _surveys_data(when_first):
        return False
    parts = zip_longest(iter_leaves(when_first.result), iter_leaves(when_second.result))
    differences = [(first, second) for first, second in parts if first != second]
    removed_count = _count_removed(when_first)
    for first, second in differences:
        # True is no count: it tells a caller that it has won.
        if type(first) is not int or type(second) is not int:
            return False
        if not 0 < first - second <= removed_count or _is_stored_number(first, when_first):
            return False
    return bool(differences)


def _surveys_data(call: Call) -> bool:
    """Return whether a call looks for things to remove, unlike one that redeems the code that it is given."""
    commands = {sent.command for sent in call.requests}
    return not commands.isdisjoint(_SURVEYS) or commands >= {"hgetall", "hdel"}


def _is_stored_number(number: int, call: Call) -> bool:
    """Return whether a call has read this number as a value, or as the next element of a queue."""
    text = b"%d" % number
    return any(
        read.reply == text or (read.command in _RANGES and read.reply == (text,))
        for read in filter_reads(call.requests)
    )


def _count_removed(call: Call) -> int:
    """Return the number of strings and elements that a call has removed, or 0 if it has also stored data."""
    counts = [
        _count_elements(call.before[key]) - _count_elements(call.after[key])
        for key in keys_written_by(call.requests)
        if call.before[key] != call.after[key]
    ]
    return sum(counts) if all(count > 0 for count in counts) else 0


def _count_elements(state: KeyState | None) -> int:
    if state is None:
        return 0
    return 1 if state.type == "string" else state.size
