"""Recognizes two calls that have both missed a cache, and have both filled it.

A lock or an idempotency key sends the same requests: a GET that finds nothing, and then a SET with a TTL.
The difference shows in the second call of a serial order, which is called the *hit* here.
"""

from __future__ import annotations

from pyredis_cluster.finders.judge.comparison import is_like, leaves_of
from pyredis_cluster.finders.judge.outcome import answer_of, is_miss
from pyredis_cluster.finders.judge.paused_call import PausedCall
from pyredis_cluster.finders.record.runs import Call, Sent, writes_to
from pyredis_cluster.finders.values import Value


def looks_like_cache_fill(paused: PausedCall) -> bool:
    """Whether both calls have missed a value, where a hit would only have saved work."""
    if not all(is_miss(read) for read in paused.stale_reads):
        return False
    if not all(_is_filled(paused, key) for key in paused.stale_keys):
        return False
    hit = paused.when_second[0]
    if answer_of(hit) != answer_of(paused.when_first[0]):
        return False  # A lock refuses the second caller.
    other_keys = set(paused.outcome.damaged) - paused.stale_keys
    if _returns_value_of(hit, paused.stale_keys) or writes_to(other_keys, hit.requests):
        # A cache may count its hits and misses.
        return all(_adds_one(write) for write in writes_to(other_keys, paused.run.requests))
    if other_keys:
        return False  # An idempotency key guards other writes.
    return is_like(hit.result, [miss.result for miss in paused.when_first])


def is_surely_cache_fill(paused: PausedCall) -> bool:
    """Whether a cache is the only explanation. Different results may be two payments, or two renderings."""
    if not looks_like_cache_fill(paused):
        return False
    if paused.call.result == paused.other.result:
        return True
    return all(paused.caches.has_name_of_cache(key) for key in paused.stale_keys)


def _is_filled(paused: PausedCall, key: bytes) -> bool:
    """Whether a key ends as a cache entry, with the value of a serial order."""
    state = paused.outcome.final_state(key)
    return paused.caches.is_cache(key, state) and paused.outcome.has_serial_value(key)


def _returns_value_of(call: Call, keys: set[bytes]) -> bool:
    """Whether the result of a call contains a part of the replies about these keys."""
    replies = tuple(sent.reply for sent in call.requests if keys.intersection(sent.keys))
    return bool(_telling_parts(replies) & _telling_parts(call.result))


def _telling_parts(value: Value) -> set[Value]:
    """The numbers and strings in a value. Empty parts and booleans would be equal by chance."""
    return {leaf for leaf in leaves_of(value) if leaf and leaf is not True}


def _adds_one(write: Sent) -> bool:
    if write.command in ("incrby", "hincrby"):
        return write.arguments[-1] == b"1"
    return write.command == "incr"
