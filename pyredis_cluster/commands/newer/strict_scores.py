"""Since Redis 8.0 and Valkey 9.1, the ends of a score range must not be hexadecimal or begin with a blank."""

from __future__ import annotations

from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler, Wrap
from pyredis_cluster.protocol.numbers import is_hex_or_padded
from pyredis_cluster.protocol.reply import Reply

sorted_sets = Additions("sorted-set")

_SINCE = "8.0.0,valkey-9.1.0"


def _strict(first: int, *, needs_option: bool = False) -> Wrap:
    """Make a wrapper that refuses hexadecimal or space-padded bounds in the score range at index `first`.

    With `needs_option`, the check applies only to requests with BYSCORE.
    """

    def wrap(handler: Handler) -> Handler:
        def run(call: Call, argv: list[bytes]) -> Reply:
            low, high = argv[first].removeprefix(b"("), argv[first + 1].removeprefix(b"(")
            if (is_hex_or_padded(low) or is_hex_or_padded(high)) and (
                not needs_option or b"byscore" in map(bytes.lower, argv[first + 2 :])
            ):
                # Replace the first bound by `nan` instead of raising an error here. The handler then refuses
                # the range, but reports invalid options first.
                argv = [*argv[:first], b"nan", *argv[first + 1 :]]
            return handler(call, argv)

        return run

    return wrap


sorted_sets.since(_SINCE, "ZCOUNT", "ZRANGEBYSCORE", "ZREVRANGEBYSCORE", "ZREMRANGEBYSCORE", wrap=_strict(2))
sorted_sets.since(_SINCE, "ZRANGE", wrap=_strict(2, needs_option=True))
sorted_sets.since(_SINCE, "ZRANGESTORE", wrap=_strict(3, needs_option=True))
