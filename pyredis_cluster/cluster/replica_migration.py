"""Replica migration: a replica of a primary with several replicas moves to a primary without a replica.

A primary is orphaned if it has no working replica and has the flag MIGRATE_TO. It has that flag if it once
had replicas, or if other primaries had replicas when it got its first slot. The replica that moves is taken
from the primaries with the most replicas; the smallest node id wins. It waits some time first, because the
orphaned primary's own replicas may return.
"""

from __future__ import annotations

from typing import Final

from pyredis_cluster.cluster import wire
from pyredis_cluster.cluster.node import KnownNode
from pyredis_cluster.cluster.roles import become_replica_of
from pyredis_cluster.cluster.state import ClusterState

_MIN_ORPHANED_MS: Final = 5000
_GONE: Final = wire.FAIL | wire.NOADDR


def may_migrate(state: ClusterState) -> bool:
    """Whether this replica has a sibling, while another primary is orphaned. O(nodes)."""
    mine = state.myself.primary
    if mine is None or len(mine.replicas) < 2 or not state.settings.allow_replica_migration or not state.ok:
        return False
    return any(node.slot_count and _is_orphaned(node) for node in state.nodes.values())


def consider_migration(state: ClusterState) -> None:
    """Make this replica follow an orphaned primary if it is the one that should move. O(nodes).

    This replica stays while the cluster state is fail, and if its primary would keep fewer working replicas
    than `cluster-migration-barrier`.

    Source: clusterHandleSlaveMigration, and its conditions in clusterCron.
    """
    mine = state.myself.primary
    if mine is None or not may_migrate(state):
        return
    nodes = state.nodes.values()
    primaries = [node for node in nodes if node.flags & (wire.PRIMARY | _GONE) == wire.PRIMARY]
    most = max(map(_count_working, primaries), default=0)
    if most < 2 or mine not in primaries or _count_working(mine) != most:
        return
    answering = sum(1 for replica in mine.replicas if not replica.flags & (wire.FAIL | wire.PFAIL))
    if answering <= state.settings.migration_barrier:
        return
    targets = [node for node in nodes if _note_orphaned(state, node) and node.slot_count]
    if not targets or state.now_ms - targets[0].orphaned_ms <= _MIN_ORPHANED_MS:
        return
    best_provided = [node for node in nodes if node.is_primary and _count_working(node) == most]
    if state.myself.node_id == min(replica.node_id for node in best_provided for replica in node.replicas):
        state.out.log("notice", f"Migrating to orphaned {state.settings.primary_word} {targets[0].node_id}")
        become_replica_of(state, targets[0])


def _count_working(primary: KnownNode) -> int:
    return sum(1 for replica in primary.replicas if not replica.is_failed)


def _is_orphaned(node: KnownNode) -> bool:
    is_meant = node.is_primary and not node.is_failed and bool(node.flags & wire.MIGRATE_TO)
    return is_meant and all(replica.is_failed for replica in node.replicas)


def _note_orphaned(state: ClusterState, node: KnownNode) -> bool:
    """Whether `node` is orphaned, that is, lacks a working replica. Also store since when (`orphaned_ms`)."""
    if not _is_orphaned(node):
        node.orphaned_ms = 0
        return False
    node.orphaned_ms = node.orphaned_ms or state.now_ms
    return True
