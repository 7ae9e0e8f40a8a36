"""Finds the longest common subsequence of two strings; if there are several, the one that Redis finds.

In the usual dynamic-programming table, `LCS(i, j)` is the length of the longest common subsequence of the
first `i` bytes of one string and the first `j` bytes of the other. One bit per cell is enough: `LCS(i, j)` is
either equal to `LCS(i, j - 1)` or one greater, and bit `j` of row `i` is 0 if it is greater. Each row is
stored as one integer, and computed in a few operations (Hyyrö, "Bit-parallel LCS-length computation
revisited", 2004). These bits are also enough to find the sequence by backtracking.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from typing import NamedTuple


class Match(NamedTuple):
    """A range of bytes that is equal in both strings: its first and last index in each string."""

    left_start: int
    left_end: int
    right_start: int
    right_end: int

    @property
    def length(self) -> int:
        """The length of the range in bytes."""
        return self.left_end - self.left_start + 1


def common_length(left: bytes, right: bytes) -> int:
    """Length of the longest common subsequence. O(len(left) × len(right) / 64)."""
    (last,) = deque(_rows(left, right), maxlen=1)
    return len(right) - last.bit_count()


def common_subsequence(left: bytes, right: bytes) -> tuple[bytes, list[Match]]:
    """The longest common subsequence and the ranges it consists of, last one first.

    O(len(left) × len(right) / 64) time, and len(left) × len(right) bits of memory.
    """
    rows = list(_rows(left, right))
    found = bytearray()
    matches: list[Match] = []
    i, j = len(left), len(right)
    run_end = None
    while i and j:
        if left[i - 1] == right[j - 1]:
            if run_end is None:
                run_end = (i - 1, j - 1)
            i -= 1
            j -= 1
            found.append(left[i])
            continue
        if run_end is not None:
            matches.append(Match(i, run_end[0], j, run_end[1]))
            run_end = None
        if rows[i] >> (j - 1) & 1:
            j -= 1
        else:
            i -= 1
    if run_end is not None:
        matches.append(Match(i, run_end[0], j, run_end[1]))
    found.reverse()
    return bytes(found), matches


def _rows(left: bytes, right: bytes) -> Iterator[int]:
    """The lengths of longest common subsequences, as a row for each prefix of `left`, even the empty one.

    A row is an integer. Its bit j is 0 if adding `right[j]` to `right[:j]` makes the subsequence longer.
    """
    places: dict[int, int] = {}
    for index, byte in enumerate(right):
        places[byte] = places.get(byte, 0) | 1 << index
    mask = row = (1 << len(right)) - 1
    yield row
    for byte in left:
        common = row & places.get(byte, 0)
        row = ((row + common) | (row - common)) & mask
        yield row
