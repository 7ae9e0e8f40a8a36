"""Lists of slot ranges, as commands take and show them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.numbers import integer_between
from pyredis_cluster.protocol.slots import SLOT_COUNT

Ranges = Sequence[tuple[int, int]]
"""Pairs of a first and a last slot."""

_INVALID_SLOT = "ERR Invalid or out of range slot"
_MANY_RUNS = 24
"""After finding this many ranges of set bits, `runs` switches from integer arithmetic to text search.

For many ranges, searching a string of binary digits is faster.
"""


def slot_number(word: bytes) -> int:
    """The slot that an argument names. Raises CommandError."""
    return integer_between(word, 0, SLOT_COUNT - 1, _INVALID_SLOT)


def slots_in(ranges: Ranges) -> Iterator[int]:
    """All slots of the ranges."""
    for first, last in ranges:
        yield from range(first, last + 1)


def ranges_of(slots: Iterable[int]) -> list[tuple[int, int]]:
    """The fewest ranges that contain exactly these slots, in ascending order."""
    ranges: list[tuple[int, int]] = []
    for slot in sorted(set(slots)):
        first = ranges.pop()[0] if ranges and ranges[-1][1] == slot - 1 else slot
        ranges.append((first, slot))
    return ranges


def bits_of(ranges: Ranges) -> int:
    """The integer whose bit n is set if slot n is in the ranges, which must not overlap."""
    return sum([(2 << last) - (1 << first) for first, last in ranges])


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


def parse_ranges(words: Sequence[bytes]) -> Ranges:
    """The sorted and joined ranges in arguments such as `1 5 9 9`. Raises CommandError with Redis's texts."""
    numbers = [slot_number(word) for word in words]
    if not numbers or len(numbers) % 2:
        raise CommandError(_INVALID_SLOT)
    highest = -1
    pairs = sorted(zip(numbers[::2], numbers[1::2], strict=True))
    for first, last in pairs:
        if first > last:
            raise CommandError(f"ERR start slot number {first} is greater than end slot number {last}")
        if first <= highest:
            raise CommandError(f"ERR Slot {first} specified multiple times")
        highest = last
    return ranges_of(slots_in(pairs))


def range_words(ranges: Ranges) -> list[bytes]:
    """The ranges as arguments of a command."""
    return [b"%d" % slot for pair in ranges for slot in pair]


def range_text(ranges: Ranges) -> str:
    """The ranges as text, such as `1-5 9-9`."""
    return " ".join(f"{first}-{last}" for first, last in ranges)
