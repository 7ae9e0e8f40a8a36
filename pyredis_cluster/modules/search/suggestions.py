"""The value of a key with suggestions for completion (FT.SUGADD)."""

from __future__ import annotations

import heapq
import math
from collections.abc import Iterator, Sequence
from itertools import takewhile
from typing import NamedTuple, Self

from sortedcontainers import SortedDict

from pyredis_cluster.keyspace.types.module_value import Field, Fields, ModuleValue
from pyredis_cluster.keyspace.types.sizes import OBJECT_BYTES, string_bytes
from pyredis_cluster.modules.search.index.vectors import rounded
from pyredis_cluster.modules.search.text.words import distances_of_prefixes

_SCORE_OF_EQUAL = 2.0**31


class Suggestion(NamedTuple):
    """A text with its score. An empty payload is none."""

    text: bytes
    score: float
    payload: bytes


def _folded(text: bytes) -> str:
    return text.decode("utf-8", "replace").lower()


class Suggestions(ModuleValue):
    """Suggestions, ordered by their texts in lower case."""

    __slots__ = ("_entries",)

    type_name = b"trietype0"
    rdb_name = "trietype0"
    rdb_version = 1
    allows_copy = False

    def __init__(self) -> None:
        self.lru = 0
        self._entries = SortedDict()

    def __len__(self) -> int:
        return len(self._entries)

    def get(self, text: bytes) -> Suggestion | None:
        """The suggestion with exactly this text."""
        found: Suggestion | None = self._entries.get((_folded(text), text))
        return found

    def put(self, text: bytes, score: float, payload: bytes) -> None:
        """Add or replace a suggestion. O(log n)."""
        self._entries[_folded(text), text] = Suggestion(text, rounded([score], b"FLOAT32")[0], payload)

    def delete(self, text: bytes) -> bool:
        """Remove a suggestion. Returns whether it existed."""
        return self._entries.pop((_folded(text), text), None) is not None

    def best(self, prefix: bytes, count: int, *, is_fuzzy: bool) -> list[Suggestion]:
        """The best completions, with scores that favour short ones. O(completions); O(n) if fuzzy."""
        wanted, entries = _folded(prefix), self._entries
        keys = (
            entries
            if is_fuzzy
            else takewhile(lambda key: key[0].startswith(wanted), entries.irange((wanted,)))
        )
        found = []
        for folded, text in keys:
            distance = min(distances_of_prefixes(wanted, folded[: len(wanted) + 1], 1)) if is_fuzzy else 0
            if distance <= 1:
                entry: Suggestion = entries[folded, text]
                score = _SCORE_OF_EQUAL if text == prefix else entry.score
                score *= math.exp(-2 * distance) / math.sqrt(1 + abs(len(folded) - len(wanted)))
                found.append(entry._replace(score=rounded([score], b"FLOAT32")[0]))
        return heapq.nlargest(count, found, key=lambda each: each.score)

    def copy(self) -> Self:
        made = type(self)()
        made._entries = self._entries.copy()
        return made

    def memory_bytes(self, samples: int = 5) -> int:
        return OBJECT_BYTES + sum(
            string_bytes(each.text + each.payload) + 8 for each in self._entries.values()
        )

    def digest_parts(self) -> Iterator[Sequence[bytes]]:
        return ([text, b"%r" % score, payload] for text, score, payload in self._entries.values())

    def rdb_fields(self) -> Iterator[Sequence[Field]]:
        yield [len(self)]
        for text, score, payload in self._entries.values():
            yield [text + b"\0", score, payload + b"\0"]

    @classmethod
    def load(cls, fields: Fields) -> Self:
        """The value in RDB data. Raises ValueError."""
        made = cls()
        for _ in range(fields.number()):
            made.put(fields.string()[:-1], fields.double(), fields.string()[:-1])
        return made
