"""CLUSTER SLOT-STATS."""

from __future__ import annotations

from pyredis_cluster.commands.cluster.container import extended_node
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import LOADING, STALE, Handler
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.execution.declarations.wrappers import around
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError, subcommand_syntax
from pyredis_cluster.protocol.numbers import integer_between
from pyredis_cluster.protocol.reply import Reply
from pyredis_cluster.protocol.slot_ranges import slot_number
from pyredis_cluster.protocol.slots import SLOT_COUNT

_SINCE = "8.2.0,valkey-8.0.0"
_BAD_LIMIT = "ERR Limit has to lie in between 1 and 16384 (maximum number of slots)."

cluster = Group("cluster")


@cluster.command(
    "CLUSTER SLOT-STATS",
    arity=-4,
    flags=LOADING | STALE,
    since=_SINCE,
    tips=("nondeterministic_output", "request_policy:all_shards"),
    syntax="filter=<SLOTSRANGE slotsrange=(start-slot end-slot) | "
    "ORDERBY orderby=(metric [LIMIT limit] order=[ASC | DESC])>",
    summary="Shows how much the slots of this shard are used.",
    complexity="O(N) where N is the total number of slots based on arguments. O(N*log(N)) with ORDERBY "
    "subcommand.",
)
def slot_stats(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER SLOT-STATS <SLOTSRANGE start-slot end-slot | ORDERBY metric [LIMIT limit] [ASC | DESC]>

    An array with a pair for each chosen slot of this shard: its number, and a map of the enabled metrics.
    Raises an error for an invalid range or limit, and for a metric that is not enabled.
    """
    node = extended_node(call)
    metrics = node.slot_statistics.metrics()
    first, last = 0, SLOT_COUNT - 1
    is_range = argv[2].lower() == b"slotsrange" and len(argv) == 5
    if is_range:
        first, last = slot_number(argv[3]), slot_number(argv[4])
        if first > last:
            raise CommandError(f"ERR Start slot number {first} is greater than end slot number {last}")
    elif argv[2].lower() != b"orderby":
        raise subcommand_syntax(argv)
    slots = [slot for low, high in node.shard_slots() for slot in range(max(low, first), min(high, last) + 1)]
    if not is_range:
        if argv[3].lower() not in metrics:
            raise CommandError("ERR Unrecognized sort metric for ORDERBY.")
        limit, is_descending = _order(argv[4:])
        slots = sorted(slots, key=metrics[argv[3].lower()], reverse=is_descending)[:limit]
    return [[slot, {name: metric(slot) for name, metric in metrics.items()}] for slot in slots]


def _order(options: list[bytes]) -> tuple[int, bool]:
    """Parse `[LIMIT limit] [ASC | DESC]`. Returns the limit, and whether the order is descending."""
    limits, directions = [], []
    words = map(bytes.lower, options)
    for word in words:
        if word in (b"asc", b"desc"):
            directions.append(word)
        elif word == b"limit" and (limit := next(words, None)) is not None:
            limits.append(integer_between(limit, 1, SLOT_COUNT, _BAD_LIMIT))
        else:
            raise CommandError(SYNTAX_ERROR)
        if len(limits) > 1 or len(directions) > 1:
            raise CommandError("ERR Multiple filters of the same type are disallowed.")
    return limits[0] if limits else SLOT_COUNT, b"asc" not in directions


def _resetstat(older: Handler, call: Call, argv: list[bytes]) -> Reply:
    if call.server.cluster is not None:
        extended_node(call).reset_statistics()
    return older(call, argv)


cluster.since(_SINCE, "CONFIG RESETSTAT", wrap=around(_resetstat))
