"""SHUTDOWN SAFE and SHUTDOWN FAILOVER of Valkey 9."""

from __future__ import annotations

from pyredis_cluster.commands.newer.cluster import newer_node
from pyredis_cluster.commands.server import shutdown
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.reply import Reply

_MODIFIERS = (b"safe", b"failover")

server = Additions("server")


@server.since(
    "valkey-9.0.0",
    "SHUTDOWN",
    syntax="abort-selector=[save-selector-block=(save-selector=[NOSAVE | SAVE] [NOW@7.0.0] [FORCE@7.0.0] "
    "[SAFE@valkey-9.0.0] [FAILOVER@valkey-9.0.0]) | ABORT@7.0.0]",
    history="Added the `SAFE` and `FAILOVER` modifiers.",
)
def shutdown_of_node(call: Call, argv: list[bytes]) -> Reply:
    """SHUTDOWN [[NOSAVE | SAVE] [NOW] [FORCE] [SAFE] [FAILOVER] | ABORT]

    No reply. With SAFE, raises an error on a primary with slots, unless FORCE is given. With FAILOVER, a
    replica that has all data takes over at once. FAILOVER raises an error outside a cluster.
    """
    words = [word.lower() for word in argv]
    modifiers = [word.decode() for word in words if word in _MODIFIERS]
    others = [word for word in words if word not in _MODIFIERS]
    if modifiers and b"abort" in others:
        raise SYNTAX_ERROR
    if call.server.cluster is None:
        if "failover" in modifiers:
            raise CommandError("ERR SHUTDOWN FAILOVER is only supported in cluster mode.")
        return shutdown(call, others)
    node = newer_node(call)
    node.plan_shutdown(modifiers)
    try:
        return shutdown(call, others)
    except CommandError:
        node.plan_shutdown(())
        raise
