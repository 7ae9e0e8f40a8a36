"""Follows how Redis would lay out an array, for ARINFO and MEMORY USAGE. No element is stored here.

The indexes are divided into slices. A sparse slice lists its few elements; a dense one has a window with a
place for each index. A directory finds the slices: a flat table at first, blocks of slices for high indexes.

Source: the replies of ARINFO FULL of Redis 8.8.
"""

from __future__ import annotations

from collections import Counter
from copy import copy
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.limits import EncodingLimits
    from pyredis_cluster.keyspace.types.order import Order

_SLICES_PER_BLOCK = 2048
_LEAST_LIST = 4
_LEAST_WINDOW = 8
_LEAST_BLOCKS = 4
_POINTER_BYTES = 8
_SLICE_BYTES = 24


class Slice(NamedTuple):
    """A slice with `used` of `capacity` places. `start` is the first index of its window; None if sparse."""

    used: int
    capacity: int
    start: int | None = None


class ArrayLayout:
    """The slices of one array, by their numbers."""

    __slots__ = ("_places", "blocks", "directory_size", "slice_size", "slices")

    def __init__(self, slice_size: int) -> None:
        self.slice_size = slice_size
        self.slices: dict[int, Slice] = {}
        self.directory_size = 0
        self.blocks: Counter[int] | None = None
        """The number of slices in each block; None while the directory is flat."""
        self._places = 0

    def added(self, index: int, indexes: Order[int], limits: EncodingLimits) -> None:
        """Note a new element. `indexes` are all that are in use, including `index`."""
        number = index // self.slice_size
        if number not in self.slices:
            self.slices[number] = Slice(0, 0)
            self._enter(number)
        used, capacity, start = self.slices[number]
        used += 1
        base = number * self.slice_size
        if start is None and used <= limits.array_sparse_kmax:
            if used > capacity:
                capacity = min(max(2 * capacity, _LEAST_LIST), limits.array_sparse_kmax)
        elif start is None:
            # The window is made for the earlier elements, and then grows for the new one.
            place = indexes.bisect_left(base)
            earlier = [each for each in indexes[place : place + used] if each != index] or [index]
            capacity = max(_power_of_two(earlier[-1] - earlier[0] + 1), _LEAST_WINDOW)
            start = min(earlier[0], base + self.slice_size - capacity)
        if start is not None and index < start:
            end = start + capacity
            capacity = _power_of_two(end - index)
            start = max(end - capacity, base)
        elif start is not None and index >= start + capacity:
            capacity = _power_of_two(index - start + 1)
        if start is not None:
            capacity = min(capacity, self.slice_size)
            start = min(start, base + self.slice_size - capacity)
        self._put(number, Slice(used, capacity, start))

    def removed(self, index: int, indexes: Order[int], limits: EncodingLimits) -> None:
        """Note a deleted element. `indexes` are those that are still in use."""
        number = index // self.slice_size
        used, capacity, start = self.slices[number]
        used -= 1
        if not used:
            self._places -= self.slices.pop(number).capacity
            self._leave(number, indexes[-1] // self.slice_size if len(indexes) else 0)
            return
        most = limits.array_sparse_kmax
        if start is not None and most and used <= limits.array_sparse_kmin and capacity > most:
            capacity, start = max(used, _LEAST_LIST), None
        self._put(number, Slice(used, capacity, start))

    def _put(self, number: int, changed: Slice) -> None:
        self._places += changed.capacity - self.slices[number].capacity
        self.slices[number] = changed

    def _enter(self, number: int) -> None:
        if self.blocks is not None:
            self.blocks[number // _SLICES_PER_BLOCK] += 1
        elif number >= _SLICES_PER_BLOCK:
            self.blocks = Counter(each // _SLICES_PER_BLOCK for each in self.slices)
            self.directory_size = _LEAST_BLOCKS
        needed = number + 1 if self.blocks is None else len(self.blocks)
        self.directory_size = max(self.directory_size, _power_of_two(needed))

    def _leave(self, number: int, highest: int) -> None:
        if self.blocks is None:
            self.directory_size = _power_of_two(highest + 1)
            return
        block = number // _SLICES_PER_BLOCK
        self.blocks[block] -= 1
        if not self.blocks[block]:
            del self.blocks[block]

    def copy(self) -> ArrayLayout:
        """An independent copy. O(slices)."""
        made = copy(self)
        made.slices, made.blocks = dict(self.slices), copy(self.blocks)
        return made

    def memory_bytes(self) -> int:
        """An estimate of the bytes of the slices and the directory. O(1)."""
        pointers = self._places + self.directory_size + len(self.blocks or ()) * _SLICES_PER_BLOCK
        return pointers * _POINTER_BYTES + len(self.slices) * _SLICE_BYTES


def _power_of_two(least: int) -> int:
    return 1 << (least - 1).bit_length()
