"""Moving slots between primaries (CLUSTER SETSLOT). Refusals raise CommandError with Redis's texts.

The source marks the slot as migrating, the destination as importing. Then keys are moved one by one, while
clients that ask the source for a moved key are redirected. Finally, SETSLOT NODE names the new owner, first
to the destination and then to the source. The destination takes a new config epoch, so that all other nodes
accept it as the owner.

Source: clusterCommand, SETSLOT.
"""

from __future__ import annotations

from collections.abc import Iterable

from pyredis_cluster.cluster.admin import known_node
from pyredis_cluster.cluster.epochs import bump_without_consensus
from pyredis_cluster.cluster.node import KnownNode
from pyredis_cluster.cluster.ownership import note_loss_of_last_slot
from pyredis_cluster.cluster.roles import become_replica_of
from pyredis_cluster.cluster.sending import broadcast_pong
from pyredis_cluster.cluster.state import ClusterState
from pyredis_cluster.protocol.errors import CommandError


def mark_migrating(state: ClusterState, slot: int, node_id: str) -> None:
    """Mark a slot of this node as migrating to node `node_id` (SETSLOT MIGRATING). Raises CommandError."""
    state.open_slot(slot, state.migrating_to, checked_target(state, slot, node_id))
    state.out.save_config()


def mark_importing(state: ClusterState, slot: int, node_id: str) -> None:
    """Mark a slot that this node does not own as being imported from node `node_id` (SETSLOT IMPORTING).

    Raises CommandError.
    """
    state.open_slot(slot, state.importing_from, checked_source(state, slot, node_id))
    state.out.save_config()


def mark_stable(state: ClusterState, slot: int) -> None:
    """Remove the migrating and importing marks of a slot (SETSLOT STABLE)."""
    state.open_slot(slot, state.importing_from, None)
    state.open_slot(slot, state.migrating_to, None)
    state.out.save_config()


def assign(state: ClusterState, slot: int, node_id: str) -> None:
    """Assign a slot to a node in this node's table (SETSLOT NODE).

    Raises CommandError if this node would lose the slot but still has keys in it. A node that loses its last
    slot becomes a replica of the new owner. A node that finishes importing the slot takes a new config epoch
    and notifies all nodes.
    """
    assign_all(state, [slot], node_id)


def assign_all(state: ClusterState, slots: Iterable[int], node_id: str) -> None:
    """Like `assign` for each slot, but notify the other nodes only once."""
    import_count = len(state.importing_from)
    try:
        for slot in slots:
            _assign(state, slot, node_id)
    finally:
        if len(state.importing_from) < import_count and node_id == state.myself.node_id:
            broadcast_pong(state)


def _assign(state: ClusterState, slot: int, node_id: str) -> None:
    me = state.myself
    owner = checked_owner(state, slot, node_id)
    # In Valkey, replicas also run CLUSTER SETSLOT. So compare the slot's owner with the primary of this
    # shard, which is not necessarily this node.
    primary = me.slot_owner
    was_ours = state.slots[slot] is primary
    is_news = state.slots[slot] is not owner or slot in state.migrating_to or slot in state.importing_from
    if not is_news and not was_ours:
        # A PONG of the new owner has already updated the slot table. That is usual, and leaves little to do.
        state.not_claimed.discard(slot)
        return
    if not state.keys_in_slot(slot):
        state.open_slot(slot, state.migrating_to, None)
    state.delete_slot(slot)
    state.add_slot(owner, slot)
    may_follow = state.settings.allow_replica_migration and state.settings.follows_slots
    if was_ours and primary.slot_count == 0 and may_follow:
        state.out.log(
            "notice",
            "Configuration change detected. Reconfiguring myself as a replica of"
            f" {owner.node_id} ({owner.human_nodename})",
        )
        become_replica_of(state, owner)
    elif was_ours and primary.slot_count == 0:
        note_loss_of_last_slot(state, owner)
    if owner is me and slot in state.importing_from:
        if bump_without_consensus(state):
            state.out.log("notice", f"configEpoch updated after importing slot {slot}")
        state.open_slot(slot, state.importing_from, None)
    elif owner is primary:
        state.open_slot(slot, state.importing_from, None)
    if is_news:
        state.out.update_state = True
        # The new owner saves nodes.conf with fsync. The other nodes already accept it as the owner, so if it
        # forgot the slot in a crash, no node would serve the slot.
        state.out.save_config(fsync=owner is me)


def checked_target(state: ClusterState, slot: int, node_id: str) -> KnownNode:
    """The node that SETSLOT MIGRATING names. Raises CommandError if the command is refused."""
    if state.myself.is_primary and state.slots[slot] is not state.myself:
        raise CommandError(f"ERR I'm not the owner of hash slot {slot}")
    return _other_primary(state, node_id)


def checked_source(state: ClusterState, slot: int, node_id: str) -> KnownNode:
    """The node that SETSLOT IMPORTING names. Raises CommandError if the command is refused."""
    if state.slots[slot] is state.myself:
        raise CommandError(f"ERR I'm already the owner of hash slot {slot}")
    return _other_primary(state, node_id)


def checked_owner(state: ClusterState, slot: int, node_id: str) -> KnownNode:
    """The node that SETSLOT NODE names. Raises CommandError if the command is refused."""
    owner = _primary(known_node(state, node_id))
    if state.slots[slot] is state.myself and owner is not state.myself and state.keys_in_slot(slot):
        raise CommandError(
            f"ERR Can't assign hashslot {slot} to a different node"
            " while I still hold keys for this hash slot."
        )
    return owner


def _other_primary(state: ClusterState, node_id: str) -> KnownNode:
    node = state.lookup(node_id)
    if node is None:
        raise CommandError(f"ERR I don't know about node {node_id}")
    if node is state.myself and state.settings.refuses_own_marks:
        raise CommandError("ERR Target node is myself")
    return _primary(node)


def _primary(node: KnownNode) -> KnownNode:
    if node.is_replica:
        raise CommandError("ERR Target node is not a master")
    return node
