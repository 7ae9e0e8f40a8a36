"""Reads and writes arrays in RDB data (type 28).

    number of elements
    0, or 1 and the index before the cursor
    each element: index, tag, and by the tag 0: string, 1: integer (8 bytes), 2: double (8 bytes),
                  3: string of at most 7 bytes

Source: payloads that Redis 8.8 returns for DUMP.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from math import isfinite
from struct import Struct

from pyredis_cluster.keyspace.limits import EncodingLimits
from pyredis_cluster.keyspace.types.array import INLINE_BYTES, MAX_INDEX, Array
from pyredis_cluster.persistence.rdb.encode_strings import encode_length, encode_string
from pyredis_cluster.persistence.rdb.errors import EmptyValueError, RdbError, short_read
from pyredis_cluster.persistence.rdb.strings import read_length, read_string
from pyredis_cluster.protocol.doubles import format_double
from pyredis_cluster.protocol.numbers import float_or_none, integer_or_none

_STRING, _INTEGER, _DOUBLE, _SHORT_STRING = range(4)
_NUMBERS = {_INTEGER: Struct("<q"), _DOUBLE: Struct("<d")}
_INLINE_INTEGERS = range(-1 << 61, 1 << 61)
_TAG_BITS = 0b11
"""Redis keeps a number in a pointer if it does not need these bits."""
_BATCH = 512


def encode_array(value: Array, compress: bool) -> Iterator[bytes]:
    """The encoded array in pieces. It must not change until all were taken."""
    yield encode_length(len(value)) + (b"\1" + encode_length(value.cursor - 1) if value.cursor else b"\0")
    items = value.items()
    while batch := list(islice(items, _BATCH)):
        yield b"".join(encode_length(index) + _encode_element(each, compress) for index, each in batch)


def _encode_element(element: bytes, compress: bool) -> bytes:
    whole = integer_or_none(element)
    if whole is not None and whole in _INLINE_INTEGERS:
        return encode_length(_INTEGER) + _NUMBERS[_INTEGER].pack(whole)
    number = float_or_none(element) if b"." in element and b"e" not in element else None
    if number is not None and _text_of(number) == element:
        packed = _NUMBERS[_DOUBLE].pack(number)
        if not packed[0] & _TAG_BITS:
            return encode_length(_DOUBLE) + packed
    tag = _STRING if len(element) > INLINE_BYTES else _SHORT_STRING
    return encode_length(tag) + encode_string(element, compress)


def _text_of(number: float) -> bytes:
    text = format_double(number)
    return text + b".0" if text.lstrip(b"-").isdigit() else text


def read_array(data: bytes, position: int, limits: EncodingLimits) -> tuple[Array, int]:
    """Read an array. Returns it with the position after it. Raises RdbError, IndexError."""
    count, position = read_length(data, position)
    if not count:
        raise EmptyValueError(position)
    value = Array(limits.array_slice_size)
    has_cursor, position = read_length(data, position)
    if has_cursor > 1:
        raise RdbError(f"Invalid array cursor flag {has_cursor}", position)
    if has_cursor:
        last, position = _read_index(data, position)
        value.cursor = last + 1
    for _ in range(count):
        index, position = _read_index(data, position)
        element, position = _read_element(data, position)
        if not value.set(index, element, limits):
            raise RdbError(f"Duplicate array index {index}", position)
    return value, position


def _read_index(data: bytes, position: int) -> tuple[int, int]:
    index, end = read_length(data, position)
    if index > MAX_INDEX:
        raise RdbError(f"Invalid array index {index}", position)
    return index, end


def _read_element(data: bytes, start: int) -> tuple[bytes, int]:
    tag, position = read_length(data, start)
    if tag in (_STRING, _SHORT_STRING):
        element, position = read_string(data, position)
        if tag == _SHORT_STRING and len(element) > INLINE_BYTES:
            raise RdbError("Short string in array is too long", start)
        return element, position
    if tag not in _NUMBERS:
        raise RdbError(f"Unknown array element tag {tag}", start)
    end = position + _NUMBERS[tag].size
    if end > len(data):
        raise short_read(position)
    (number,) = _NUMBERS[tag].unpack_from(data, position)
    if not isfinite(number):
        raise RdbError("Number in array is not finite", start)
    return b"%d" % number if tag == _INTEGER else _text_of(number), end
