"""The documents that each part of a query finds.

A match lists its documents only when it has to. An intersection asks its smallest part for them, and lets the
others keep some, so that a selective query costs no more in a large index.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from itertools import chain

from pyredis_cluster.modules.search.index.tables import Posting


class Match:
    """Some documents, none of whose terms counts for the score. `size` is at least their number.

    `label` is the type that FT.PROFILE shows.
    """

    parts: Sequence[Match] = ()
    weight = 1.0
    has_positions = False

    def __init__(self, label: str, documents: Collection[int] = ()) -> None:
        self.label = label
        self._documents = documents
        self.size = len(documents)
        self.has: Callable[[int], bool] = documents.__contains__

    def documents(self) -> Collection[int]:
        """All documents, in any order."""
        return self._documents

    def parts_for(self, document: int) -> Sequence[Match]:
        """The parts that count for the score of one of the documents."""
        return self.parts

    def positions(self, document: int) -> Sequence[int]:
        """Where the words stand that have found one of the documents, in order."""
        return sorted(chain.from_iterable([part.positions(document) for part in self.parts_for(document)]))


class TagMatch(Match):
    """The documents with a tag. `total` is the number of documents with `term` in any field."""

    def __init__(self, term: bytes, documents: Collection[int], label: str = "TAG") -> None:
        super().__init__(label, documents)
        self.term = term
        self.total = len(documents)

    def frequency(self, document: int) -> int:
        """How often the term counts in one of the documents."""
        return 1


class TermMatch(TagMatch):
    """The documents with a term in one of the text fields that have a bit in `fields`."""

    has_positions = True

    def __init__(self, term: bytes, postings: dict[int, Posting], fields: int | None) -> None:
        super().__init__(term, postings, "TEXT")
        self._postings = postings
        self._is_filtered = fields is not None
        if fields is not None:
            self.has = lambda document: document in postings and postings[document].fields & fields != 0

    def documents(self) -> Collection[int]:
        return list(filter(self.has, self._postings)) if self._is_filtered else self._postings

    def frequency(self, document: int) -> int:
        return self._postings[document].frequency

    def positions(self, document: int) -> Sequence[int]:
        return self._postings[document].positions


class LazyMatch(Match):
    """Documents that can be tested one by one, and are listed only on demand."""

    def __init__(
        self, label: str, size: int, has: Callable[[int], bool], listed: Callable[[], Collection[int]]
    ) -> None:
        self.label, self.size, self.has, self._listed = label, size, has, listed

    def documents(self) -> Collection[int]:
        return self._listed()


class NegationMatch(LazyMatch):
    """The documents that `negated` lacks."""

    def __init__(self, negated: Match, everything: Collection[int]) -> None:
        def listed() -> Collection[int]:
            return set(everything).difference(negated.documents())

        super().__init__("NOT", len(everything), lambda document: not negated.has(document), listed)


class BonusMatch(Match):
    """All documents. Those of `wanted` get its score."""

    def __init__(self, wanted: Match, everything: Collection[int]) -> None:
        super().__init__("OPTIONAL", everything)
        self.parts = [wanted]
        self.has_positions = wanted.has_positions

    def parts_for(self, document: int) -> Sequence[Match]:
        return self.parts if self.parts[0].has(document) else ()


class UnionMatch(Match):
    """The documents of any part. With `counts_one`, only the first part that has a document scores it."""

    def __init__(self, parts: Sequence[Match], *, counts_one: bool = False) -> None:
        self.label, self.parts, self._counts_one = "UNION", parts, counts_one
        self.size = sum(part.size for part in parts)
        self.has_positions = any(part.has_positions for part in parts)
        self.has = lambda document: any(part.has(document) for part in parts)
        self._parts_of: dict[int, list[Match]] = {}

    def documents(self) -> Collection[int]:
        found: dict[int, list[Match]] = {}
        for part in self.parts:
            for document in part.documents():
                found.setdefault(document, []).append(part)
        self._parts_of, self.has = found, found.__contains__
        return found

    def parts_for(self, document: int) -> Sequence[Match]:
        parts = self._parts_of.get(document) or [part for part in self.parts if part.has(document)]
        return parts[:1] if self._counts_one else parts


class IntersectionMatch(Match):
    """The documents of all parts. With a `slop`, at most so many other words stand among theirs."""

    def __init__(self, parts: Sequence[Match], slop: float | None, in_order: bool) -> None:
        self._by_size = sorted(parts, key=lambda part: part.size)
        self.label, self.parts = "INTERSECT", parts if in_order else self._by_size
        self.size = self._by_size[0].size
        self.has_positions = any(part.has_positions for part in parts)
        self._slop, self._in_order = slop, in_order
        self.has = lambda document: (
            all(part.has(document) for part in self._by_size) and self._is_close(document)
        )

    def documents(self) -> Collection[int]:
        smallest, *others = self._by_size
        found = smallest.documents()
        for part in others:
            if (
                len(part.parts) * len(found) > part.size
            ):  # Listing it costs less than asking each of its parts.
                part.documents()
            found = list(filter(part.has, found))
        return found if self._slop is None else list(filter(self._is_close, found))

    def _is_close(self, document: int) -> bool:
        if self._slop is None:
            return True
        lists = list(filter(None, [part.positions(document) for part in self.parts]))
        return len(lists) < 2 or (_follow if self._in_order else _surround)(lists, self._slop)


def _follow(lists: Sequence[Sequence[int]], slop: float) -> bool:
    """Whether each list has a position after that of the one before, with at most `slop` among them."""
    cursors = [0] * len(lists)
    for first in lists[0]:
        last = first
        for number, positions in enumerate(lists[1:], 1):
            while cursors[number] < len(positions) and positions[cursors[number]] < last:
                cursors[number] += 1
            if cursors[number] == len(positions):
                return False
            last = positions[cursors[number]]
        if last - first - (len(lists) - 1) <= slop:
            return True
    return False


def _surround(lists: Sequence[Sequence[int]], slop: float) -> bool:
    """The same in any order."""
    latest: dict[int, int] = {}
    for position, number in sorted(
        [(position, number) for number, each in enumerate(lists) for position in each]
    ):
        latest[number] = position
        if len(latest) == len(lists) and 0 < position - min(latest.values()) <= slop + len(lists) - 1:
            return True
    return False
