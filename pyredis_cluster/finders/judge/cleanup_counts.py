"""Recognizes two overlapping cleanups that leave the right data, and only miscount what they removed."""

from __future__ import annotations

from itertools import zip_longest

from pyredis_cluster.finders.judge.comparison import iter_leaves
from pyredis_cluster.finders.judge.paused_call import PausedCall
from pyredis_cluster.finders.record.key_states import KeyState
from pyredis_cluster.finders.record.runs import Call, filter_reads, keys_written_by
from pyredis_cluster.finders.values import Value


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
    parts = zip_longest(iter_leaves(when_first.result), iter_leaves(when_second.result))
    differences = [(first, second) for first, second in parts if first != second]
    if not differences:
        return False
    return all(_may_be_count(first, when_first) and second == 0 for first, second in differences)


def _may_be_count(value: Value, call: Call) -> bool:
    """Return whether a part of a call's result may be the number of things that the call has removed.

    True is no count: it tells a caller that it has won, as when it redeems a code. Nor is a stored number,
    such as the code's amount. It is a bug if two callers get either.
    """
    if type(value) is not int:
        return False
    if any(read.reply == b"%d" % value for read in filter_reads(call.requests)):
        return False
    removed_counts = [
        _count_elements(call.before[key]) - _count_elements(call.after[key])
        for key in keys_written_by(call.requests)
        if call.before[key] != call.after[key]
    ]
    only_removes = all(count > 0 for count in removed_counts)
    return only_removes and 0 < value <= sum(removed_counts)


def _count_elements(state: KeyState | None) -> int:
    if state is None:
        return 0
    return 1 if state.type == "string" else state.size
