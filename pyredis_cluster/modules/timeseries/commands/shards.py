"""Runs a query on every shard of a cluster.

The node that the client has asked sends `_TS.SHARD command …` to each primary, and makes the reply of the
series that they have found. It asks again if keys or slots have moved meanwhile.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import chain, starmap
from typing import Any, Final, NamedTuple, Protocol

from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import NONE, READONLY
from pyredis_cluster.execution.waiting.later_reply import LaterReply
from pyredis_cluster.modules.timeseries import TimeSeries
from pyredis_cluster.modules.timeseries.chunks import SAMPLE, Sample
from pyredis_cluster.modules.timeseries.commands.declaring import arity_error, command
from pyredis_cluster.modules.timeseries.series import Labels
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import NO_REPLY, Reply
from pyredis_cluster.protocol.slots import SLOT_COUNT

_SHARD: Final = b"_TS.SHARD"
_MOVING: Final = (b"migrate", b"restore-asking")
_MOST_ATTEMPTS: Final = 50
_UNSETTLED: Final = CommandError(
    "TRYAGAIN Could not distribute command: slots or keys are changing their node"
)
_UNCOVERED: Final = CommandError("CLUSTERDOWN Could not distribute command: some slots have no node")
_CANNOT_BLOCK: Final = CommandError(
    "Can not run multi sharded command inside a multi exec, lua, or when blocking is not allowed"
)


class Found(NamedTuple):
    """A series that meets the filters, with the samples that were asked for."""

    key: bytes
    labels: Labels
    samples: list[Sample]


class Query(Protocol):
    """A parsed request."""

    def part(self, call: Call) -> list[Found]:
        """The series of this shard."""

    def merge(self, call: Call, found: list[Found]) -> Reply:
        """The reply for the series of all shards, which are in the order of their keys."""


Parser = Callable[[list[bytes]], Query]

_PARSERS: Final[dict[bytes, tuple[Parser, int]]] = {}
"""With the least number of words. Filled at import."""


def on_shards(name: str, least: int, parse: Parser) -> None:
    """Declare a command whose requests have at least `least` words."""
    _PARSERS[name.encode()] = parse, least
    command(name, READONLY, least, keys=None)(lambda call, argv: _run(call, argv, parse(argv)))


def _run(call: Call, argv: list[bytes], query: Query) -> Reply:
    cluster = call.server.cluster
    if cluster is None or _primaries(call) == [cluster.my_id]:
        return _merged(call, query, query.part(call))
    if call.session.deny_blocking:
        raise _CANNOT_BLOCK
    _Coordination(call, argv, query).ask()
    return NO_REPLY


def _merged(call: Call, query: Query, found: list[Found]) -> Reply:
    # A key that is being migrated can be on two nodes.
    return query.merge(call, sorted({each.key: each for each in found}.values()))


def _primaries(call: Call) -> list[str]:
    assert call.server.cluster is not None
    if (primaries := call.server.cluster.primaries()) is None:
        raise _UNCOVERED
    return primaries


class _Coordination:
    """One command that waits for the shards."""

    def __init__(self, call: Call, argv: list[bytes], query: Query) -> None:
        self._call, self._argv, self._query = call, argv, query
        self._catalog = call.server.modules[TimeSeries].catalog
        self._later = LaterReply(call, argv, call.server.monotonic_ns())
        self._attempts = 0

    def ask(self) -> None:
        """Begin an attempt. Raises CommandError."""
        self._attempts += 1
        if self._attempts > _MOST_ATTEMPTS:
            raise _UNSETTLED
        self._nodes, self._moves_before = _primaries(self._call), self._catalog.moves
        self._call.server.host.ask_nodes(self._nodes, [_SHARD, *self._argv], self._answered)

    def _answered(self, replies: list[Any]) -> None:
        try:
            try:
                self._go_on({node: each for node, each in zip(self._nodes, replies, strict=True) if each})
            except CommandError as error:
                self._later.finish(error)
        except Exception as failure:
            self._call.server.host.handler_failed(self._later.session, failure)

    def _go_on(self, answers: dict[str, Any]) -> None:
        for answer in answers.values():
            if isinstance(answer, CommandError):
                raise answer
        moves = self._catalog.moves = {node: count for node, (_, count, _) in answers.items() if count}
        if moves != self._moves_before or sum(slots for slots, _, _ in answers.values()) != SLOT_COUNT:
            self.ask()
            return
        found = [
            Found(key, tuple(map(tuple, labels)), list(SAMPLE.iter_unpack(data)))
            for key, labels, data in chain.from_iterable(part for _, _, part in answers.values())
        ]
        self._later.finish(_merged(self._call, self._query, found))


@command(_SHARD.decode(), NONE, 2, keys=None)
def ts_shard(call: Call, argv: list[bytes]) -> Reply:
    """_TS.SHARD command [arg ...]

    The number of this node's slots, a number that changes whenever MIGRATE takes or brings keys, and the
    series that it has found. Null from a replica.
    """
    cluster = call.server.cluster
    if cluster is None or (cluster.internal_secret and not call.session.is_internal):
        raise CommandError(b"ERR %b is only for the other nodes of a cluster" % _SHARD)
    parse, least = _PARSERS.get(argv[1].upper(), (None, 0))
    if parse is None or len(argv) <= least:
        raise arity_error(argv)
    if cluster.is_replica:
        return None
    moves = sum(entry.calls for name in _MOVING if (entry := call.server.table.find_declared([name])))
    found = parse(argv[1:]).part(call)
    part = [(key, labels, b"".join(starmap(SAMPLE.pack, samples))) for key, labels, samples in found]
    return cluster.slot_count, moves, part
