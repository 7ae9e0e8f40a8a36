"""Finds the writes of a call that must not be lost, because the application cannot rebuild them."""

from __future__ import annotations

from pyredis_cluster.finders.command_sets import CONSUMING, PUBLISHES, PUSHES
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.record.runs import Call, SentRequest, keys_of


def lasting_writes(call: Call, caches: Caches) -> list[SentRequest]:
    """Return the requests of a call that publish a message, or change data which is not just a cache."""
    keys = _lasting_keys(call, caches)
    return [sent for sent in call.requests if _is_lasting(sent, keys, caches)]


def _is_lasting(sent: SentRequest, lasting_keys: set[bytes], caches: Caches) -> bool:
    """Return whether a request publishes a message, changes a queue, or writes one of `lasting_keys`."""
    if sent.command in PUBLISHES:
        return True
    if not sent.has_written:
        return False
    if sent.command in CONSUMING | PUSHES:
        # A queue may have a TTL, or be empty both before and after the call.
        return not all(caches.is_declared(key) for key in sent.keys)
    return bool(lasting_keys.intersection(sent.after))


def _lasting_keys(call: Call, caches: Caches) -> set[bytes]:
    """Return the keys of a call whose data the application could not rebuild.

    Caches are left out, and so are temporary keys, which exist neither before nor after the call.
    """
    keys_read_with_get = keys_of(sent for sent in call.requests if sent.command in ("get", "mget"))
    keys = set()
    for key, final_state in call.after.items():
        if key in keys_read_with_get and call.before[key] is None:
            continue  # The call has filled it after a miss, and the next call will do that again.
        state = final_state or call.before[key]
        if state is not None and not caches.is_cache(key, state):
            keys.add(key)
    return keys
