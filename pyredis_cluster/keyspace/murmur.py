"""MurmurHash64A with the seed that Redis uses for HyperLogLogs.

`hash_of` computes the hash of one element. `low_hashes` is for several elements, and takes a quarter of the
time: Python needs about as long for an operation with an integer of 2000 bits as with one of 64 bits. So it
puts all elements of one length into one integer, each in a lane of its own, and hashes all lanes at once.

Source: A. Appleby, MurmurHash2.cpp (public domain).
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import lru_cache
from struct import Struct, unpack
from typing import NamedTuple

_SEED = 0xADC83B19
_SHORT_BYTES = 256
_HASH_STARTS = tuple(_SEED ^ (length * 0xC6A4A7935BD1E995 & (1 << 64) - 1) for length in range(_SHORT_BYTES))
_UNPACK_WORDS = tuple(Struct(f"<{count}Q").unpack for count in range(_SHORT_BYTES // 8 + 1))
"""Tables for short elements: the initial hash for each length, and an unpacker for each number of words."""
_PADDING = tuple(bytes(-length & 7) for length in range(8))

LOW_BITS = 24
"""How many bits of each hash `low_hashes` returns."""
_LOW_MASK = (1 << LOW_BITS) - 1
_LEAST_LANE_BYTES = 16
"""Minimum lane size: a product of two 64-bit integers must fit, or it would overflow into the next lane."""
_LONGEST_IN_LANES = 64
"""The length of the longest elements that are hashed in lanes. Each step uses only 8 bytes of a lane, so
`hash_of` is as fast for longer ones.
"""
_MOST_LANES = 32


def hash_of(element: bytes) -> int:
    """The hash of `element`, a 64-bit integer."""
    length = len(element)
    if length < _SHORT_BYTES:
        hashed = _HASH_STARTS[length]
        words = _UNPACK_WORDS[length + 7 >> 3](element + _PADDING[length & 7])
    else:
        hashed = _SEED ^ (length * 0xC6A4A7935BD1E995 & 0xFFFFFFFFFFFFFFFF)
        words = unpack(f"<{length + 7 >> 3}Q", element + _PADDING[length & 7])
    # The multiplier and the mask are literals, since these are faster than names.
    for word in words:
        if length >= 8:
            length -= 8
            word = word * 0xC6A4A7935BD1E995 & 0xFFFFFFFFFFFFFFFF
            word = (word ^ word >> 47) * 0xC6A4A7935BD1E995  # masked to 64 bits in the next line
        hashed = (hashed ^ word) * 0xC6A4A7935BD1E995 & 0xFFFFFFFFFFFFFFFF
    hashed = (hashed ^ hashed >> 47) * 0xC6A4A7935BD1E995 & 0xFFFFFFFFFFFFFFFF
    return hashed ^ hashed >> 47


def low_hashes(elements: list[bytes]) -> Sequence[int]:
    """The lowest 24 bits of the hash of each element, in the same order."""
    if len(elements) == 1:
        return (hash_of(elements[0]) & _LOW_MASK,)
    lengths = set(map(len, elements))
    if len(lengths) == 1 and len(elements) <= _MOST_LANES and (length := lengths.pop()) <= _LONGEST_IN_LANES:
        return _hash_lanes(elements, length)
    by_length: dict[int, list[bytes]] = {}
    for element in elements:
        by_length.setdefault(len(element), []).append(element)
    found: dict[bytes, int] = {}
    for length, alike in by_length.items():
        if len(alike) == 1 or length > _LONGEST_IN_LANES:
            found.update((element, hash_of(element) & _LOW_MASK) for element in alike)
            continue
        for start in range(0, len(alike), _MOST_LANES):
            some = alike[start : start + _MOST_LANES]
            found.update(zip(some, _hash_lanes(some, length), strict=True))
    return [found[element] for element in elements]


class _Lanes(NamedTuple):
    """Constants for hashing many elements of equal length at once, packed into one large integer.

    Each element has its own range of bits (a lane). Masks and the initial hash are repeated in every lane.
    """

    gap: bytes
    """Padding that is inserted between two elements, to fill each lane to its full size."""
    size: int
    """The bytes of all lanes together."""
    word: int
    """A mask for the lowest 64 bits of each lane."""
    tail: int
    """A mask for the bytes after the last whole word of the elements."""
    start: int
    """The initial hash."""
    low: int
    """A mask for the bits that are returned."""
    unpack: Callable[[bytes], tuple[int, ...]]
    """Reads the lowest 32 bits of each lane."""


@lru_cache(256)
def _lanes(length: int, count: int) -> _Lanes:
    lane_bytes = max(length, _LEAST_LANE_BYTES)
    size = lane_bytes * count
    ones = ((1 << 8 * size) - 1) // ((1 << 8 * lane_bytes) - 1)
    return _Lanes(
        gap=bytes(lane_bytes - length),
        size=size,
        word=ones * 0xFFFFFFFFFFFFFFFF,
        tail=ones * ((1 << 8 * (length & 7)) - 1),
        start=ones * _HASH_STARTS[length],
        low=ones * _LOW_MASK,
        unpack=Struct("<" + f"I{lane_bytes - 4}x" * count).unpack,
    )


def _hash_lanes(elements: list[bytes], length: int) -> tuple[int, ...]:
    """The lowest 24 bits of the hashes of elements that all have the same length."""
    gap, size, mask, tail, hashed, low, unpack_lanes = _lanes(length, len(elements))
    rest = int.from_bytes(gap.join(elements), "little")
    # Each element has its own range of bits (a lane) in one large integer. Mask the results of
    # multiplications and shifts, so that no bits spill into the lane of another element.
    for _ in range(length >> 3):
        word = (rest & mask) * 0xC6A4A7935BD1E995 & mask
        word = (word ^ word >> 47 & mask) * 0xC6A4A7935BD1E995 & mask
        hashed = (hashed ^ word) * 0xC6A4A7935BD1E995 & mask
        rest >>= 64
    if length & 7:
        hashed = (hashed ^ rest & tail) * 0xC6A4A7935BD1E995 & mask
    hashed = (hashed ^ hashed >> 47 & mask) * 0xC6A4A7935BD1E995 & mask
    return unpack_lanes(((hashed ^ hashed >> 47) & low).to_bytes(size, "little"))
