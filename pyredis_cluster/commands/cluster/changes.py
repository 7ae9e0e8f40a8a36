"""Subcommands of CLUSTER that change the cluster."""

from __future__ import annotations

from pyredis_cluster.commands.cluster.container import as_text, cluster, cluster_node
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import ADMIN, NO_ASYNC_LOADING, NOSCRIPT, STALE
from pyredis_cluster.execution.declarations.wrappers import reworded
from pyredis_cluster.protocol.errors import (
    SYNTAX_ERROR,
    CommandError,
    subcommand_syntax,
    wrong_arity,
)
from pyredis_cluster.protocol.numbers import integer, integer_or_none
from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET
from pyredis_cluster.protocol.reply import OK, Reply, Status
from pyredis_cluster.protocol.slot_ranges import slot_number

_CHANGES = NO_ASYNC_LOADING | ADMIN | STALE
SETSLOT_ON_REPLICA = "ERR Please use SETSLOT only with masters."
BAD_SETSLOT = "ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP"


@cluster.command(
    "CLUSTER ADDSLOTS",
    arity=-3,
    flags=_CHANGES,
    since="3.0.0",
    syntax="slot [slot ...]",
    summary="Assigns unassigned slots to this node.",
    complexity="O(N) where N is the total number of hash slot arguments",
)
def addslots(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER ADDSLOTS slot [slot ...]

    `OK`: this node now owns the slots. Raises an error, and changes nothing, if a slot is invalid, assigned,
    or given twice.
    """
    node = cluster_node(call)
    slots = [slot_number(argument) for argument in argv[2:]]
    node.add_slots([(slot, slot) for slot in slots])
    return OK


@cluster.command(
    "CLUSTER DELSLOTS",
    arity=-3,
    flags=_CHANGES,
    since="3.0.0",
    syntax="slot [slot ...]",
    summary="Unassigns slots in this node's table.",
    complexity="O(N) where N is the total number of hash slot arguments",
)
def delslots(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER DELSLOTS slot [slot ...]

    `OK`: the slots are now unassigned. Raises an error, and changes nothing, if a slot is invalid, not
    assigned, or given twice.
    """
    node = cluster_node(call)
    slots = [slot_number(argument) for argument in argv[2:]]
    node.delete_slots([(slot, slot) for slot in slots])
    return OK


@cluster.command(
    "CLUSTER ADDSLOTSRANGE",
    arity=-4,
    flags=_CHANGES,
    since="7.0.0",
    syntax="start-slot end-slot [start-slot end-slot ...]",
    summary="Assigns ranges of unassigned slots to this node.",
    complexity="O(N) where N is the total number of the slots between the start slot and end slot arguments.",
)
def addslotsrange(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER ADDSLOTSRANGE start-slot end-slot [start-slot end-slot ...]

    `OK`: this node now owns the slots. Raises an error, and changes nothing, if a slot is invalid, assigned,
    or given twice, or if a range begins after its end.
    """
    node = cluster_node(call)
    node.add_slots(_ranges(argv))
    return OK


@cluster.command(
    "CLUSTER DELSLOTSRANGE",
    arity=-4,
    flags=_CHANGES,
    since="7.0.0",
    syntax="start-slot end-slot [start-slot end-slot ...]",
    summary="Unassigns ranges of slots in this node's table.",
    complexity="O(N) where N is the total number of the slots between the start slot and end slot arguments.",
)
def delslotsrange(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER DELSLOTSRANGE start-slot end-slot [start-slot end-slot ...]

    `OK`: the slots are now unassigned. Raises an error, and changes nothing, if a slot is invalid, not
    assigned, or given twice, or if a range begins after its end.
    """
    node = cluster_node(call)
    node.delete_slots(_ranges(argv))
    return OK


def _ranges(argv: list[bytes]) -> list[tuple[int, int]]:
    if len(argv) % 2:
        raise wrong_arity("cluster|" + as_text(argv[1]).lower())
    ranges = []
    for start, end in zip(argv[2::2], argv[3::2], strict=True):
        first, last = slot_number(start), slot_number(end)
        if first > last:
            raise CommandError(f"ERR start slot number {first} is greater than end slot number {last}")
        ranges.append((first, last))
    return ranges


@cluster.command(
    "CLUSTER FLUSHSLOTS",
    arity=2,
    flags=_CHANGES,
    since="3.0.0",
    summary="Unassigns all slots of this node.",
)
def flushslots(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER FLUSHSLOTS

    `OK`: this node no longer owns any slots. Raises an error if it has keys.
    """
    node = cluster_node(call)
    if call.keyspace.key_count():
        raise CommandError("ERR DB must be empty to perform CLUSTER FLUSHSLOTS.")
    node.flush_slots()
    return OK


@cluster.command(
    "CLUSTER BUMPEPOCH",
    arity=2,
    flags=_CHANGES,
    since="3.0.0",
    tips=("nondeterministic_output",),
    summary="Gives this node the highest config epoch.",
)
def bumpepoch(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER BUMPEPOCH

    `BUMPED <epoch>`: this node now has the highest config epoch. `STILL <epoch>` if it had that before.
    """
    bumped, epoch = cluster_node(call).bump_epoch()
    return Status(b"%b %d" % (b"BUMPED" if bumped else b"STILL", epoch))


@cluster.command(
    "CLUSTER SET-CONFIG-EPOCH",
    arity=3,
    flags=_CHANGES,
    since="3.0.0",
    syntax="config-epoch",
    summary="Sets the config epoch of a new node.",
)
def set_config_epoch(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER SET-CONFIG-EPOCH config-epoch

    `OK`: this node now has the given config epoch. Raises an error for a negative epoch, and if this node
    knows other nodes or already has an epoch.
    """
    node = cluster_node(call)
    node.set_config_epoch(integer(argv[2]))
    return OK


@cluster.command(
    "CLUSTER MEET",
    arity=-4,
    flags=_CHANGES,
    since="3.0.0",
    syntax="ip port [cluster-bus-port@4.0.0]",
    summary="Connects this node with another one, so that they form a cluster.",
    history=(("4.0.0", "Added the optional `cluster_bus_port` argument."),),
)
def meet(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER MEET ip port [cluster-bus-port]

    `OK`: a handshake was started, or was already under way. Raises an error for an invalid address.
    """
    node = cluster_node(call)
    if len(argv) > 5:
        raise subcommand_syntax(argv)
    port = integer_or_none(argv[3])
    if port is None:
        raise CommandError(b"ERR Invalid base port specified: " + argv[3])
    bus_port = integer_or_none(argv[4]) if len(argv) == 5 else port + BUS_PORT_OFFSET
    if bus_port is None:
        raise CommandError(b"ERR Invalid bus port specified: " + argv[4])
    if not node.meet(as_text(argv[2]), port, bus_port):
        raise CommandError(b"ERR Invalid node address specified: %b:%b" % (argv[2], argv[3]))
    return OK


@cluster.command(
    "CLUSTER FORGET",
    arity=3,
    flags=_CHANGES,
    since="3.0.0",
    syntax="node-id",
    summary="Removes a node from the cluster.",
)
def forget(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER FORGET node-id

    `OK`: this node removes the given node, ignores it for a minute, and tells the other nodes to do the same.
    Raises an error for an unknown node, for this node itself, and for its primary.
    """
    cluster_node(call).forget(as_text(argv[2]))
    return OK


@cluster.command(
    "CLUSTER REPLICATE",
    arity=3,
    flags=_CHANGES,
    since="3.0.0",
    syntax="node-id",
    summary="Makes this node a replica of a primary.",
)
def replicate(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER REPLICATE node-id

    `OK`: this node becomes a replica of the given one, and a full sync begins. Raises an error if the given
    node is unknown, a replica or this node itself, and if this node is a primary with slots or keys.
    """
    cluster_node(call).replicate(as_text(argv[2]))
    return OK


@cluster.command(
    "CLUSTER SETSLOT",
    arity=-4,
    flags=_CHANGES,
    since="3.0.0",
    syntax="slot subcommand=<IMPORTING importing~node-id | MIGRATING migrating~node-id | NODE node~node-id | "
    "STABLE>",
    summary="Moves a slot between nodes, step by step.",
)
def setslot(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER SETSLOT slot <IMPORTING node-id | MIGRATING node-id | NODE node-id | STABLE>

    `OK`: the slot is marked as moving from or to the given node (IMPORTING, MIGRATING), is assigned to that
    node (NODE), or has lost its mark (STABLE). Raises an error if this node is a replica, or if the given
    node is unknown or a replica. MIGRATING also raises one if this node does not own the slot, IMPORTING if
    it does, and NODE if this node would lose a slot in which it still has keys.
    """
    node = cluster_node(call)
    if node.is_replica:
        raise CommandError(SETSLOT_ON_REPLICA)
    slot = slot_number(argv[2])
    match argv[3].lower(), [as_text(argument) for argument in argv[4:]]:
        case b"migrating", [node_id]:
            node.mark_migrating(slot, node_id)
        case b"importing", [node_id]:
            node.mark_importing(slot, node_id)
        case b"stable", []:
            node.mark_stable(slot)
        case b"node", [node_id]:
            node.assign_slot(slot, node_id)
        case _:
            raise CommandError(BAD_SETSLOT)
    return OK


@cluster.command(
    "CLUSTER FAILOVER",
    arity=-2,
    flags=_CHANGES,
    since="3.0.0",
    syntax="[FORCE | TAKEOVER]",
    summary="Makes this replica replace its primary.",
)
def failover(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER FAILOVER [FORCE | TAKEOVER]

    `OK`: the failover was started, or with TAKEOVER completed. Raises an error on a primary, and if the
    primary is down and no option is given.
    """
    node = cluster_node(call)
    if len(argv) > 3:
        raise subcommand_syntax(argv)
    option = argv[2].lower() if len(argv) == 3 else b""
    if option not in (b"", b"force", b"takeover") or (len(argv) == 3 and not option):
        raise CommandError(SYNTAX_ERROR)
    node.fail_over(force=option == b"force", takeover=option == b"takeover")
    return OK


@cluster.command(
    "CLUSTER RESET",
    arity=-2,
    flags=ADMIN | STALE | NOSCRIPT,
    since="3.0.0",
    syntax="[HARD | SOFT]",
    summary="Makes this node forget all other nodes and its slots.",
    complexity=(
        "O(N) where N is the number of known nodes. The command may execute a FLUSHALL as a side effect."
    ),
)
def reset(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER RESET [HARD | SOFT]

    `OK`: this node has forgotten all other nodes and slots. With HARD it also has a new id, and all epochs
    are 0. Raises an error on a primary with keys.
    """
    node = cluster_node(call)
    if len(argv) > 3:
        raise subcommand_syntax(argv)
    mode = argv[2].lower() if len(argv) == 3 else b"soft"
    if mode not in (b"hard", b"soft"):
        raise CommandError(SYNTAX_ERROR)
    if not node.is_replica and call.keyspace.key_count():
        raise CommandError("ERR CLUSTER RESET can't be called with master nodes containing keys")
    node.reset(hard=mode == b"hard")
    return OK


@cluster.command(
    "CLUSTER SAVECONFIG",
    arity=2,
    flags=_CHANGES,
    since="3.0.0",
    summary="Saves nodes.conf.",
)
def saveconfig(call: Call, argv: list[bytes]) -> Reply:
    """CLUSTER SAVECONFIG

    `OK`: the node's view of the cluster was written to its cluster config file. Raises an error if that
    fails.
    """
    node = cluster_node(call)
    try:
        node.save_config()
    except OSError as error:
        raise CommandError(f"ERR error saving the cluster node config: {error.strerror}") from None
    return OK


cluster.before("7.2.0", "CLUSTER MEET", wrap=reworded("Invalid (base|bus) port", r"Invalid TCP \1 port"))
