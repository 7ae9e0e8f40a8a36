"""Runs a query on every shard of a cluster.

The node that the client has asked sends `_TS.SHARD command …` to each primary, and makes the reply of the
series that they have found. It asks again if keys or slots have moved meanwhile.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from itertools import chain, starmap
from struct import Struct
from typing import Final, NamedTuple, Protocol

from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import NONE, READONLY
from pyredis_cluster.execution.waiting.shards import (
    MOST_ATTEMPTS,
    UNSETTLED,
    Rounds,
    asked_cluster,
    coordinate,
    move_count,
    primaries_of,
)
from pyredis_cluster.modules.timeseries import TimeSeries
from pyredis_cluster.modules.timeseries.commands.arguments import Words
from pyredis_cluster.modules.timeseries.commands.declaring import arity_error, command
from pyredis_cluster.modules.timeseries.ranges import Row
from pyredis_cluster.modules.timeseries.series import Labels
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import Reply
from pyredis_cluster.protocol.slots import SLOT_COUNT

_SHARD: Final = b"_TS.SHARD"
_CANNOT_BLOCK: Final = (
    "Can not run multi sharded command inside a multi exec, lua, or when blocking is not allowed"
)


class Found(NamedTuple):
    """A series that meets the filters, with the samples that were asked for."""

    key: bytes
    labels: Labels
    samples: list[Row]


class Query(Protocol):
    """A parsed request."""

    width: int = 1
    """The number of values in a row."""

    def part(self, call: Call) -> list[Found]:
        """The series of this shard."""

    def merge(self, call: Call, found: list[Found]) -> Reply:
        """The reply for the series of all shards, which are in the order of their keys."""


Parser = Callable[[Words], Query]

_PARSERS: Final[dict[bytes, tuple[Parser, int]]] = {}
"""With the least number of words. Filled at import."""


def on_shards(name: str, least: int, parse: Parser) -> None:
    """Declare a command whose requests have at least `least` words."""
    _PARSERS[name.encode()] = parse, least
    command(name, READONLY, least, keys=None)(partial(_run, parse))


def _run(parse: Parser, call: Call, argv: list[bytes]) -> Reply:
    query = parse(Words(call, argv, keys_end=1))
    cluster = call.server.cluster
    if cluster is None or primaries_of(call) == [cluster.my_id]:
        return _merged(call, query, query.part(call))
    if call.session.deny_blocking:
        raise CommandError(_CANNOT_BLOCK)
    return coordinate(call, argv, _all_rounds(call, argv, query))


def _layout(query: Query) -> Struct:
    """A row on its way between nodes."""
    return Struct(f"<q{query.width}d")


def _merged(call: Call, query: Query, found: list[Found]) -> Reply:
    # A key that is being migrated can be on two nodes.
    return query.merge(call, sorted({each.key: each for each in found}.values()))


def _all_rounds(call: Call, argv: list[bytes], query: Query) -> Rounds[Reply]:
    catalog = call.server.modules[TimeSeries].catalog
    for _ in range(MOST_ATTEMPTS):
        nodes, moves_before = primaries_of(call), catalog.moves
        replies = yield nodes, [_SHARD, *argv]
        answers = {node: each for node, each in zip(nodes, replies, strict=True) if each}
        for answer in answers.values():
            if isinstance(answer, CommandError):
                raise answer
        catalog.moves = {node: count for node, (_, count, _) in answers.items() if count}
        if catalog.moves == moves_before and sum(slots for slots, _, _ in answers.values()) == SLOT_COUNT:
            found = [
                Found(key, tuple(map(tuple, labels)), list(_layout(query).iter_unpack(data)))
                for key, labels, data in chain.from_iterable(part for _, _, part in answers.values())
            ]
            return _merged(call, query, found)
    raise CommandError(UNSETTLED)


@command(_SHARD.decode(), NONE, 2, keys=None)
def ts_shard(call: Call, argv: list[bytes]) -> Reply:
    """_TS.SHARD command [arg ...]

    The number of this node's slots, a number that changes whenever MIGRATE takes or brings keys, and the
    series that it has found. Null from a replica.
    """
    cluster = asked_cluster(call, _SHARD)
    parse, least = _PARSERS.get(argv[1].upper(), (None, 0))
    if parse is None or len(argv) <= least:
        raise arity_error(argv)
    if cluster.is_replica:
        return None
    query = parse(Words(call, argv[1:], keys_end=1))
    found = query.part(call)
    part = [(key, labels, b"".join(starmap(_layout(query).pack, samples))) for key, labels, samples in found]
    return cluster.slot_count, move_count(call), part
