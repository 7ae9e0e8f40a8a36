"""List values."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain
from operator import indexOf
from typing import Self

from pyredis_cluster.keyspace.types.listpack import EMPTY_LISTPACK_BYTES, entries_bytes, entry_bytes
from pyredis_cluster.keyspace.types.plain_nodes import ListFill, PlainNode, PlainQuicklist, quicklist_for
from pyredis_cluster.keyspace.types.quicklist import Quicklist, exceeds_node, node_limits
from pyredis_cluster.keyspace.types.sizes import OBJECT_BYTES, allocated_bytes
from pyredis_cluster.keyspace.types.value import Container

_QUICKLIST_BYTES = 40
_NODE_BYTES = 32
_ALLOCATED_NODE_BYTES = 56
"""A quicklist node with the header of its listpack, as they are allocated."""
_ROUNDING_SHARE = 16
"""The allocator rounds the listpacks of nodes up. On average, this adds one byte for that many."""

_MAX_PENDING = 256
"""Maximum number of pushed elements that are not yet counted in the quicklist's node sizes.

Counting many at once is cheaper, but delays the next command that needs the node sizes.
"""

_SHIFT_IN_PLACE = 64
"""Limit for popping when one of the two internal Python lists of a `List` is empty.

If the other has at most this many elements, `pop(0)` on it is cheaper than rebalancing the two.
"""


class List(Container[bytes]):
    """A list of byte strings.

    The elements are in two Python lists, the first of them reversed. So pushing and popping at both ends is
    amortised O(1), and reading a range costs only the elements read.

    `quicklist` is None while the encoding is `listpack`. Elements that were recently pushed to one end are
    added to the quicklist only when it is needed; `_pending` is their number, negative if they are at the
    tail. Methods that may turn a listpack into a quicklist take `fill`, the directive
    `list-max-listpack-size`. After a command has removed elements, call `shrink` once; it may turn the
    quicklist back into a listpack.
    """

    __slots__ = ("_bytes", "_head", "_pending", "_quicklist", "_tail")

    type_name = b"list"

    def __init__(self) -> None:
        self.lru = 0
        self.tally = None
        self._head: list[bytes] = []
        self._tail: list[bytes] = []
        self._bytes = EMPTY_LISTPACK_BYTES
        self._quicklist: Quicklist | None = None
        self._pending = 0

    @property
    def quicklist(self) -> Quicklist | None:
        """The nodes of the list, each with its numbers of elements and bytes. None for a listpack."""
        if self._pending:
            self._update_quicklist()
        return self._quicklist

    @quicklist.setter
    def quicklist(self, quicklist: Quicklist | None) -> None:
        self._quicklist = quicklist

    @property
    def is_long(self) -> bool:
        """Whether the list is a quicklist with several nodes.

        If so, a caller that removed elements need not check whether the list is empty, nor call `shrink`.
        """
        quicklist = self._quicklist
        return quicklist is not None and len(quicklist.nodes) > 1

    def _update_quicklist(self) -> None:
        """Record in the quicklist the elements that were pushed since the last call."""
        quicklist = self._quicklist
        assert quicklist is not None
        pending, self._pending = self._pending, 0
        if pending > 0:
            quicklist.push_head(self._head[-pending:])
        else:
            quicklist.push_tail(self._tail[pending:])

    @classmethod
    def build(cls, elements: Iterable[bytes], fill: int, *, node_fill: int | None = None) -> Self:
        """Create a list: a listpack if `fill`, a `list-max-listpack-size`, allows it, else a quicklist. O(n).

        With `node_fill`, the nodes of a quicklist have that limit instead of `fill`, as after SORT ... STORE.
        """
        built = cls()
        built._tail = list(elements)
        quicklist = quicklist_for(fill if node_fill is None else node_fill)
        quicklist.push_tail(built._tail)
        built.quicklist = quicklist
        built._become_listpack(fill, 1)
        return built

    @classmethod
    def of_listpack(cls, elements: list[bytes], size: int, fill: int) -> Self:
        """A new list that uses `elements`, which come from one listpack of `size` bytes. O(1).

        The list becomes a quicklist with one node if the listpack is too large for `fill`.
        """
        made = cls()
        made._tail = elements
        size_limit, count_limit = node_limits(fill)
        if size <= size_limit and len(elements) <= count_limit:
            made._bytes = size
        else:
            made._quicklist = quicklist_for(fill)
            made._quicklist.append_node(len(elements), size)
        return made

    @classmethod
    def of_nodes(cls, elements: list[bytes], quicklist: Quicklist, fill: int | None) -> Self:
        """A new list that uses `elements` without copying them, with the nodes of `quicklist`. O(1).

        If `fill`, a value of `list-max-listpack-size`, allows it, the list becomes a listpack.
        """
        made = cls()
        made._tail = elements
        made.quicklist = quicklist
        if fill is not None:
            made._become_listpack(fill, 1)
        return made

    def __len__(self) -> int:
        """The number of elements in the list. O(1)."""
        return len(self._head) + len(self._tail)

    def __iter__(self) -> Iterator[bytes]:
        """Iterate over the elements from head to tail."""
        return chain(reversed(self._head), self._tail)

    def __reversed__(self) -> Iterator[bytes]:
        """Iterate over the elements from tail to head."""
        return chain(reversed(self._tail), self._head)

    def encoding(self) -> bytes:
        """The name of the encoding: `listpack` or `quicklist`."""
        return b"listpack" if self._quicklist is None else b"quicklist"

    def allocations(self) -> int:
        """The number of quicklist nodes; 1 for a listpack."""
        quicklist = self.quicklist
        return 1 if quicklist is None else len(quicklist.nodes)

    def copy(self) -> Self:
        """An independent copy of the list, with the same encoding. O(n)."""
        copied = type(self)()
        copied._head = self._head.copy()
        copied._tail = self._tail.copy()
        copied._bytes = self._bytes
        copied.quicklist = None if self.quicklist is None else self.quicklist.copy()
        return copied

    def memory_bytes(self, samples: int = 5) -> int:
        """Estimate of the bytes that Redis would use for the list.

        For a quicklist, the average node size is taken from `samples` nodes (0: all).
        """
        if self.quicklist is None:
            return OBJECT_BYTES + self._bytes
        nodes = self.quicklist.nodes
        sampled = [size for (_, size), _ in zip(nodes, range(samples or len(nodes)), strict=False)]
        node_bytes = _NODE_BYTES + sum(sampled) // max(len(sampled), 1)
        return OBJECT_BYTES + _QUICKLIST_BYTES + len(nodes) * node_bytes

    def counted_bytes(self) -> int:
        """The bytes that Redis would allocate for the list, if its nodes were full. Amortised O(1)."""
        if self._quicklist is None:
            return OBJECT_BYTES + allocated_bytes(self._bytes)
        size = self._sum_of(entry_bytes, self)
        size_limit, count_limit = node_limits(self._quicklist.fill)
        nodes = 1 + max(size // size_limit, len(self) // count_limit)
        listpacks = size + size // _ROUNDING_SHARE
        return OBJECT_BYTES + _QUICKLIST_BYTES + nodes * _ALLOCATED_NODE_BYTES + listpacks

    def change_plain_bytes(self, plain_bytes: int) -> None:
        """From now on, put each new element of at least `plain_bytes` into a node of its own."""
        quicklist = self.quicklist
        if quicklist is not None:
            self.quicklist = PlainQuicklist(ListFill(quicklist.fill, plain_bytes))
            self.quicklist.nodes = quicklist.nodes

    def push_head(self, elements: list[bytes], fill: int) -> int:
        """Push elements to the head one by one, so that the last one becomes the head. O(pushed).

        Returns the new length.
        """
        if self.tally is not None:
            self.tally.add(*elements)
        pending = self._pending
        head = self._head
        if self._quicklist is None or not 0 <= pending < _MAX_PENDING:
            if self._quicklist is None and self.make_room(elements, fill) is None:
                self._bytes += entries_bytes(elements)
                head += elements
                return len(head) + len(self._tail)
            if pending:
                self._update_quicklist()
                pending = 0
        head += elements
        self._pending = pending + len(elements)
        return len(head) + len(self._tail)

    def push_tail(self, elements: list[bytes], fill: int) -> int:
        """Push elements to the tail one by one. Returns the new length. O(pushed)."""
        if self.tally is not None:
            self.tally.add(*elements)
        pending = self._pending
        tail = self._tail
        if self._quicklist is None or not -_MAX_PENDING < pending <= 0:
            if self._quicklist is None and self.make_room(elements, fill) is None:
                self._bytes += entries_bytes(elements)
                tail += elements
                return len(tail) + len(self._head)
            if pending:
                self._update_quicklist()
                pending = 0
        tail += elements
        self._pending = pending - len(elements)
        return len(tail) + len(self._head)

    def push_one_head(self, element: bytes, fill: int) -> int:
        """Push one element to the head. Returns the new length. O(1)."""
        pending = self._pending
        if self._quicklist is None or not 0 <= pending < _MAX_PENDING:
            return self.push_head([element], fill)
        head = self._head
        head.append(element)
        if self.tally is not None:
            self.tally.add(element)
        self._pending = pending + 1
        return len(head) + len(self._tail)

    def push_one_tail(self, element: bytes, fill: int) -> int:
        """Push one element to the tail. Returns the new length. O(1)."""
        pending = self._pending
        if self._quicklist is None or not -_MAX_PENDING < pending <= 0:
            return self.push_tail([element], fill)
        tail = self._tail
        tail.append(element)
        if self.tally is not None:
            self.tally.add(element)
        self._pending = pending - 1
        return len(tail) + len(self._head)

    def pop_head(self) -> bytes:
        """Remove and return the first element. Amortised O(1). Raises IndexError if the list is empty."""
        if self._pending:
            self._update_quicklist()
        quicklist = self._quicklist
        head = self._head
        if head:
            element = head.pop()
        else:
            tail = self._tail
            if len(tail) > _SHIFT_IN_PLACE:
                middle = (len(tail) + 1) // 2
                head = self._head = tail[middle - 1 :: -1]
                del tail[:middle]
                element = head.pop()
            else:
                element = tail.pop(0)
        if quicklist is None:
            self._bytes -= entry_bytes(element)
        else:
            quicklist.pop_head(element)
        if self.tally is not None:
            self.tally.remove(element)
        return element

    def pop_tail(self) -> bytes:
        """Remove and return the last element. Amortised O(1). Raises IndexError if the list is empty."""
        if self._pending:
            self._update_quicklist()
        quicklist = self._quicklist
        tail = self._tail
        if tail:
            element = tail.pop()
        else:
            head = self._head
            if len(head) > _SHIFT_IN_PLACE:
                middle = (len(head) + 1) // 2
                tail = self._tail = head[middle - 1 :: -1]
                del head[:middle]
                element = tail.pop()
            else:
                element = head.pop(0)
        if quicklist is None:
            self._bytes -= entry_bytes(element)
        else:
            quicklist.pop_tail(element)
        if self.tally is not None:
            self.tally.remove(element)
        return element

    def range(self, start: int, stop: int) -> list[bytes]:
        """The elements from index `start` up to, not including, `stop`. O(stop - start).

        `start` and `stop` must be from 0 to the length of the list.
        """
        head = self._head
        count = len(head)
        if start >= count:
            return self._tail[start - count : stop - count]
        if stop <= count:
            return head[count - stop : count - start][::-1]
        found = head[: count - start][::-1]
        found += self._tail[: stop - count]
        return found

    def __getitem__(self, index: int) -> bytes:
        """The element at `index`, which counts from 0 at the head. O(1).

        Raises IndexError if there is none.
        """
        count = len(self._head)
        return self._head[count - 1 - index] if index < count else self._tail[index - count]

    def set(self, index: int, element: bytes) -> None:
        """Replace the element at `index`, which counts from 0 at the head. O(nodes to the nearer end)."""
        quicklist = self.quicklist
        growth = entry_bytes(element) - entry_bytes(self[index])
        if quicklist is None:
            self._bytes += growth
        else:
            quicklist.replace(index, len(self), element, growth, self._bytes_between)
        if self.tally is not None:
            self.tally.remove(self[index])
            self.tally.add(element)
        count = len(self._head)
        if index < count:
            self._head[count - 1 - index] = element
        else:
            self._tail[index - count] = element

    def insert(self, pivot: bytes, element: bytes, *, before: bool) -> bool:
        """Insert `element` directly before or after the first element that equals `pivot`. O(its index).

        Returns False if no element equals `pivot`. Call `make_room` first.
        """
        try:
            place = indexOf(self, pivot)
        except ValueError:
            return False
        if self.quicklist is None:
            self._bytes += entry_bytes(element)
        else:
            self.quicklist.insert(place, element, self._bytes_between, before=before)
        if self.tally is not None:
            self.tally.add(element)
        if not before:
            place += 1
        self._splice(place, place, [element])
        return True

    def remove(self, element: bytes, count: int) -> int:
        """Remove elements equal to `element`. Amortised O(elements looked at).

        Removes the first `count` of them, or the last `-count` if `count` is negative; all if it is 0.
        Returns how many were removed.
        """
        length = len(self)
        places = _places(reversed(self) if count < 0 else iter(self), element, abs(count) or length)
        if not places:
            return 0
        if count < 0:
            places = [length - 1 - place for place in reversed(places)]
        size = entry_bytes(element)
        if self.quicklist is None:
            self._bytes -= size * len(places)
        else:
            self.quicklist.remove_each(places, length, size)
        if self.tally is not None:
            self.tally.remove(*[element] * len(places))
        start, stop = places[0], places[-1] + 1
        between = self.range(start, stop) if stop - start > len(places) else ()
        self._splice(start, stop, list(filter(element.__ne__, between)))
        return len(places)

    def remove_range(self, start: int, stop: int) -> None:
        """Remove the elements from index `start` up to, not including, `stop`.

        `start` and `stop` must be from 0 to the length of the list. Amortised O(removed) at either end.
        """
        if start >= stop:
            return
        if self.quicklist is None:
            self._bytes -= self._bytes_between(start, stop)
        else:
            self.quicklist.remove_range(start, stop, len(self), self._bytes_between)
        if self.tally is not None:
            self.tally.remove(*self.range(start, stop))
        self._splice(start, stop, [])

    def _splice(self, start: int, stop: int, elements: list[bytes]) -> None:
        """Put `elements` in place of those from `start` up to `stop`. Amortised O(distance from an end)."""
        length = len(self)
        count = len(self._head)
        quarter = length // 4
        if count <= stop < quarter or length - quarter < start < count:
            # The change is near the front of a long Python list, so all the rest of that list would move.
            count = length // 2
            self._head, self._tail = self.range(0, count)[::-1], self.range(count, length)
        if start >= count:
            self._tail[start - count : stop - count] = elements
        else:
            del self._tail[: max(stop - count, 0)]
            self._head[max(count - stop, 0) : count - start] = elements[::-1]

    def make_room(self, elements: list[bytes], fill: int) -> Quicklist | None:
        """Turn a listpack into a quicklist if it would be too large together with `elements`.

        Returns the quicklist, or None for a listpack. Like Redis, this method does not care whether the
        elements will really be added, and counts only their lengths, without the overhead of entries.
        """
        if self._quicklist is None:
            size = self._bytes + sum(map(len, elements))
            count = len(self) + len(elements)
            if exceeds_node(fill, size, count):
                self.quicklist = quicklist_for(fill)
                if count > len(elements):
                    self.quicklist.nodes.append([len(self), self._bytes])
        return self.quicklist

    def shrink(self, fill: int) -> None:
        """Convert back to a listpack if there is a single node, at most half as large as `fill` allows."""
        quicklist = self.quicklist
        if quicklist is not None and len(quicklist.nodes) == 1:
            self._become_listpack(fill, 2)

    def _become_listpack(self, fill: int, divisor: int) -> None:
        quicklist = self.quicklist
        assert quicklist is not None
        if len(quicklist.nodes) != 1 or isinstance(quicklist.nodes[0], PlainNode):
            return
        count, size = quicklist.nodes[0]
        size_limit, count_limit = node_limits(fill)
        if size <= size_limit // divisor and count <= count_limit // divisor:
            self._bytes = size
            self.quicklist = None

    def _bytes_between(self, start: int, stop: int) -> int:
        return entries_bytes(self.range(start, stop))

    def _check(self) -> None:
        """Assert that the list is in a valid state. O(n)."""
        elements = list(self)
        assert elements == self.range(0, len(self))
        if self.quicklist is None:
            assert self._bytes == EMPTY_LISTPACK_BYTES + entries_bytes(elements)
            return
        start = 0
        for node in self.quicklist.nodes:
            count, size = node
            assert count > 0
            if isinstance(node, PlainNode):
                assert node == [1, len(elements[start])]
            else:
                assert size == EMPTY_LISTPACK_BYTES + entries_bytes(elements[start : start + count])
            start += count
        assert start == len(elements)


def _places(elements: Iterator[bytes], element: bytes, most: int) -> list[int]:
    """The indices of the first `most` elements that equal `element`. Reads no further than the last one."""
    places: list[int] = []
    place = -1
    while len(places) < most:
        try:
            place += 1 + indexOf(elements, element)
        except ValueError:
            break
        places.append(place)
    return places
