"""Parses the timeouts of blocking commands, in seconds with fractions or in milliseconds."""

from __future__ import annotations

from math import ceil

from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.numbers import INT64_MAX, integer

_NOT_A_FLOAT = "ERR timeout is not a float or out of range"
_NOT_AN_INTEGER = "ERR timeout is not an integer or out of range"
_NEGATIVE = "ERR timeout is negative"
_OUT_OF_RANGE = "ERR timeout is out of range"


def parse_seconds(text: bytes, now_ms: int) -> int:
    """Convert a timeout in seconds to milliseconds, rounded up; 0 means no timeout.

    Raises CommandError if it is negative or not a number, or if the time at which it ends does not fit into
    64 bits.
    """
    if len(text) < 10 and text.isdigit():
        return 1000 * int(text)
    from pyredis_cluster.protocol.long_double import long_double

    seconds = long_double(text, _NOT_A_FLOAT)
    if isinstance(seconds, float):
        raise CommandError(_OUT_OF_RANGE if seconds > 0 else _NEGATIVE)
    exact = seconds * 1000
    # Redis multiplies with a precision of 64 bits, which turns a product just above an integer into that
    # integer. So do not round such a product up.
    milliseconds = ceil(exact - abs(exact) / 2**63)
    if milliseconds < 0:
        raise CommandError(_NEGATIVE)
    if milliseconds > INT64_MAX - now_ms:
        raise CommandError(_OUT_OF_RANGE)
    return milliseconds


def parse_milliseconds(text: bytes, now_ms: int) -> int:
    """Parse a timeout in milliseconds and return its length; 0 means no timeout.

    Raises CommandError if it is negative or not an integer, or if the time at which it ends does not fit into
    64 bits.
    """
    milliseconds = integer(text, _NOT_AN_INTEGER)
    if milliseconds < 0:
        raise CommandError(_NEGATIVE)
    if milliseconds > INT64_MAX - now_ms:
        raise CommandError(_OUT_OF_RANGE)
    return milliseconds
