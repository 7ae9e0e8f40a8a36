"""Deletes the keys of slots that have moved to another node, or whose import has failed."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState

_KEYS_AT_ONCE = 1000
_NO_EVENT = 0


def trim_slots(server: ServerState, slots: Collection[int], *, unlinks: bool = False) -> int:
    """Delete the keys of `slots` in all databases. Returns their number. O(slots + keys).

    With `unlinks`, replicas and the AOF get UNLINK commands; otherwise the caller propagates the deletions.
    WATCH and client-side caching notice them, but no keyspace event is published, since the keys still exist
    in the cluster.
    """
    before = server.keyspace.key_count()
    for db in server.keyspace.databases:
        for slot in slots if db.values else ():
            keys = db.keys_in_slot(slot, db.count_keys_in_slot(slot))
            for start in range(0, len(keys), _KEYS_AT_ONCE):
                some = keys[start : start + _KEYS_AT_ONCE]
                for key in some:
                    db.discard(key)
                    db.changed(key, _NO_EVENT, b"del")
                if server.recorder is not None:
                    server.recorder.note_keys("dropped", db.index, some, len(some))
                if unlinks:
                    server.settle(db.index, [b"UNLINK", *some])
    return before - server.keyspace.key_count()
