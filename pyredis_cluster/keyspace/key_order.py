"""Puts keys into a given order, but only when a command is about to show their order."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TypeVar

_T = TypeVar("_T")


class KeyOrder:
    """The keys in `ranks` come first, by their rank. Each table of a database is sorted at most once."""

    __slots__ = ("_ranks", "_sorted")

    def __init__(self, ranks: Mapping[bytes, int]) -> None:
        self._ranks = ranks
        self._sorted: set[int | None] = set()

    def arranged(self, table: dict[bytes, _T], slot: int | None = None) -> dict[bytes, _T]:
        """A sorted copy of the table of a slot, or of all keys. From the second call on, `table` itself."""
        if slot in self._sorted:
            return table
        self._sorted.add(slot)
        rank_of, last = self._ranks.get, len(self._ranks)
        return {key: table[key] for key in sorted(table, key=lambda key: rank_of(key, last))}
