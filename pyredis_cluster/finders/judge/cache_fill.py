"""Recognizes two calls that have both missed a cache, and have both filled it.

A lock or an idempotency key sends the same requests: a GET that finds nothing, and then a SET with a TTL. The
difference shows when the calls run one after the other: with a cache, the second call gets the same result.
"""

from __future__ import annotations

from pyredis_cluster.finders.judge.comparison import iter_leaves, matches_samples
from pyredis_cluster.finders.judge.outcome import is_miss, success_indicator
from pyredis_cluster.finders.judge.paused_call import PausedCall
from pyredis_cluster.finders.record.runs import Call, SentRequest, filter_writes_to
from pyredis_cluster.finders.values import Value


def looks_like_cache_fill(paused: PausedCall) -> bool:
    """Return whether both overlapping calls seem to have missed a cache and filled it.

    That only duplicates work, and is not a bug. A lock or an idempotency key sends the same requests. It is
    recognized by the call behaving differently when it runs after the other call.
    """
    if not all(is_miss(read) for read in paused.stale_reads):
        return False
    if not all(_ends_as_cache_entry(paused, key) for key in paused.stale_keys):
        return False
    second_call = paused.when_second[0]
    if success_indicator(second_call) != success_indicator(paused.when_first[0]):
        return False  # A lock refuses the second caller.
    other_damaged_keys = set(paused.outcome.damaged) - paused.stale_keys
    returns_cached_value = _returns_stored_value(second_call, paused.stale_keys)
    if returns_cached_value or filter_writes_to(other_damaged_keys, second_call.requests):
        # A cache may count its hits and misses.
        other_writes = filter_writes_to(other_damaged_keys, paused.run.requests)
        return all(_increments_by_one(write) for write in other_writes)
    if other_damaged_keys:
        return False  # An idempotency key guards other writes.
    return matches_samples(second_call.result, [first_call.result for first_call in paused.when_first])


def is_surely_cache_fill(paused: PausedCall) -> bool:
    """Return whether the two calls have certainly only filled a cache twice, and have not, say, paid twice.

    This is stricter than `looks_like_cache_fill`. Both calls must also return the same value, or the keys
    must have "cache" in their names or be declared as caches.
    """
    if not looks_like_cache_fill(paused):
        return False
    if paused.call.result == paused.other.result:
        return True
    return all(paused.caches.has_cache_name(key) for key in paused.stale_keys)


def _ends_as_cache_entry(paused: PausedCall, key: bytes) -> bool:
    """Return whether a key looks like a cache entry, and ends as if the calls had run one after the other."""
    state = paused.outcome.final_state(key)
    return paused.caches.is_cache(key, state) and paused.outcome.has_serial_value(key)


def _returns_stored_value(call: Call, keys: set[bytes]) -> bool:
    """Return whether a call's result contains data that it read from these keys."""
    replies = tuple(sent.reply for sent in call.requests if keys.intersection(sent.keys))
    return bool(_distinctive_parts(replies) & _distinctive_parts(call.result))


def _distinctive_parts(value: Value) -> set[Value]:
    """Return the numbers and strings in a value, without zeros, empty strings and booleans."""
    return {leaf for leaf in iter_leaves(value) if leaf and leaf is not True}


def _increments_by_one(write: SentRequest) -> bool:
    if write.command in ("incrby", "hincrby"):
        return write.arguments[-1] == b"1"
    return write.command == "incr"
