"""Recognizes two calls that have both missed a cache, and have both filled it.

A lock or an idempotency key sends the same requests: a GET that finds nothing, and then a SET with a TTL.
The difference shows in the second call of a serial order, which is called the *hit* here.
"""

from __future__ import annotations

from pyredis_cluster.finders.judge.comparison import iter_leaves, matches_samples
from pyredis_cluster.finders.judge.outcome import is_miss, success_indicator
from pyredis_cluster.finders.judge.paused_call import PausedCall
from pyredis_cluster.finders.record.runs import Call, Sent, filter_writes_to
from pyredis_cluster.finders.values import Value


def looks_like_cache_fill(paused: PausedCall) -> bool:
    """Return whether both calls missed a cache and filled it, so that only work was duplicated."""
    if not all(is_miss(read) for read in paused.stale_reads):
        return False
    if not all(_ends_as_cache_entry(paused, key) for key in paused.stale_keys):
        return False
    hit = paused.when_second[0]
    if success_indicator(hit) != success_indicator(paused.when_first[0]):
        return False  # A lock refuses the second caller.
    other_keys = set(paused.outcome.damaged) - paused.stale_keys
    if _returns_stored_value(hit, paused.stale_keys) or filter_writes_to(other_keys, hit.requests):
        # A cache may count its hits and misses.
        return all(_increments_by_one(write) for write in filter_writes_to(other_keys, paused.run.requests))
    if other_keys:
        return False  # An idempotency key guards other writes.
    return matches_samples(hit.result, [miss.result for miss in paused.when_first])


def is_surely_cache_fill(paused: PausedCall) -> bool:
    """Return whether the calls can only be a cache fill, and not, say, two payments."""
    if not looks_like_cache_fill(paused):
        return False
    if paused.call.result == paused.other.result:
        return True
    return all(paused.caches.has_cache_name(key) for key in paused.stale_keys)


def _ends_as_cache_entry(paused: PausedCall, key: bytes) -> bool:
    """Return whether a key ends as a cache entry, with the value of a serial order."""
    state = paused.outcome.final_state(key)
    return paused.caches.is_cache(key, state) and paused.outcome.has_serial_value(key)


def _returns_stored_value(call: Call, keys: set[bytes]) -> bool:
    """Return whether a call's result contains data that it read from these keys."""
    replies = tuple(sent.reply for sent in call.requests if keys.intersection(sent.keys))
    return bool(_distinctive_parts(replies) & _distinctive_parts(call.result))


def _distinctive_parts(value: Value) -> set[Value]:
    """Return the numbers and strings in a value, without empty ones and booleans."""
    return {leaf for leaf in iter_leaves(value) if leaf and leaf is not True}


def _increments_by_one(write: Sent) -> bool:
    if write.command in ("incrby", "hincrby"):
        return write.arguments[-1] == b"1"
    return write.command == "incr"
