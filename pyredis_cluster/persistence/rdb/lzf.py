"""Decompresses LZF, the compression of strings in RDB data.

A compressed string is a sequence of instructions, which differ by their first byte:

    000nnnnn                      copy the n + 1 bytes that follow
    lllooooo oooooooo             copy l + 2 bytes of the output, from o + 1 bytes before its end; l is 1 to 6
    111ooooo llllllll oooooooo    the same for l + 9 bytes

A copy may overlap its own output. That is how a byte is repeated.

liblzf, which Redis uses too, is used if its wheel is installed. Otherwise a pure-Python decoder is used.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache

_LITERAL_END = 32
_LONG_COPY = 7
_MOST_GROWTH = 88
"""The highest compression ratio of LZF: an instruction of 3 bytes produces at most 264 bytes."""
_LIBRARY_LIMIT_BYTES = 1 << 30


def decompress(data: bytes, length: int) -> bytes:
    """The decompressed data, `length` bytes. O(length), and never more memory than that.

    Raises ValueError if `data` is invalid or has another length.
    """
    # Use liblzf only if `length` is plausible: it allocates that many bytes before it checks the data, and
    # its sizes are limited to 32 bits.
    is_plausible = 0 < length <= _MOST_GROWTH * len(data) < _LIBRARY_LIMIT_BYTES
    out = _fastest()(data, length) if is_plausible else decompress_in_python(data, length)
    if out is None or len(out) != length:
        raise ValueError("another length than announced")
    return out


@cache
def _fastest() -> Callable[[bytes, int], bytes | None]:
    """The fastest function that decompresses. It is imported at first use, so that a server starts faster."""
    try:
        import lzf
    except ImportError:
        return decompress_in_python
    function: Callable[[bytes, int], bytes | None] = lzf.decompress
    return function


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
