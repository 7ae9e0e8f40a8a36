"""Valkey's CLUSTER SETSLOT: the replicas apply a change first, so that a failover cannot lose it."""

from __future__ import annotations

from pyredis_cluster.commands.arguments.timeouts import parse_milliseconds
from pyredis_cluster.commands.cluster.changes import BAD_SETSLOT, SETSLOT_ON_REPLICA
from pyredis_cluster.commands.cluster.container import as_text, extended_node
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import MAY_REPLICATE
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.execution.interfaces.extended_cluster import SlotChange
from pyredis_cluster.execution.waiting.acknowledgements import Wish
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import OK, Reply
from pyredis_cluster.protocol.slot_ranges import slot_number

_TIMEOUT_MS = 2000
_NO_REPLICAS = "NOREPLICAS Not enough good replicas to write."

cluster = Group("cluster")


@cluster.since(
    "valkey-8.0.0",
    "CLUSTER SETSLOT",
    adds=MAY_REPLICATE,
    syntax="slot subcommand=<IMPORTING importing~node-id | MIGRATING migrating~node-id | NODE node~node-id | "
    "STABLE> [TIMEOUT timeout:integer]@valkey-8.0.0",
    history="Added the `TIMEOUT` option.",
)
def setslot(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER SETSLOT slot <IMPORTING node-id | MIGRATING node-id | NODE node-id | STABLE> [TIMEOUT timeout]

    `OK`, once the replicas and this node have made the change. NOREPLICAS if a replica has not confirmed it
    within `timeout` milliseconds; this node is then unchanged. Raises an error if this node is a replica, or
    if the slot, the node or the change is invalid.
    """
    node, server = extended_node(call), call.server
    if node.is_replica and not call.session.obeys:
        raise CommandError(SETSLOT_ON_REPLICA)
    change, options = _parse(argv)
    node.check_slot_change(change)
    timeout_ms = _timeout_ms(options, call.now_ms)

    def apply() -> Reply:
        node.change_slot(change)
        return OK

    replicas = node.count_sharing_replicas()
    if replicas:
        call.propagate_to_replicas()
    if not replicas or call.session.deny_blocking:
        return apply()
    server.settle(call.db.index, argv)
    wish = Wish(server.write_offset_of(call.session), replicas, then=apply)
    return server.waits.block(call.session, wish, timeout_ms, CommandError(_NO_REPLICAS))


def _parse(argv: list[bytes]) -> tuple[SlotChange, list[bytes]]:
    """Parse CLUSTER SETSLOT into the requested slot change and the remaining options, such as TIMEOUT."""
    slot, action = slot_number(argv[2]), as_text(argv[3].lower())
    if action == "stable":
        return SlotChange(slot, action), argv[4:]
    if action not in ("migrating", "importing", "node") or len(argv) < 5:
        raise CommandError(BAD_SETSLOT)
    return SlotChange(slot, action, as_text(argv[4])), argv[5:]


def _timeout_ms(options: list[bytes], now_ms: int) -> int:
    """The last TIMEOUT in `options`. Other words are ignored, as in Valkey."""
    timeout_ms = _TIMEOUT_MS
    for following, word in enumerate(options, 1):
        if word.lower() == b"timeout":
            if following == len(options):
                raise CommandError("ERR Missing timeout value")
            timeout_ms = parse_milliseconds(options[following], now_ms)
    return timeout_ms
