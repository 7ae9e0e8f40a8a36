"""Changes after Redis 7.2 to CLUSTER HELP and other read-only CLUSTER subcommands."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.commands.info_fields import Fields
from pyredis_cluster.commands.newer.info.additions import InfoAdditions
from pyredis_cluster.execution.additions import Additions, around
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import (
    LOADING,
    Handler,
)
from pyredis_cluster.execution.help import with_help
from pyredis_cluster.protocol.reply import Reply, Status
from pyredis_cluster.protocol.slots import key_slot

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState

_LISTED_FIRST = frozenset(
    b"COUNTKEYSINSLOT GETKEYSINSLOT INFO KEYSLOT MYID MYSHARDID NODES REPLICAS SLOTS SHARDS".split()
)
_END_OF_SLOTS = "    start, end, master and replicas IP addresses, ports and ids"
_END_OF_LINKS = (
    "    Output format is an array where each array element is a map containing attributes of a link"
)
_SLOT_STATS = """
SLOT-STATS
    Return an array of slot usage statistics for slots assigned to the current node.
"""
_MIGRATION = """
MIGRATION IMPORT <start-slot end-slot [start-slot end-slot ...]> |
          STATUS [ID <task-id> | ALL] | CANCEL [ID <task-id> | ALL]
    Start, monitor and cancel slot migration.
"""
_RANGES = "SLOTSRANGE start-slot end-slot [start-slot end-slot ...] NODE node-id"
_MIGRATESLOTS = f"""
MIGRATESLOTS {_RANGES} [{_RANGES} ...]
    Migrate the specified slot ranges from this node to the specified node.
CANCELSLOTMIGRATIONS ALL
    Cancel all migrations.
GETSLOTMIGRATIONS
    Get information about ongoing and recently finished slot imports and exports.
"""

cluster = Additions("cluster")
info = InfoAdditions()


def _views_first(older: Handler, call: Call, argv: list[bytes]) -> Reply:
    """Reorder the CLUSTER HELP reply of `older`: INFO, NODES and other common queries come first."""
    header, *lines = older(call, argv)
    first: list[Status] = []
    rest: list[Status] = []
    for line in lines:
        if name := line.text.partition(b" ")[0]:
            part = first if name in _LISTED_FIRST else rest
        part.append(line)
    return [header, *first, *rest]


def _with_primaries(older: Handler, call: Call, argv: list[bytes]) -> Reply:
    texts = [line.text.replace(b"<master>", b"<primary>") for line in older(call, argv)]
    return [Status(text.replace(b"master and", b"primary and")) for text in texts]


cluster.since("7.4.0,valkey-8.0.0", "CLUSTER HELP", wrap=around(_views_first))
cluster.since("8.2.0,valkey-8.0.0", "CLUSTER HELP", wrap=with_help(_END_OF_SLOTS, _SLOT_STATS))
cluster.since("8.4.0", "CLUSTER HELP", wrap=with_help(_END_OF_LINKS, _MIGRATION))
cluster.since("valkey-8.0.0", "CLUSTER HELP", wrap=around(_with_primaries))
cluster.since("valkey-9.0.0", "CLUSTER HELP", wrap=with_help(_END_OF_LINKS, _MIGRATESLOTS))

cluster.since(
    "valkey-8.0.0", "CLUSTER INFO", "CLUSTER MYID", "CLUSTER MYSHARDID", "CLUSTER NODES", adds=LOADING
)
cluster.since("valkey-8.0.0", "CLUSTER SLOTS", deprecated_since="", replaced_by="")
cluster.since(
    "valkey-9.0.0",
    "CLUSTER COUNT-FAILURE-REPORTS",
    history="Ignore additional failure reports for a node which has been marked as failed.",
)
cluster.since(
    "valkey-9.1.0", "CLUSTER SLOTS", history="Added `availability-zone` field inside the networking metadata."
)
cluster.since(
    "valkey-9.1.0",
    "CLUSTER SHARDS",
    history="Added shard level `id` field and node level `availability-zone` field.",
)


@cluster.since("valkey-9.1.0", "CLUSTER KEYSLOT")
def keyslot(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER KEYSLOT key

    The hash slot of the key, even if this server is not a cluster node.
    """
    return key_slot(argv[2])


@info.section("Cluster Info", "valkey-9.1.0", after="Cluster", groups=("cluster_info", "all", "everything"))
def _cluster_info(server: ServerState) -> Fields:
    if server.cluster is not None:
        for line in server.cluster.info_text().splitlines():
            name, _, value = line.partition(":")
            yield name, value
