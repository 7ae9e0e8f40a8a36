"""Sizes of Redis's data structures in bytes, for memory estimates.

Sources: `dict.h` and `sds.h` of Redis 7.2; jemalloc's size classes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import lru_cache
from typing import Generic, TypeVar

from pyredis_cluster.keyspace.types.listpack import EMPTY_LISTPACK_BYTES, entries_bytes

Element = TypeVar("Element")

OBJECT_BYTES = 16
DICT_BYTES = 56
DICT_ENTRY_BYTES = 24
SLOT_ENTRY_BYTES = 16
"""Size of a key's entry in the index by slot."""
_POINTER_BYTES = 8

STRING_HEADERS = {5: 1, 8: 3, 16: 5, 32: 9, 64: 17}
"""Sizes of the headers of strings, by the number of bits for the length."""


class ElementTally(Generic[Element]):
    """The sum of `size_of` over the elements of a container, which must report each change."""

    __slots__ = ("size_of", "total")

    def __init__(self, size_of: Callable[[Element], int], elements: Iterable[Element]) -> None:
        """Count the present elements. O(n)."""
        self.size_of = size_of
        self.total = sum(map(size_of, elements))

    def add(self, *elements: Element) -> None:
        """Count new elements."""
        for element in elements:
            self.total += self.size_of(element)

    def remove(self, *elements: Element) -> None:
        """Subtract elements that were counted before."""
        for element in elements:
            self.total -= self.size_of(element)


def allocated_bytes(size: int) -> int:
    """The bytes that jemalloc allocates for `size` bytes: the smallest size class that is large enough.

    The classes are the multiples of 8 up to 64, those of 16 up to 128, and then four for each doubling.
    """
    if size <= 64:
        return (size + 7) & ~7 or 8
    step = 16 if size <= 128 else 1 << ((size - 1).bit_length() - 3)
    return (size + step - 1) // step * step


def listpack_bytes(elements: Iterable[bytes]) -> int:
    """Length of a listpack of `elements`. O(n)."""
    return EMPTY_LISTPACK_BYTES + entries_bytes(elements)


def allocated_listpack_bytes(entries_size: int) -> int:
    """The bytes that are allocated for a listpack whose entries have `entries_size` bytes together."""
    return allocated_bytes(EMPTY_LISTPACK_BYTES + entries_size)


def table_bytes(count: int, entry_bytes: int = DICT_ENTRY_BYTES) -> int:
    """Bytes of a dict with `count` entries, without keys and values.

    The number of buckets is a power of two, at least 4.
    """
    buckets = max(4, 1 << max(count - 1, 0).bit_length())
    return DICT_BYTES + _POINTER_BYTES * buckets + entry_bytes * count


def string_bytes(data: bytes | bytearray) -> int:
    """Bytes of a string in Redis: its own header, the data and a terminator, but no object header."""
    return _string_bytes(len(data))


def strings_bytes(strings: Iterable[bytes]) -> int:
    """The sum of `string_bytes` for all `strings`. O(n)."""
    return sum(map(_string_bytes, map(len, strings)))


@lru_cache(maxsize=1024)
def _string_bytes(length: int) -> int:
    return allocated_bytes(
        length + 1 + (1 if length < 32 else 3 if length < 256 else 5 if length < 65536 else 9)
    )
