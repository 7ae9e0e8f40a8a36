"""The tables that find documents by a term, a tag or a range. Documents are named by their numbers."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from itertools import takewhile
from typing import Any, Generic, NamedTuple, TypeVar

from sortedcontainers import SortedDict, SortedList

_T = TypeVar("_T")


class Posting(NamedTuple):
    """A term in a document: how often it counts, a bit for each text field that has it, and its positions."""

    frequency: int
    fields: int
    positions: tuple[int, ...]


class Terms(Generic[_T]):
    """For each term, what is known of it in each document that has it."""

    def __init__(self) -> None:
        self.documents: dict[bytes, dict[int, _T]] = SortedDict()
        """Sorted by term."""
        self._terms: dict[int, tuple[bytes, ...]] = {}
        self._records = 0

    def __len__(self) -> int:
        """The number of pairs of a term and a document."""
        return self._records

    def put(self, document: int, terms: dict[bytes, _T]) -> None:
        """Add the terms of a document. O(terms), and O(log n) for each new one."""
        documents = self.documents
        for term, facts in terms.items():
            if term in documents:
                documents[term][document] = facts
            else:
                documents[term] = {document: facts}
        self._terms[document] = tuple(terms)
        self._records += len(terms)

    def remove(self, document: int) -> None:
        """Remove the terms of a document, if it has any."""
        for term in self._terms.pop(document, ()):
            self._records -= 1
            del self.documents[term][document]
            if not self.documents[term]:
                del self.documents[term]

    def beginning_with(self, prefix: bytes) -> Iterator[bytes]:
        """The terms with this prefix, in order. O(log n) to find the first."""
        ordered: Any = self.documents
        return takewhile(lambda term: term.startswith(prefix), ordered.irange(prefix))


class Tags(Terms[None]):
    """The tags of one field."""

    def add(self, document: int, tags: Iterable[bytes]) -> None:
        """Add the tags of a document."""
        self.put(document, dict.fromkeys(tags))


class Numbers:
    """The numbers of one field, in order."""

    def __init__(self) -> None:
        self.of_document: dict[int, Sequence[float]] = {}
        self._ordered = SortedList()

    def __len__(self) -> int:
        return len(self._ordered)

    def add(self, document: int, numbers: Sequence[float]) -> None:
        """Add the numbers of a document. O(log n) for each."""
        self.of_document[document] = numbers
        for number in numbers:
            self._ordered.add((number, document))

    def remove(self, document: int) -> None:
        """Remove the numbers of a document, if it has any."""
        for number in self.of_document.pop(document, ()):
            self._ordered.remove((number, document))

    def count_between(self, low: float, high: float) -> int:
        """How many numbers are from `low` to `high`. O(log n)."""
        return max(int(self._ordered.bisect((high, math.inf)) - self._ordered.bisect((low, 0))), 0)

    def between(self, low: float, high: float) -> set[int]:
        """The documents with a number from `low` to `high`."""
        return {document for _, document in self._ordered.irange((low, 0), (high, math.inf))}


class Points:
    """The points of one GEO field, ordered by latitude."""

    def __init__(self) -> None:
        self.of_document: dict[int, Sequence[tuple[float, float]]] = {}
        self.latitudes = Numbers()

    def __len__(self) -> int:
        return len(self.latitudes)

    def add(self, document: int, points: Sequence[tuple[float, float]]) -> None:
        """Add the points of a document, each a longitude and a latitude."""
        self.of_document[document] = points
        self.latitudes.add(document, [latitude for _, latitude in points])

    def remove(self, document: int) -> None:
        """Remove the points of a document, if it has any."""
        self.of_document.pop(document, None)
        self.latitudes.remove(document)
