"""What the atomic slot migrations of Redis and Valkey share. `keys/hidden.py` has their effect on keys."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from pyredis_cluster.commands.cluster.container import cluster_node
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import ADMIN, NO_ASYNC_LOADING, STALE, Handler
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.execution.declarations.wrappers import around
from pyredis_cluster.protocol.numbers import integer_or_none
from pyredis_cluster.protocol.reply import Reply

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.slot_migrations import SlotMigrations


REDIS: Final = "8.4.0"
VALKEY: Final = "valkey-9.0.0"
FLAGS: Final = ADMIN | STALE | NO_ASYNC_LOADING
_BOTH: Final = f"{REDIS},{VALKEY}"

cluster = Group("cluster")


def migrations_of(call: Call) -> SlotMigrations:
    """The migrations of this node. Raises CommandError if this server is not a cluster node."""
    cluster_node(call)
    assert call.server.slot_migrations is not None
    return call.server.slot_migrations


def _setslot(older: Handler, call: Call, argv: list[bytes]) -> Reply:
    if not cluster_node(call).is_replica and not call.session.obeys:
        migrations_of(call).check_setslot(integer_or_none(argv[2]))
    return older(call, argv)


cluster.since(_BOTH, "CLUSTER SETSLOT", wrap=around(_setslot))
