"""Checks whether the servers of a new group are ready for clients, and speeds up their start."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

from pyredis_cluster.sentinel.instance import DOWN

if TYPE_CHECKING:
    from pyredis_cluster.cluster.node import KnownNode as OtherNode
    from pyredis_cluster.server.cluster.driver import ClusterDriver
    from pyredis_cluster.server.groups.server_group import Member
    from pyredis_cluster.server.sentinel.driver import SentinelDriver
    from pyredis_cluster.server.server import Server


def driver_of(node: Member) -> ClusterDriver:
    """Update the cached time of a node and return its `ClusterDriver`. Raises RuntimeError if it is down."""
    if not node.is_up:
        raise RuntimeError(f"the server on {node.host}:{node.port} is not running")
    server = node.server
    assert server.cluster is not None
    server.state.update_time()
    return server.cluster


def is_in_sync(node: ClusterDriver) -> bool:
    """Whether a node is a primary, or a replica that is connected to its primary."""
    roles = node.server_state.replication_roles
    return not node.is_replica or (roles is not None and roles.is_link_up)


def serve_at_once(server: Server) -> None:
    """Let a primary of a new cluster accept writes immediately.

    After a start, primaries usually wait for news of a failover, but in a new cluster there was none.
    """
    if server.cluster is not None:
        server.cluster.settings.writable_delay_ms = 0
        server.cluster.tick()


def is_ready(server: Server, ports: Collection[int]) -> bool:
    """Whether a server is ready and in sync, and knows that the other servers on `ports` are, too."""
    if server.sentinel is not None:
        return _knows_all(server.sentinel, ports)
    roles = server.replication_roles
    if server.cluster is None:
        return roles.primary is None or roles.is_link_up
    node = server.cluster
    state = node.core.state
    others = [
        each
        for each in state.nodes.values()
        if each is not state.myself and (each.tcp_port in ports or each.tls_port in ports)
    ]
    return state.ok and is_in_sync(node) and has_copy(node) and all(map(_is_shown, others))


def has_copy(node: ClusterDriver) -> bool:
    """Whether a node is a primary, or a replica that CLUSTER SLOTS shows."""
    return not node.is_replica or node.core.state.repl_offset() != 0


def _is_shown(other: OtherNode) -> bool:
    return not other.is_replica or other.repl_offset != 0


def hasten(server: Server) -> None:
    """Let a node announce its state to the others now, instead of with the next ping.

    CLUSTER SLOTS shows a replica only when its replication offset is above 0. So a primary adds a PING to the
    replication stream to raise the offset, and a replica announces its new offset.
    """
    node = server.cluster
    if node is None:
        return
    if not node.is_replica:
        replicas = node.server_state.replicas
        if replicas and any(not replica.repl_offset for replica in node.core.state.myself.replicas):
            replicas.replicate([b"PING"])
    elif has_copy(node):
        node.announce()


def _knows_all(sentinel: SentinelDriver, ports: Collection[int]) -> bool:
    """Whether a sentinel knows all servers and sentinels on `ports`, and all replicas are in sync."""
    for master in sentinel.core.state.masters.values():
        replicas = {
            each.address.port
            for each in master.replicas.values()
            if each.info_ms and each.master_link_up and not each.flags & DOWN
        }
        sentinels = {each.address.port for each in master.sentinels.values() if not each.link.is_disconnected}
        known = {master.address.port, *replicas, *sentinels}
        if not master.info_ms or len(known.intersection(ports)) < len(ports) - 1:
            return False
    return True
