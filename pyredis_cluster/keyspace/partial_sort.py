"""Finds the smallest elements and sorts only these. Equal elements get the same order as in Redis.

Redis sorts a whole sequence with a stable merge sort. If it needs only some of the elements, it uses a
partial quicksort instead, which is not stable: it changes the order of equal elements.

Source: J. Bentley, M. McIlroy, "Engineering a Sort Function" (1993), as in pqsort.c of Redis 7.2.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise

_SMALL = 7
_MEDIUM = 40


def partial_sort(keys: Sequence[float], count: int) -> list[int]:
    """The positions in `keys` of the `count` smallest ones, the smallest first. O(n log n)."""
    ordered = sorted(range(len(keys)), key=keys.__getitem__)
    if count >= len(keys):
        return ordered
    first = ordered[: count + 1]
    if all(keys[left] != keys[right] for left, right in pairwise(first)):
        return first[:count]
    places = list(range(len(keys)))
    _quicksort(list(keys), places, count)
    return places[:count]


def _quicksort(keys: list[float], places: list[int], count: int) -> None:
    """Sort `keys` until the first `count` are in order, and reorder `places` in the same way."""
    pending = [(0, len(keys))]
    while pending:
        start, stop = pending.pop()
        if start >= count:
            continue
        if stop - start < _SMALL:
            _insertion_sort(keys, places, start, stop)
            continue
        below, above = _partition(keys, places, start, stop)
        if stop - above > 1:
            pending.append((above, stop))
        if below - start > 1:
            pending.append((start, below))


def _insertion_sort(keys: list[float], places: list[int], start: int, stop: int) -> None:
    for end in range(start + 1, stop):
        at = end
        while at > start and keys[at - 1] > keys[at]:
            _swap(keys, places, at, at - 1)
            at -= 1


def _partition(keys: list[float], places: list[int], start: int, stop: int) -> tuple[int, int]:
    """Move keys below a pivot to the front and those above it to the end.

    Returns where the front part ends and where the back part begins. Keys equal to the pivot are first
    gathered at both ends, and then moved to the middle.
    """
    _swap(keys, places, start, _pivot(keys, start, stop))
    pivot = keys[start]
    equal_low = low = start + 1
    equal_high = high = stop - 1
    while True:
        while low <= high and keys[low] <= pivot:
            if keys[low] == pivot:
                _swap(keys, places, equal_low, low)
                equal_low += 1
            low += 1
        while low <= high and keys[high] >= pivot:
            if keys[high] == pivot:
                _swap(keys, places, high, equal_high)
                equal_high -= 1
            high -= 1
        if low > high:
            break
        _swap(keys, places, low, high)
        low += 1
        high -= 1
    count = min(equal_low - start, low - equal_low)
    _swap_ranges(keys, places, start, low - count, count)
    count = min(equal_high - high, stop - equal_high - 1)
    _swap_ranges(keys, places, low, stop - count, count)
    return start + low - equal_low, stop - (equal_high - high)


def _pivot(keys: list[float], start: int, stop: int) -> int:
    """The place of the pivot: the middle key, or the median of three or of nine keys if there are many."""
    size = stop - start
    middle = start + size // 2
    if size == _SMALL:
        return middle
    low, high = start, stop - 1
    if size > _MEDIUM:
        step = size // 8
        low = _median(keys, low, low + step, low + 2 * step)
        middle = _median(keys, middle - step, middle, middle + step)
        high = _median(keys, high - 2 * step, high - step, high)
    return _median(keys, low, middle, high)


def _median(keys: list[float], a: int, b: int, c: int) -> int:
    if keys[a] < keys[b]:
        return b if keys[b] < keys[c] else c if keys[a] < keys[c] else a
    return b if keys[b] > keys[c] else a if keys[a] < keys[c] else c


def _swap(keys: list[float], places: list[int], left: int, right: int) -> None:
    keys[left], keys[right] = keys[right], keys[left]
    places[left], places[right] = places[right], places[left]


def _swap_ranges(keys: list[float], places: list[int], left: int, right: int, count: int) -> None:
    for offset in range(count):
        _swap(keys, places, left + offset, right + offset)
