"""SCAN and random picks for a `SplitTable`. Each part is indexed when it is first needed.

A scan visits the parts in order, and the table's `first` dict last. So a scan that has begun before the table
was split goes on with its cursor: it only misses keys that were added since.
"""

from __future__ import annotations

from typing import Final

from pyredis_cluster.keyspace.chores import Table
from pyredis_cluster.keyspace.scan_index import Walk
from pyredis_cluster.keyspace.split_table import PARTS, SplitTable
from pyredis_cluster.keyspace.types.value import Value
from pyredis_cluster.system import Random

_MOST_STEPS: Final = 200
"""Limits the time that one SCAN spends on skipping removed keys. It may then return no key at all."""


class SplitIndex:
    """An index of the keys of a `SplitTable`, whose owner must report each added and removed key.

    Cursors up to `_first_cursor` are positions in the `first` dict. The higher ones encode the number of a
    part and a position in it.
    """

    __slots__ = ("_first_cursor", "_first_keys", "_first_walk", "_table", "_walks")

    def __init__(self, table: SplitTable[Value], walk: Walk | None = None) -> None:
        """Index `table`. `walk` is the SCAN order from before the split, if any, whose cursors stay valid."""
        self._table = table
        self._first_walk = walk or Walk(table.first)
        """The SCAN order of `first`. It is never updated, so removed keys must be filtered out."""
        self._first_cursor = self._first_walk.next_number
        self._first_keys: list[bytes] = []
        """For random picks: the keys of `first`, and at most as many that were removed from it."""
        self._walks: dict[int, Walk] = {}

    def add(self, key: bytes) -> None:
        """Add a key that was just added to the table. O(1)."""
        if (walk := self._walks.get(hash(key) % PARTS)) is not None:
            walk.add(key)

    def discard(self, key: bytes) -> None:
        """Remove a key that was just removed from the table. Amortised O(1)."""
        # The key may have been in `first` instead. Removing it from a walk that lacks it does no harm.
        if (walk := self._walks.get(hash(key) % PARTS)) is not None:
            walk.discard(key)

    def tables(self) -> list[Table]:
        """The internal lists and dicts that hold the keys, so that they can be freed in steps."""
        walks = [self._first_walk, *self._walks.values()]
        return [self._first_keys, *(table for walk in walks for table in walk.tables())]

    def scan(self, cursor: int, count: int) -> tuple[int, list[bytes]]:
        """The next cursor, and up to `count` keys. Cursor 0 starts a scan, and is returned at its end."""
        found: list[bytes] = []
        if not cursor or cursor > self._first_cursor:
            cursor = self._scan_parts(cursor, count, found)
        if cursor <= self._first_cursor:
            cursor = self._scan_first(cursor, count, found)
        return cursor, found

    def _scan_parts(self, cursor: int, count: int, found: list[bytes]) -> int:
        """Fill `found` with up to `count` keys of the parts. Returns the next cursor."""
        base = self._first_cursor + 1
        position, start = divmod(cursor - base, PARTS) if cursor else (0, 0)
        for number in range(start, PARTS):
            while self._table.parts[number]:
                if len(found) == count:
                    return base + position * PARTS + number
                position, more = self._walk_of(number).scan(position, count - len(found))
                found += more
                if not position:
                    break
            position = 0
        return self._first_cursor

    def _scan_first(self, cursor: int, count: int, found: list[bytes]) -> int:
        """Fill `found` with up to `count` keys of `first`. Returns the next cursor."""
        first = self._table.first
        if not first:
            return 0
        for _ in range(_MOST_STEPS):
            if not cursor or len(found) == count:
                break
            cursor, more = self._first_walk.scan(cursor, count - len(found))
            found += filter(first.__contains__, more)
        return cursor

    def random(self, random: Random) -> bytes:
        """A random key; the table must not be empty. As in Redis, not all keys are exactly as likely."""
        table = self._table
        if random.random() * len(table) < len(table.first):
            return self._random_of_first(random)
        number = int(random.random() * PARTS)
        while not table.parts[number]:
            number = (number + 1) % PARTS
        return self._walk_of(number).random(random)

    def sample(self, random: Random, count: int) -> list[bytes]:
        """`count` random keys, possibly with repetitions; the table must not be empty."""
        return [self.random(random) for _ in range(count)]

    def _random_of_first(self, random: Random) -> bytes:
        first = self._table.first
        if not len(first) <= len(self._first_keys) <= 2 * len(first):
            self._first_keys = list(first)
        keys = self._first_keys
        while (key := keys[int(random.random() * len(keys))]) not in first:
            pass
        return key

    def _walk_of(self, number: int) -> Walk:
        walk = self._walks.get(number)
        if walk is None:
            walk = self._walks[number] = Walk(self._table.parts[number])
        return walk
