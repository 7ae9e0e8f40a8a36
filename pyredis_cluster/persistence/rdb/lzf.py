"""LZF, the compression of strings in RDB data.

A compressed string is a sequence of instructions, which differ by their first byte:

    000nnnnn                      copy the n + 1 bytes that follow
    lllooooo oooooooo             copy l + 2 bytes of the output, from o + 1 bytes before its end; l is 1 to 6
    111ooooo llllllll oooooooo    the same for l + 9 bytes

A copy may overlap its own output. That is how a byte is repeated.

liblzf, which Redis uses too, does the work if `python-neo-lzf` is installed. Without it nothing is
compressed, because that is too slow in Python, and the data of other servers is decompressed in Python.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import NamedTuple

from pyredis_cluster.thread_stack import CurrentStack
from pyredis_cluster.warm_up import warming_up

MIN_BYTES = 21
"""Shorter strings are never compressed."""

_LEAST_SAVED_BYTES = 4
_LITERAL_END = 32
_LONG_COPY = 7
_MOST_GROWTH = 88
"""The highest compression ratio of LZF: an instruction of 3 bytes produces at most 264 bytes."""
_LIBRARY_LIMIT_BYTES = 1 << 31
"""The library's sizes have 32 bits, and on Windows a sign."""


class _Library(NamedTuple):
    """The functions of liblzf. Each gets data and a size limit, and returns None if the result exceeds it."""

    compress: Callable[[bytes, int], bytes | None]
    decompress: Callable[[bytes, int], bytes | None]
    stack: CurrentStack
    """`compress` keeps a table of 256 KiB on the C stack."""


@cache
@warming_up()
def _library() -> _Library | None:
    """liblzf, if it is installed. It is imported at first use, so that a server starts faster."""
    try:
        # An unrelated package has the same module name, but not these functions.
        from lzf import compress, decompress
    except ImportError:
        return None
    return _Library(compress, decompress, CurrentStack())


def slow_load_advice() -> str:
    """A sentence that says how to install liblzf; empty if it is installed."""
    if _library() is not None:
        return ""
    return "If the data is compressed, it loads several times faster after `pip install python-neo-lzf`."


def compress(data: bytes | bytearray) -> bytes | None:
    """The compressed data; None without liblzf or a large stack, or if it saves less than four bytes. O(n).

    As in Redis, equal data may give different bytes, because liblzf does not clear its hash table.
    """
    library = _library()
    size = len(data)
    if library is None or not MIN_BYTES <= size < _LIBRARY_LIMIT_BYTES or not library.stack.is_large:
        return None
    # The binding gives liblzf one byte more than it is told to.
    return library.compress(bytes(data), size - _LEAST_SAVED_BYTES - 1)


def decompress(data: bytes, length: int) -> bytes:
    """The decompressed data, `length` bytes. O(length).

    Raises ValueError if `data` is invalid or has another length.
    """
    size = len(data)
    # liblzf would allocate `length` bytes before it checks the data.
    if length > _MOST_GROWTH * size:
        raise ValueError("another length than announced")
    library = _library()
    if library is None or not 0 < length < _LIBRARY_LIMIT_BYTES or size >= _LIBRARY_LIMIT_BYTES:
        return decompress_in_python(data, length)
    out = library.decompress(data, length)
    if out is None or len(out) != length:
        raise ValueError("another length than announced")
    return out


def decompress_in_python(data: bytes, length: int) -> bytes:
    """Decompress LZF data in pure Python, for when liblzf cannot be used. `length` is the expected size."""
    out = bytearray()
    size = len(data)
    position = 0
    try:
        while position < size:
            control = data[position]
            if control < _LITERAL_END:
                end = position + control + 2
                out += data[position + 1 : end]
                position = end
                continue
            count = control >> 5
            if count == _LONG_COPY:
                position += 1
                count += data[position]
            distance = ((control & 31) << 8) + data[position + 1] + 1
            position += 2
            count += 2
            written = len(out)
            start = written - distance
            if start < 0 or written + count > length:
                raise ValueError("reference outside of the output")
            if count <= distance:
                out += out[start : start + count]
            else:
                out += (out[start:] * (count // distance + 1))[:count]
    except IndexError:
        raise ValueError("ends within an instruction") from None
    if position != size or len(out) != length:
        raise ValueError("another length than announced")
    return bytes(out)
