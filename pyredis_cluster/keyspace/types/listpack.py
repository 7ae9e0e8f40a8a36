"""Computes the sizes of listpacks, the compact encoding of Redis's small containers.

An entry consists of encoding and data, followed by the length of both, so that a reader can go backwards.

    element                                  encoding and data
    integer 0..127                           1 byte
    other integer that fits into 13 bits     2 bytes
    ... into 16, 24, 32 or 64 bits           3, 4, 5 or 9 bytes
    string below 64 bytes                    1 byte + the string
    string below 4096 bytes                  2 bytes + the string
    longer string                            5 bytes + the string

A listpack also has a header of 6 bytes and an end mark of 1.

Source: https://github.com/antirez/listpack/blob/master/listpack.md
"""

from __future__ import annotations

from collections.abc import Iterable

from pyredis_cluster.protocol.numbers import integer_or_none

EMPTY_LISTPACK_BYTES = 7

_MINUS = ord("-")


def entry_bytes(element: bytes) -> int:
    """Size of `element` in a listpack, in bytes."""
    length = len(element)
    if 0 < length <= 20 and (element.isdigit() or element[0] == _MINUS):
        number = integer_or_none(element)
        if number is not None:
            return integer_bytes(number)
    if length < 64:
        return length + 2
    body = length + (2 if length < 4096 else 5)
    return body + _back_length_bytes(body)


def entries_bytes(elements: Iterable[bytes]) -> int:
    """Size of all `elements` in a listpack, in bytes. O(n)."""
    total = 0
    for element in elements:
        # Most elements are short and begin with a byte above the digits, so they cannot be integers.
        length = len(element)
        total += length + 2 if length < 64 and element >= b":" else entry_bytes(element)
    return total


def integer_bytes(number: int) -> int:
    """Size of `number` in a listpack, in bytes. `number` must fit into a signed 64-bit integer."""
    if 0 <= number <= 127:
        return 2
    if -4096 <= number <= 4095:
        return 3
    magnitude = number if number >= 0 else -number - 1
    if magnitude < 1 << 15:
        return 4
    if magnitude < 1 << 23:
        return 5
    if magnitude < 1 << 31:
        return 6
    return 10


def _back_length_bytes(body: int) -> int:
    if body <= 127:
        return 1
    if body < 16383:
        return 2
    if body < 2097151:
        return 3
    return 4 if body < 268435455 else 5
