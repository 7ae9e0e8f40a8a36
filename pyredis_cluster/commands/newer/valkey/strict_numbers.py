"""Valkey 9.1 refuses hexadecimal scores, weights and coordinates. `strict_scores.py` does so for ranges."""

from __future__ import annotations

from collections.abc import Callable

from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler, Wrap
from pyredis_cluster.protocol.numbers import integer_or_none, is_hex_or_padded
from pyredis_cluster.protocol.reply import Reply

numbers = Additions("sorted-set")

_SINCE = "valkey-9.1.0"

_Places = Callable[[list[bytes]], range]
"""Returns the indexes of the words of a request that are numbers or options, not keys or members."""


def _strict(places_of: _Places) -> Wrap:
    def wrap(handler: Handler) -> Handler:
        def run(call: Call, argv: list[bytes]) -> Reply:
            for place in places_of(argv):
                if is_hex_or_padded(argv[place]) and not argv[place].isalpha():
                    # Replace the hexadecimal or space-padded number by `nan`. The handler then refuses it
                    # with its own error message, and only after its earlier checks.
                    return handler(call, [*argv[:place], b"nan", *argv[place + 1 :]])
            return handler(call, argv)

        return run

    return wrap


def _from_the_end(distance: int, step: int) -> _Places:
    return lambda argv: range(len(argv) - distance, 1, -step)


def _after_keys(count_at: int) -> _Places:
    return lambda argv: range(count_at + 1 + abs(integer_or_none(argv[count_at]) or 0), len(argv))


numbers.since(_SINCE, "ZADD", "ZINCRBY", wrap=_strict(_from_the_end(2, 2)))
numbers.since(_SINCE, "GEOADD", wrap=_strict(_from_the_end(2, 3)))
numbers.since(_SINCE, "GEOADD", wrap=_strict(_from_the_end(3, 3)))
numbers.since(_SINCE, "ZUNION", "ZINTER", wrap=_strict(_after_keys(1)))
numbers.since(_SINCE, "ZUNIONSTORE", "ZINTERSTORE", wrap=_strict(_after_keys(2)))
