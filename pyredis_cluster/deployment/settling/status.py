"""What a node knows about its peers, and which faults separate it from them."""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Literal, NamedTuple

from pyredis_cluster.deployment.readiness import NodeState, read_state
from pyredis_cluster.replication.primary import ReplicaState
from pyredis_cluster.server.faults.network import WireFault
from pyredis_cluster.server.net.network import BUS, CLIENT, REPLICATION

if TYPE_CHECKING:
    from pyredis_cluster.cluster.node import KnownNode
    from pyredis_cluster.cluster.state import ClusterState
    from pyredis_cluster.deployment.node import LocalNode
    from pyredis_cluster.execution.faults.wire import WireTrouble
    from pyredis_cluster.sentinel.state import SentinelState
    from pyredis_cluster.server.server import Server

PeerName = str | int
"""How other nodes refer to a node: by its id in a cluster, and otherwise by its port."""


class Delay(NamedTuple):
    """How long faults delay data. `fixed_s` is infinite if they hold it back."""

    fixed_s: float = 0
    per_byte_s: float = 0


@dataclass(slots=True)
class NodeStatus:
    """A `NodeState`, with the details that only the waits of operations need."""

    state: NodeState
    run_id: str
    replication_id: str
    is_link_up: bool
    announced_port: int
    """The port under which this node's primary lists it."""
    replica_ports: set[int]
    """The announced ports of the replicas that this node lists, including those that are still syncing."""
    blocked_ports: set[int]
    """The nodes from which a partition separates this one."""
    receive_delay: Delay
    """How long faults delay the writes that this replica receives."""
    send_delays: dict[int, Delay]
    """The same for the writes that this primary sends, by the announced port of each online replica."""
    epoch: int = 0
    voter_ports: set[int] = field(default_factory=set)
    """The nodes that decide on a failover, as far as this node knows: primaries with slots, or sentinels."""
    known_peers: set[PeerName] = field(default_factory=set)
    connected_ids: set[str] = field(default_factory=set)
    """The node ids, or for a sentinel the run ids, of the peers to which this node is connected."""
    handshake_ports: set[int] = field(default_factory=set)
    """The cluster nodes that this one is meeting. Until they answer, CLUSTER NODES has an extra line."""
    suspected_ids: set[str] = field(default_factory=set)
    """The ids of the cluster nodes that this one has flagged as PFAIL or FAIL."""
    is_tilted: bool = False
    is_failing_over: bool = False
    """Whether this sentinel leads a failover, or is trying to."""

    @property
    def port(self) -> int:
        """The port for clients."""
        return self.state.port

    @property
    def address(self) -> str:
        """The address for clients, as `host:port`."""
        return f"{self.state.host}:{self.port}"

    @property
    def name(self) -> PeerName:
        """How other nodes refer to this one."""
        return self.state.node_id or self.port

    @property
    def is_sentinel(self) -> bool:
        """Whether the node is a sentinel."""
        return self.state.watched is not None

    @property
    def is_primary(self) -> bool:
        """Whether the node is neither a replica nor a sentinel."""
        return self.state.primary is None and not self.is_sentinel

    def follows(self, other: NodeStatus) -> bool:
        """Return whether this node is a replica of `other`."""
        return self.state.primary is not None and self.state.primary[1] == other.port

    def is_separated_from(self, other: NodeStatus) -> bool:
        """Return whether a partition blocks the traffic between the two nodes, in either direction."""
        return other.port in self.blocked_ports or self.port in other.blocked_ports


def read_status(node: LocalNode) -> NodeStatus:
    """Return the current status of a running node. O(nodes + clients)."""
    server = node.server
    all_faults = server.state.faults.active.values() if server.state.faults is not None else ()
    faults = [fault for fault in all_faults if isinstance(fault, WireFault)]
    status = NodeStatus(
        state=read_state(node),
        run_id=server.state.run_id,
        replication_id=server.state.replication.replid,
        is_link_up=server.replication_roles.is_link_up,
        announced_port=server.config.integer("replica-announce-port") or server.config.replication_port,
        replica_ports={replica.listening_port for replica in server.replicas},
        blocked_ports=_find_blocked_ports(faults),
        receive_delay=_read_receive_delay(server, faults),
        send_delays=_read_send_delays(server, faults),
    )
    if server.cluster is not None:
        _add_cluster_fields(status, server.cluster.core.state)
    elif server.sentinel is not None:
        _add_sentinel_fields(status, server.sentinel.core.state)
    return status


def _find_blocked_ports(faults: Iterable[WireFault]) -> set[int]:
    ports = set()
    for fault in faults:
        trouble = fault.trouble
        if trouble.peer and (trouble.blocks_in or trouble.blocks_out) and fault.concerns(BUS, trouble.peer):
            ports.add(trouble.peer[1])
    return ports


def _read_receive_delay(server: Server, faults: Iterable[WireFault]) -> Delay:
    primary = server.replication_roles.primary
    if primary is None:
        return Delay()
    if server.state.pauses.is_active:  # CLIENT PAUSE also stops the writes of the primary.
        return Delay(math.inf)
    troubles = [fault.trouble for fault in faults if fault.concerns(REPLICATION, primary)]
    return _add_up([trouble for trouble in troubles if not trouble.client_id], "in")


def _read_send_delays(server: Server, faults: Iterable[WireFault]) -> dict[int, Delay]:
    # For a primary, a replica is one of its clients.
    troubles = [fault.trouble for fault in faults if fault.concerns(CLIENT, None)]
    delays = {}
    for session in server.state.sessions.values():
        replica = server.replicas.of(session)
        if replica is not None and replica.state is ReplicaState.ONLINE:
            own_troubles = [trouble for trouble in troubles if trouble.client_id in (0, session.id)]
            delays[replica.listening_port] = _add_up(own_troubles, "out")
    return delays


def _add_up(troubles: Iterable[WireTrouble], direction: Literal["in", "out"]) -> Delay:
    """Return the longest delay that these faults cause in one direction."""
    fixed_s = per_byte_s = 0.0
    for trouble in troubles:
        is_blocked = trouble.blocks_in if direction == "in" else trouble.blocks_out
        applies = trouble.only in ("", direction)
        if is_blocked or (applies and trouble.held_bytes):
            return Delay(math.inf)
        if applies:
            fixed_s += (trouble.latency_ms + trouble.jitter_ms) / 1000
            per_byte_s += 1 / trouble.bytes_per_s if trouble.bytes_per_s else 0
    return Delay(fixed_s, per_byte_s)


def _add_cluster_fields(status: NodeStatus, cluster: ClusterState) -> None:
    status.epoch = cluster.current_epoch
    for peer in cluster.nodes.values():
        status.known_peers.add(peer.node_id)
        if peer.slot_count:
            status.voter_ports.add(peer.client_port(cluster.settings.tls_cluster))
        if peer.in_handshake:
            status.handshake_ports.add(peer.client_port(cluster.settings.tls_cluster))
        if _has_both_links(peer):
            status.connected_ids.add(peer.node_id)
        if peer.is_suspected or peer.is_failed:
            status.suspected_ids.add(peer.node_id)


def _has_both_links(peer: KnownNode) -> bool:
    # Just after a restart, the other nodes still have their old links. The missing inbound links of the
    # restarted node reveal that.
    return peer.link is not None and peer.link.connected and peer.inbound_link is not None


def _add_sentinel_fields(status: NodeStatus, sentinel: SentinelState) -> None:
    status.epoch = sentinel.current_epoch
    status.is_tilted = sentinel.is_tilted
    status.voter_ports.add(status.port)
    for master in sentinel.masters.values():
        status.is_failing_over |= bool(master.failover_state)
        status.voter_ports.update(peer.address.port for peer in master.sentinels.values())
        for server in (master, *master.replicas.values()):
            status.known_peers.add(server.address.port)
            if server.run_id is not None and not server.link.is_disconnected:
                status.connected_ids.add(server.run_id.decode())
    status.known_peers |= status.voter_ports
