"""Notices that the source or the target of a move has failed over, or has lost the slot.

In Redis, a promoted replica does not know that its slot is migrating, and accepts writes for it. If the
target then takes the slot, these writes are deleted. If the promoted replica has the higher epoch, the target
deletes the keys that it has imported. No command assigns a slot on a condition, so a check before the
assignment leaves a window of one round trip, and another check must follow.
"""

from __future__ import annotations

from pyredis_cluster.admin.errors import AdminError
from pyredis_cluster.admin.live import LiveCluster, text_of
from pyredis_cluster.admin.slot_view import SlotView
from pyredis_cluster.admin.topology import Node

NODES = ("CLUSTER", "NODES")


class ShardChangedError(AdminError):
    """The source or the target of a move no longer has the role or the slot that the move relies on."""

    def __init__(self, node: Node, change: str) -> None:
        super().__init__(f"[ERR] Node {node} {change} during the move.")


class FailoverWatch:
    """Checks the two shards of a move. Each method raises ShardChangedError, or another AdminError."""

    def __init__(self, cluster: LiveCluster, source: Node, target: Node, slot: int) -> None:
        self._cluster = cluster
        self._source = source
        self._target = target
        self._slot = slot
        primaries = {source.node_id: source, target.node_id: target}
        self._primary_of = {
            node: primaries[node.primary_id]
            for node in (*cluster.nodes, *cluster.unreachable)
            if node.primary_id in primaries
        }

    def require_open_slot(self) -> None:
        """Check that both nodes are primaries, and that the slot is still moving from one to the other."""
        source, target, slot = self._source, self._target, self._slot
        replies = self._cluster.call_each([source, target], *NODES)
        source_now = self.check_view(source, replies[0])
        target_now = self.check_view(target, replies[1])
        if slot not in source_now.slots:
            raise ShardChangedError(source, f"has lost slot {slot}")
        if source_now.migrating.get(slot) != target.node_id:
            raise ShardChangedError(source, f"has stopped migrating slot {slot} to {target}")
        if target_now.importing.get(slot) != source.node_id:
            raise ShardChangedError(target, f"has stopped importing slot {slot} from {source}")

    def require_same_roles(self) -> None:
        """Check for a failover, and also ask the replicas, which know first if they are promoted.

        Only the target must answer. A source that has given away its last slot may be loading a snapshot.
        """
        replicas = [node for node in self._primary_of if node in self._cluster.links]
        nodes = [self._source, *replicas, self._target]
        for node, reply in zip(nodes, self._cluster.call_each(nodes, *NODES), strict=True):
            if node is self._target or not isinstance(reply, AdminError):
                self.check_view(node, reply)

    def check_view(self, node: Node, reply: object) -> Node:
        """Look for a failover in a node's reply to CLUSTER NODES. Returns the node's own line."""
        if isinstance(reply, AdminError):
            raise reply
        view = SlotView(text_of(reply), self._slot)
        myself = view.myself()
        # Others may still list a new replica as the primary that it was.
        promoted_ids = view.primary_ids() - self._cluster.earlier_primary_ids
        if not myself.is_replica:
            promoted_ids.add(node.node_id)
        for replica, primary in self._primary_of.items():
            if replica.node_id in promoted_ids:
                raise ShardChangedError(primary, f"has failed over to {replica}")
        has_given_last_slot = node is self._source and myself.primary_id == self._target.node_id
        if myself.is_replica and node not in self._primary_of and not has_given_last_slot:
            raise ShardChangedError(node, "has become a replica")
        return myself
