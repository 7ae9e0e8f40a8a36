"""Makes a node do now what its timers would do later, such as reconnecting and exchanging pings."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyredis_cluster.deployment.node import LocalNode
    from pyredis_cluster.deployment.node_state import PeerName
    from pyredis_cluster.server.cluster.driver import ClusterDriver


def hurry(node: LocalNode, peers: Collection[PeerName], *, has_agreed_primary: bool) -> None:
    """Make a node contact `peers` now. Other nodes are not pinged, so their failure is not detected sooner.

    With `has_agreed_primary`, a sentinel also reconfigures the servers that do not follow its primary.
    """
    server = node.server
    if server.is_frozen or server.loading.is_active:
        return
    if server.sentinel is not None:
        from pyredis_cluster.sentinel import shortcuts  # only where there are sentinels

        state = server.sentinel.core.state
        if has_agreed_primary:
            server.work_early(shortcuts.reconfigure_strays, (state, peers))
        server.work_early(shortcuts.poll, (state, peers))
        server.work(server.sentinel.flush)
        return
    if server.cluster is not None:
        server.work_early(server.cluster.gossip_with, (peers,))
    server.work_early(server.replication_roles.tick_now)


def forget_peers(node: LocalNode, peers: Collection[PeerName]) -> None:
    """Make a cluster node or a sentinel forget `peers`. Its own primary stays, until it follows another."""
    server = node.server
    if server.sentinel is not None:
        from pyredis_cluster.sentinel import shortcuts

        server.work(shortcuts.forget, (server.sentinel.core.state, peers))
        server.work(server.sentinel.flush)
    elif server.cluster is not None:
        state = server.cluster.core.state
        if state.myself.primary is not None and state.myself.primary.node_id in peers:
            server.work(_follow_successor, (server.cluster,))
        for peer in list(state.nodes.values()):
            if peer.node_id in peers and peer not in (state.myself, state.myself.primary):
                server.work(server.cluster.forget, (peer.node_id,))


def _follow_successor(driver: ClusterDriver) -> None:
    """Make a replica whose primary was removed follow the new primary of its shard, if it knows one.

    It does not do so by itself if it has heard of the old primary's demotion before it knew the new one.
    """
    state = driver.core.state
    for peer in list(state.nodes.values()):
        is_in_shard = peer.shard_id == state.myself.shard_id and peer is not state.myself.primary
        if is_in_shard and peer.is_primary and peer.slot_count:
            driver.replicate(peer.node_id)
            return
