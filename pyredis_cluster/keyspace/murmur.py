"""MurmurHash64A and MurmurHash2, which Redis uses for HyperLogLogs and the probabilistic types.

Source: A. Appleby, MurmurHash2.cpp (public domain).
"""

from __future__ import annotations

from array import array
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache
from struct import Struct, pack, unpack

_SEED = 0xADC83B19
_MULTIPLIER = 0xC6A4A7935BD1E995
_MASK = (1 << 64) - 1
_LANE_ONE = (1).to_bytes(16, "little")
_FEW = 8
"""Fewer elements than this are faster to hash one by one. Grouping them pays from twice as many."""
_SHORT_MULTIPLIER = 0x5BD1E995
_SHORT_MASK = (1 << 32) - 1


def hash_of(element: bytes, seed: int = _SEED) -> int:
    """MurmurHash64A of `element`, a 64-bit integer. The default seed is that of HyperLogLogs."""
    length = len(element)
    unpack_words, padding, start = _prepare(length)
    return _mix(seed ^ start, unpack_words(element + padding), length, _MASK)


@lru_cache(maxsize=256)
def _prepare(length: int) -> tuple[Callable[[bytes], tuple[int, ...]], bytes, int]:
    """For elements of `length` bytes: how to read their words, their padding, and the mixed length."""
    return Struct(f"<{length + 7 >> 3}Q").unpack, bytes(-length & 7), length * _MULTIPLIER & _MASK


def hashes_of(elements: Sequence[bytes]) -> Iterable[int]:
    """`hash_of` each element, in order. Elements of similar length are hashed together, which is faster."""
    if len(elements) < 2 * _FEW:
        return map(hash_of, elements)
    # The steps are the same for elements with as many whole words, if all or none of them have a rest.
    shapes = [length | 7 if length & 7 else length for length in map(len, elements)]
    groups = defaultdict(list)
    for shape, element in zip(shapes, elements, strict=True):
        groups[shape].append(element)
    hashes = {shape: iter(_hash_together(group)) for shape, group in groups.items()}
    return map(next, map(hashes.__getitem__, shapes))


def _hash_together(elements: list[bytes]) -> Iterable[int]:
    """Hash elements of the same shape with large integers, in which each element has a lane of 128 bits.

    The product of two 64-bit numbers fits into a lane, so one multiplication serves all elements.
    """
    count, length = len(elements), len(elements[0])
    if count < _FEW:
        return map(hash_of, elements)
    word_count = length + 7 >> 3
    padded = array("Q", b"".join([element.ljust(8 * word_count, b"\0") for element in elements]))
    words = (_in_lanes(padded[position::word_count]) for position in range(word_count))
    lengths = _in_lanes(array("Q", pack(f"<{count}Q", *map(len, elements))))
    ones = int.from_bytes(_LANE_ONE * count, "little")
    mask = _MASK * ones
    hashed = _mix(_SEED * ones ^ (lengths * _MULTIPLIER & mask), words, length, mask)
    return unpack(f"<{2 * count}Q", hashed.to_bytes(16 * count, "little"))[::2]


def _in_lanes(words: array[int]) -> int:
    """One integer with a lane for each of the little-endian `words`."""
    lanes = array("Q", bytes(16 * len(words)))
    lanes[::2] = words
    return int.from_bytes(lanes, "little")


def _mix(hashed: int, words: Iterable[int], length: int, mask: int) -> int:
    """Mix the words of `length` bytes into `hashed`. `mask` has the lower 64 bits of each lane set."""
    for word in words:
        if length >= 8:  # a whole word, not the rest at the end
            length -= 8
            word = word * _MULTIPLIER & mask
            word = (word ^ word >> 47 & mask) * _MULTIPLIER & mask
        hashed = (hashed ^ word) * _MULTIPLIER & mask
    hashed = (hashed ^ hashed >> 47 & mask) * _MULTIPLIER & mask
    return hashed ^ hashed >> 47 & mask


def chained_hashes(element: bytes, seed: int) -> tuple[int, int]:
    """`hash_of` with `seed`, and again with that hash as the seed. The words are mixed only once for both."""
    length = len(element)
    start, mixed = length * _MULTIPLIER, []
    first = seed ^ start
    for word in unpack(f"<{length + 7 >> 3}Q", element + bytes(-length & 7)):
        if length >= 8:
            length -= 8
            word = word * _MULTIPLIER & _MASK
            word = (word ^ word >> 47) * _MULTIPLIER & _MASK
        mixed.append(word)
        first = (first ^ word) * _MULTIPLIER & _MASK
    first = (first ^ first >> 47) * _MULTIPLIER & _MASK
    first ^= first >> 47
    second = first ^ start
    for word in mixed:
        second = (second ^ word) * _MULTIPLIER & _MASK
    second = (second ^ second >> 47) * _MULTIPLIER & _MASK
    return first, second ^ second >> 47


def short_hash_of(element: bytes, seed: int) -> int:
    """MurmurHash2 of `element`, a 32-bit integer."""
    length = len(element)
    hashed = seed ^ length
    for word in unpack(f"<{length >> 2}I", element[: length & ~3]):
        word = word * _SHORT_MULTIPLIER & _SHORT_MASK
        hashed = (hashed * _SHORT_MULTIPLIER ^ (word ^ word >> 24) * _SHORT_MULTIPLIER) & _SHORT_MASK
    if length & 3:
        hashed = (hashed ^ int.from_bytes(element[length & ~3 :], "little")) * _SHORT_MULTIPLIER & _SHORT_MASK
    hashed = (hashed ^ hashed >> 13) * _SHORT_MULTIPLIER & _SHORT_MASK
    return hashed ^ hashed >> 15
