"""Parses the argument `count` of HRANDFIELD, SRANDMEMBER and ZRANDMEMBER, which return random elements."""

from __future__ import annotations

from pyredis_cluster.execution.call import Call
from pyredis_cluster.protocol.errors import OUT_OF_RANGE, CommandError, out_of_bounds
from pyredis_cluster.protocol.numbers import INT64_MAX, integer

_COUNT_OUT_OF_RANGE = out_of_bounds(-INT64_MAX, INT64_MAX)
_MAX_REPEATED_PICKS = 1 << 24
"""The most random elements in one reply if they may repeat. Redis has no limit, and runs out of memory."""
_LEAST_ELEMENT_BYTES = len(b"$0\r\n\r\n")


def pick_count(text: bytes) -> int:
    """Parse the argument `count`. Raises NOT_AN_INTEGER, and errors for a count out of range."""
    count = integer(text)
    if count < -INT64_MAX:
        raise CommandError(_COUNT_OUT_OF_RANGE)
    return count


def repeated_count(call: Call, count: int) -> int:
    """How many elements a negative `count` requests: 5 for -5.

    If the elements would take too much memory, raises OUT_OF_RANGE. If they would also exceed the client's
    limit for unread output, first closes the connection, as Redis does while it writes such a reply.
    """
    if -count > _MAX_REPEATED_PICKS:
        call.session.connection.expect_output(-count * _LEAST_ELEMENT_BYTES)
        raise CommandError(OUT_OF_RANGE)
    return -count
