"""Estimates the memory that the data takes, while a memory limit is set.

The size of a key is what Redis would use for its name, its value, and its share of the hash tables. It is
updated after every change. Containers keep a tally of their elements for that, so nothing is sampled.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from pyredis_cluster.keyspace.types.sizes import DICT_ENTRY_BYTES, SLOT_ENTRY_BYTES, string_bytes

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.database import Database
    from pyredis_cluster.keyspace.keyspace import Keyspace
    from pyredis_cluster.keyspace.types.value import Value

_BUCKET_BYTES = 8
"""The size of one hash table bucket.

The estimate counts one bucket per entry. A table may have more, but Redis delays growing its tables while
there is a memory limit.
"""
_TABLE_SHARE_BYTES = DICT_ENTRY_BYTES + _BUCKET_BYTES


def key_bytes(db: Database, key: bytes, value: Value) -> int:
    """The bytes that Redis would use for `key`: its name, its value, and its entries in hash tables."""
    size = _TABLE_SHARE_BYTES + string_bytes(key) + value.counted_bytes()
    if key in db.expires:
        size += _TABLE_SHARE_BYTES
    if db.slot_keys is not None:
        size += SLOT_ENTRY_BYTES
    return size


class MemoryLedger:
    """The estimated memory of each key in one keyspace, in bytes, and the sum `total`.

    `when_above` is called whenever the sum exceeds `alarm_bytes` after a change.
    """

    def __init__(self, keyspace: Keyspace, when_above: Callable[[], None]) -> None:
        """Add up the estimated sizes of all existing keys. O(keys and their elements)."""
        self._keyspace = keyspace
        self._when_above = when_above
        self.alarm_bytes = 0
        self.total = 0
        for db in keyspace.databases:
            db.forget_sizes()
            db.sizes.update((key, key_bytes(db, key, value)) for key, value in db.values.items())
            self.total += sum(db.sizes.values())

    def note(self, db: Database, key: bytes) -> None:
        """Update the size of `key` after it was added or changed. Amortised O(1)."""
        value = db.values.get(key)
        if value is None:
            return
        size = key_bytes(db, key, value)
        self.total += size - db.sizes.get(key, 0)
        db.sizes[key] = size
        if self.total > self.alarm_bytes:
            self._when_above()

    def forget(self, db: Database, key: bytes) -> None:
        """Subtract the bytes of `key`, which was deleted."""
        self.total -= db.sizes.pop(key, 0)

    def forget_all(self, db: Database) -> None:
        """Subtract the bytes of all keys of `db`, which were deleted. O(n)."""
        self.total -= sum(db.sizes.values())

    def close(self) -> None:
        """Drop the sizes and tallies when the limit is removed, so that writes get cheaper again. O(keys)."""
        for db in self._keyspace.databases:
            db.forget_sizes()
            for value in db.values.values():
                value.stop_counting()
