"""Slot bitmaps as the bus carries them: 2048 bytes, slot n is bit `n & 7` of byte `n >> 3`.

Bitmaps are compared as integers, so that the cost depends on the number of slots that differ, not on the
total number of slots.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from pyredis_cluster.cluster.wire import SLOT_BITMAP_BYTES

_MANY_RUNS = 24
"""After finding this many ranges of set bits, `runs` switches from integer arithmetic to text search.

For many ranges, searching a string of binary digits is faster.
"""


def to_int(bitmap: bytes | bytearray) -> int:
    """The bitmap as an integer whose bit n is slot n."""
    return int.from_bytes(bitmap, "little")


def from_slots(slots: Iterable[int]) -> bytes:
    """The bitmap with the bits of `slots` set."""
    bitmap = bytearray(SLOT_BITMAP_BYTES)
    for slot in slots:
        bitmap[slot >> 3] |= 1 << (slot & 7)
    return bytes(bitmap)


def of_few(slots: Iterable[int]) -> int:
    """The integer with the bits of `slots` set. O(slots * bits), so only for a few slots."""
    value = 0
    for slot in slots:
        value |= 1 << slot
    return value


def bits(value: int) -> Iterator[int]:
    """The positions of the set bits, ascending. O(bits of `value` + bits set)."""
    for first, last in runs(value):
        yield from range(first, last + 1)


def ranges(bitmap: bytes | bytearray) -> list[tuple[int, int]]:
    """The slots of a bitmap as ranges (first, last), ascending."""
    return runs(to_int(bitmap))


def runs(value: int) -> list[tuple[int, int]]:
    """The ranges (first, last) of set bits, ascending. O(bits of `value` + ranges)."""
    # `edges` has a bit for the first position of each range, and for the position behind its last.
    edges = value ^ value << 1
    found: list[tuple[int, int]] = []
    while edges:
        if len(found) == _MANY_RUNS:
            return _runs_of_digits(f"{value:b}"[::-1])
        behind = edges.bit_length() - 1
        edges ^= 1 << behind
        first = edges.bit_length() - 1
        edges ^= 1 << first
        found.append((first, behind - 1))
    return found[::-1]


def _runs_of_digits(digits: str) -> list[tuple[int, int]]:
    """The ranges (first, last) of ones in `digits`, whose first digit is bit 0."""
    found = []
    first = digits.find("1")
    while first >= 0:
        behind = digits.find("0", first)
        if behind < 0:
            behind = len(digits)
        found.append((first, behind - 1))
        first = digits.find("1", behind)
    return found
