"""Two orders of the elements of a dict: one for uniform random picks in O(1), one for SCAN.

Random picks need a list without holes, so a removal there moves the last element into the hole. SCAN needs an
order in which no element ever moves: `Walk` numbers the elements, and a cursor is a number. An element that
exists during a whole scan is returned exactly once, whatever is added or removed meanwhile, and any
connection can use a cursor.

Both orders are created when they are first needed. From then on, the database, hash or set that owns the dict
must report each added and removed element.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left
from collections.abc import Iterable
from itertools import chain, compress
from typing import Final

from pyredis_cluster.keyspace.chores import Table
from pyredis_cluster.system import Random

_STALE_ENTRIES: Final = 64
"""A walk's lists are rebuilt when the removed elements in them outnumber the others by more than this."""


class Walk:
    """The elements for SCAN, in the order in which they were added, numbered from 1.

    SCAN returns them from the newest to the oldest. New elements get higher numbers than any existing cursor,
    so a scan that has begun does not see them. Removed elements stay in the list `elements` until they make
    up more than half of it; then the list is compacted. Creating a `Walk` only copies the elements to that
    list.
    """

    __slots__ = ("_numbers", "_offset", "_removed_below", "_stale_count", "elements")

    def __init__(self, elements: Iterable[bytes]) -> None:
        self.elements = list(elements)
        self._numbers = array("Q")
        """The cursor numbers of the leading items of `elements`, which survived the last compaction."""
        self._offset = 1
        """For an element added since the last compaction, its cursor number is its index plus this offset."""
        self._removed_below: dict[bytes, int] = {}
        """Maps each removed element to the length of `elements` at its removal.

        An occurrence below that index is outdated; one at or above it means that the element was added again.
        """
        self._stale_count = 0

    @property
    def next_number(self) -> int:
        """The number that the next added element will get. All cursors so far are lower."""
        return len(self.elements) + self._offset

    def add(self, element: bytes) -> None:
        """Give the next number to an element that was just added to the dict. O(1)."""
        self.elements.append(element)

    def discard(self, element: bytes) -> None:
        """Remove an existing element, so that no scan returns it any more. Amortised O(1)."""
        self._removed_below[element] = size = len(self.elements)
        self._stale_count += 1
        if 2 * self._stale_count > size + _STALE_ENTRIES:
            self._drop_outdated()

    def scan(self, cursor: int, count: int) -> tuple[int, list[bytes]]:
        """One step of SCAN: the next cursor (0 at the end), and at most `count` elements. O(count + log n).

        Elements are numbered in the order in which they were added. Cursor 0 starts with the newest elements;
        any other cursor continues with the elements whose numbers are below it.
        """
        numbers, end = self._numbers, len(self.elements)
        if cursor - self._offset >= len(numbers):
            end = min(cursor - self._offset, end)
        elif cursor:
            end = bisect_left(numbers, cursor)
        start = max(end - count, 0)
        found = self.elements[start:end]
        if self._stale_count:
            found = list(compress(found, self._are_current(found, start)))
        if not start:
            return 0, found
        return numbers[start] if start < len(numbers) else start + self._offset, found

    def random(self, random: Random) -> bytes:
        """A uniformly random element; there must be one. It takes two tries on average, at most."""
        elements = self.elements
        while True:
            index = int(random.random() * len(elements))
            if index >= self._removed_below.get(elements[index], 0):
                return elements[index]

    def tables(self) -> list[Table]:
        """The internal lists and dicts that hold the elements, so that they can be freed in steps."""
        return [self.elements, self._removed_below]

    def _are_current(self, elements: list[bytes], start: int) -> list[bool]:
        """For each of these elements, which begin at index `start`, whether it has not been removed."""
        removed_below = self._removed_below.get
        return [index >= removed_below(element, 0) for index, element in enumerate(elements, start)]

    def _drop_outdated(self) -> None:
        are_current = self._are_current(self.elements, 0)
        later_numbers = range(len(self._numbers) + self._offset, self.next_number)
        self._numbers = array("Q", compress(chain(self._numbers, later_numbers), are_current))
        self.elements = list(compress(self.elements, are_current))
        self._offset = later_numbers.stop - len(self.elements)
        self._removed_below = {}
        self._stale_count = 0


class ScanIndex:
    """An index of the keys of a dict, for SCAN and for random picks.

    `order` has the keys in no defined order. Creating the index and the first scan take O(n), changes and
    random picks O(1).
    """

    __slots__ = ("order", "position", "walk")

    def __init__(self, elements: Iterable[bytes], walk: Walk | None = None) -> None:
        """Index `elements`. Pass their existing SCAN order as `walk`, if any, to keep cursors valid."""
        self.order = list(elements)
        self.position = {element: place for place, element in enumerate(self.order)}
        self.walk = walk
        """The order for SCAN; None until a scan needs it."""

    def __len__(self) -> int:
        return len(self.order)

    def add(self, element: bytes) -> None:
        """Add an element that is not in the index."""
        self.position[element] = len(self.order)
        self.order.append(element)
        if self.walk is not None:
            self.walk.add(element)

    def discard(self, element: bytes) -> None:
        """Remove an element, if it is in the index."""
        place = self.position.pop(element, None)
        if place is None:
            return
        last = self.order.pop()
        if place < len(self.order):
            self.order[place] = last
            self.position[last] = place
        if self.walk is not None:
            self.walk.discard(element)

    def tables(self) -> list[Table]:
        """The internal lists and dicts that hold the elements, so that they can be freed in steps."""
        return [self.order, self.position, *(self.walk.tables() if self.walk is not None else ())]

    def random(self, random: Random) -> bytes:
        """A uniformly random element; the index must not be empty."""
        # `randrange` would take twice as long. `random()` is uniform enough, within the precision of a
        # double.
        order = self.order
        return order[int(random.random() * len(order))]

    def sample(self, random: Random, count: int) -> list[bytes]:
        """`count` uniformly random elements, possibly with repetitions; the index must not be empty."""
        order, draw, size = self.order, random.random, len(self.order)
        return [order[int(draw() * size)] for _ in range(count)]

    def scan(self, cursor: int, count: int) -> tuple[int, list[bytes]]:
        """The next cursor, and up to `count` elements. Cursor 0 starts a scan, and is returned at its end."""
        if self.walk is None:
            if not cursor and count >= len(self.order):
                return 0, self.order.copy()
            self.walk = Walk(self.order)
        return self.walk.scan(cursor, count)
