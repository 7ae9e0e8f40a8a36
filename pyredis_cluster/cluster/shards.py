"""From Valkey 8 on, a slot migrates between two shards, not two nodes, so a failover does not end the move.

1. Replicas copy their primary's marks, that is, the MIGRATING and IMPORTING states of slots. They get them
   from CLUSTER SETSLOT or from a full sync.
2. After a failover in the other shard of a migration, the mark is updated to that shard's new primary.
3. A mark is cleared when a node outside the source shard becomes the owner of the slot.
4. If the source stops claiming the slot before the target has received SETSLOT NODE, the target assigns the
   slot to itself.
5. A shard without slots fails over, too, since it may be importing its first one.

Source: clusterUpdateSlotsConfigWith of Valkey.
"""

from __future__ import annotations

import re
from typing import Final

from pyredis_cluster.cluster.messages import Header
from pyredis_cluster.cluster.node import KnownNode
from pyredis_cluster.cluster.ready import DataDropped
from pyredis_cluster.cluster.roles import become_primary, become_replica_of, end_manual_failover
from pyredis_cluster.cluster.sending import broadcast_pong
from pyredis_cluster.cluster.slot_migration import assign
from pyredis_cluster.cluster.state import ClusterState
from pyredis_cluster.protocol.slots import SLOT_COUNT

_MARK: Final = re.compile(rb"([0-9]{1,5})([<>])([a-z0-9]{40}),")


def follow_shard(state: ClusterState, sender: KnownNode, header: Header) -> None:
    """Update slot migrations and this node's role after a PING, PONG or MEET. O(moving slots).

    If `sender` has replaced a primary, migrations continue with `sender`; if that happened in this node's
    shard and the shard has no slots, this node becomes its replica. This node also takes the slots that it is
    importing from `sender` and that `sender` no longer claims.
    """
    if not sender.is_primary or header.config_epoch < sender.config_epoch:
        return
    for marks in (state.migrating_to, state.importing_from):
        for slot, node in marks.items():
            if _has_replaced(sender, node):
                marks[slot] = sender
                state.out.save_config_soon()
    me = state.myself
    if me.is_primary:
        for slot in sorted(state.not_claimed & state.importing_from.keys()):
            if state.importing_from[slot] is state.slots[slot] is sender:
                assign(state, slot, me.node_id)
    if not me.slot_owner.slot_count and not sender.slot_count and _has_replaced(sender, me.slot_owner):
        become_replica_of(state, sender)


def _has_replaced(primary: KnownNode, former: KnownNode) -> bool:
    is_newer = former.is_replica or former.config_epoch < primary.config_epoch
    return is_newer and former.shard_id == primary.shard_id


def end_marks(state: ClusterState, owner: KnownNode, taken: int) -> None:
    """Clear the migrating or importing state of the slots `taken` (bits) that have left their source shard.

    `owner` is the new owner of these slots.
    """
    for marks in (state.migrating_to, state.importing_from):
        for slot, node in list(marks.items()):
            source = node if marks is state.importing_from else state.myself
            if taken >> slot & 1 and source.shard_id != owner.shard_id:
                state.open_slot(slot, marks, None)


def describe_marks(state: ClusterState) -> bytes:
    """Encode importing and migrating slots for the RDB field `cluster-slot-states`: `5<SOURCE,7>TARGET,`."""
    tables = (("<", state.importing_from), (">", state.migrating_to))
    marks = [f"{slot}{sign}{node.node_id}," for sign, table in tables for slot, node in table.items()]
    return "".join(marks).encode()


def load_marks(state: ClusterState, text: bytes) -> None:
    """Add the importing and migrating slot states in `text`, the primary's `cluster-slot-states` field.

    Entries that name unknown nodes are skipped. As in Valkey, states that the primary no longer has stay.
    """
    for slot, sign, node_id in _MARK.findall(text):
        if int(slot) < SLOT_COUNT:
            table = state.importing_from if sign == b"<" else state.migrating_to
            state.open_slot(int(slot), table, state.lookup(node_id.decode()))
    state.out.save_config_soon()


def leave_shard(state: ClusterState) -> None:
    """Make this replica an empty primary in a new shard (CLUSTER REPLICATE NO ONE)."""
    me = state.myself
    become_primary(state, me)
    state.out.emit(DataDropped())
    state.close_all_slots()
    end_manual_failover(state)
    state.join_shard(me, state.random_id())
    state.out.log("notice", f"Moving myself to a new shard {me.shard_id}.")
    broadcast_pong(state)
