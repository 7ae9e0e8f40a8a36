"""The commands that join the ranges of several series by time."""

from __future__ import annotations

import math
from dataclasses import replace
from itertools import takewhile

from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import READONLY
from pyredis_cluster.execution.declarations.keyspec import KeyCount
from pyredis_cluster.modules.timeseries.commands.arguments import (
    BAD_AGGREGATION,
    Words,
    aggregators_of,
    range_of,
)
from pyredis_cluster.modules.timeseries.commands.declaring import (
    arity_error,
    command,
    commands,
    error,
    existing,
    value_replies,
)
from pyredis_cluster.modules.timeseries.commands.reads import samples_of
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.numbers import INT64_MAX, integer_between, integer_or_none
from pyredis_cluster.protocol.reply import Reply


@command("TS.NRANGE", READONLY, 5)
@command("TS.NREVRANGE", READONLY, 5)
def ts_nrange(call: Call, argv: list[bytes]) -> Reply:
    """TS.NRANGE numkeys key [key ...] from to [options of TS.RANGE], and TS.NREVRANGE

    AGGREGATION has a word of aggregators for each key. The reply has each time with a list of the values of
    all keys, in which NaN stands for a missing one.
    """
    count = integer_between(argv[1], 1, INT64_MAX, "ERR TSDB: numkeys must be a positive integer")
    if len(argv) < count + 4:
        raise arity_error(argv)
    keys = argv[2 : 2 + count]
    options, aggregators = _split_aggregators(Words(call, [argv[0], *argv[2 + count :]], keys_end=1), count)
    query = range_of(Words(call, options, keys_end=1), 1)
    ranges = [
        (existing(call.db.read_any(key)), replace(query, aggregators=names))
        for key, names in zip(keys, aggregators, strict=True)
    ]
    columns: list[dict[int, float]] = []
    for names, rows in zip(aggregators, samples_of(call, ranges), strict=True):
        for place in range(len(names) or 1):
            columns.append({row[0]: row[1 + place] for row in rows})
    times = sorted(set().union(*columns), reverse=query.is_reversed)[: query.count]
    return [(time, value_replies(call, [each.get(time, math.nan) for each in columns])) for time in times]


commands.since("8.10.0", "TS.NRANGE", "TS.NREVRANGE", arity=-5, keys=KeyCount(1))


def _split_aggregators(words: Words, count: int) -> tuple[list[bytes], list[list[bytes]]]:
    """The words as TS.RANGE would get them for the first of `count` keys, and the aggregators of each key."""
    argv = words.argv
    if not (position := words.find(b"AGGREGATION")):
        return argv, [[] for _ in range(count)]
    given = list(takewhile(lambda word: integer_or_none(word) is None, argv[position + 1 :]))
    rest = argv[position + 1 + len(given) :]
    if not rest:
        raise CommandError(BAD_AGGREGATION)
    if len(given) != count:
        raise error("the number of AGGREGATION arguments must be equal to numkeys")
    return argv[: position + 2] + rest, [aggregators_of(word, words.version) for word in given]
