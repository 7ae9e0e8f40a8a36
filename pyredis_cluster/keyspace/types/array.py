"""Arrays: strings at 64-bit indexes, with gaps that cost no memory."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import TYPE_CHECKING, Final, Self

from pyredis_cluster.keyspace.types.array_layout import ArrayLayout
from pyredis_cluster.keyspace.types.order import Order, PlainOrder, has_outgrown, ordered
from pyredis_cluster.keyspace.types.value import Container

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.limits import EncodingLimits

MAX_INDEX: Final = (1 << 64) - 2
INLINE_BYTES: Final = 7
"""The longest string that Redis keeps in the pointer to it."""

_READ_AHEAD = 256
_HEADER_BYTES = 64


class Array(Container[bytes]):
    """An array. Read `elements` freely, but change it only with the methods, which take O(log n)."""

    __slots__ = ("_order", "cursor", "elements", "layout")

    type_name = b"array"

    def __init__(self, slice_size: int) -> None:
        self.tally = None
        self.elements: dict[int, bytes] = {}
        self.cursor = 0
        """The index that ARINSERT writes next; above MAX_INDEX if there is none left."""
        self.layout = ArrayLayout(slice_size)
        self._order: Order[int] = PlainOrder()

    def __len__(self) -> int:
        return len(self.elements)

    @property
    def span(self) -> int:
        """The highest index in use, plus one."""
        return self._order[-1] + 1 if self.elements else 0

    def set(self, index: int, element: bytes, limits: EncodingLimits) -> bool:
        """Store an element. Returns whether its place was empty."""
        is_new = index not in self.elements
        if self.tally is not None:
            if not is_new:
                self.tally.remove(self.elements[index])
            self.tally.add(element)
        self.elements[index] = element
        if is_new:
            self._order.add(index)
            if has_outgrown(self._order):
                self._order = ordered(self._order)
            self.layout.added(index, self._order, limits)
        return is_new

    def delete(self, index: int, limits: EncodingLimits) -> bool:
        """Delete an element. Returns whether there was one."""
        element = self.elements.pop(index, None)
        if element is None:
            return False
        if self.tally is not None:
            self.tally.remove(element)
        self._order.remove(index)
        self.layout.removed(index, self._order, limits)
        return True

    def items(self, first: int = 0, last: int = MAX_INDEX) -> Iterator[tuple[int, bytes]]:
        """The indexes and elements from `first` to `last` inclusive, backwards if `last` is lower."""
        order, elements = self._order, self.elements
        low, high = order.bisect_left(min(first, last)), order.bisect_left(max(first, last) + 1)
        starts = range(low, high, _READ_AHEAD)
        step = 1 if first <= last else -1
        for start in starts[::step]:
            for index in order[start : min(start + _READ_AHEAD, high)][::step]:
                yield index, elements[index]

    def backwards(self, newest: int) -> Iterator[bytes | None]:
        """The places from `newest` down, and after index 0 from the highest one again. Never ends."""
        while True:
            yield self.elements.get(newest)
            newest = (newest or self.span) - 1

    def restart(self, elements: list[bytes], limits: EncodingLimits) -> None:
        """Replace all elements by these, from index 0 on, and put the cursor behind them."""
        self.elements, self._order = {}, PlainOrder()
        self.tally = None
        self.layout = ArrayLayout(limits.array_slice_size)
        for index, element in enumerate(elements):
            self.set(index, element, limits)
        self.cursor = len(elements)

    def encoding(self) -> bytes:
        return b"sliced-array"

    def copy(self) -> Self:
        made = type(self)(self.layout.slice_size)
        made.elements, made.cursor = dict(self.elements), self.cursor
        made._order, made.layout = ordered(self._order), self.layout.copy()
        return made

    def memory_bytes(self, samples: int = 5) -> int:
        sizes = list(map(_outside_bytes, islice(self.elements.values(), samples or None)))
        return _HEADER_BYTES + self.layout.memory_bytes() + sum(sizes) * len(self) // max(len(sizes), 1)

    def counted_bytes(self) -> int:
        outside = self._sum_of(_outside_bytes, self.elements.values())
        return _HEADER_BYTES + self.layout.memory_bytes() + outside


def _outside_bytes(element: bytes) -> int:
    """The bytes that an element needs besides its place in a slice."""
    return len(element) + 8 if len(element) > INLINE_BYTES else 0
