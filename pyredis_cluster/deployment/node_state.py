"""The state of a running node, from which `readiness` decides whether nodes are ready."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

from pyredis_cluster.deployment.announced_names import get_announced_host
from pyredis_cluster.deployment.fault_effects import (
    Delay,
    find_blocked_peers,
    list_heartbeat_troubles,
    read_receive_delay,
    read_send_delays,
)
from pyredis_cluster.execution.clients.gate_bits import GATE_LOADING
from pyredis_cluster.replication.primary import ReplicaState

if TYPE_CHECKING:
    from pyredis_cluster.cluster.state import ClusterState
    from pyredis_cluster.deployment.node import LocalNode, Member
    from pyredis_cluster.execution.faults.wire import WireTrouble
    from pyredis_cluster.sentinel.instance import Master
    from pyredis_cluster.sentinel.state import SentinelState
    from pyredis_cluster.server.server import Server

ClusterView = dict[str, tuple[str, int]]
"""A node's view of its cluster. Maps each node id to the id of its primary (or ""), and its slots as bits."""
PeerName = str | int
"""How other nodes refer to a node: by its id in a cluster, and otherwise by its port."""


class WatchedPrimary(NamedTuple):
    """A sentinel's view of one primary.

    `is_healthy` means that the sentinel reaches the primary, and that no failover is running.
    """

    name: bytes
    is_healthy: bool
    port: int
    """The port that the sentinel names to clients."""
    replica_ports: frozenset[int]
    """The ports of the replicas that the sentinel reaches and that are in sync."""
    sentinel_count: int
    """The number of other sentinels that this sentinel reaches."""


@dataclass(slots=True)
class NodeState:
    """The state of a running node at one moment."""

    host: str
    port: int
    is_paused: bool
    """Whether the node is paused, or a fault drops all its packets."""
    is_serving: bool
    """Whether the node has loaded its data, is in sync if it is a replica, and sees its cluster as ok."""
    primary: tuple[str, int] | None
    """The host and port of the node's primary, or None if it is not a replica."""
    offset: int
    """How much of the replication stream a primary has written, or a replica has applied."""
    run_id: str
    replication_id: str
    is_link_up: bool
    priority: int
    """The value of `replica-priority`. A lower one is preferred in a failover, but 0 forbids a promotion."""
    announced_host: str
    """The host under which this node's primary lists it, or empty if that is `host`."""
    announced_port: int
    """The port under which this node's primary lists it."""
    replica_ports: set[int]
    """The announced ports of the replicas that this node lists, including those that are still syncing."""
    online_replica_ports: set[int]
    blocked_ports: set[int]
    """The nodes from which a partition separates this one."""
    receive_delay: Delay
    send_delays: dict[int, Delay]
    watched: list[WatchedPrimary] | None
    """The primaries that the node monitors, or None if it is not a sentinel."""
    view: ClusterView
    node_id: str = ""
    slot_count: int = 0
    hidden_ids: set[str] = field(default_factory=set)
    """The replicas that CLUSTER SLOTS leaves out, until this node knows that their offset is above 0."""
    epoch: int = 0
    voter_ports: set[int] = field(default_factory=set)
    """The nodes that decide on a failover, as far as this node knows: primaries with slots, or sentinels."""
    known_peers: set[PeerName] = field(default_factory=set)
    connected_ids: set[str] = field(default_factory=set)
    """The node ids, or for a sentinel the run ids, of the peers to which this node is connected."""
    heard_ids: set[str] = field(default_factory=set)
    """The cluster nodes that have opened their own link to this one."""
    handshake_ports: set[int] = field(default_factory=set)
    """The cluster nodes that this one is meeting. Until they answer, CLUSTER NODES has an extra line."""
    suspected_ids: set[str] = field(default_factory=set)
    """The ids of the cluster nodes that this one has flagged as PFAIL or FAIL."""
    suspected_ports: set[int] = field(default_factory=set)
    """The same nodes by their ports, or those that this sentinel considers down."""
    heartbeat_troubles: list[WireTrouble] = field(default_factory=list)
    """The network faults that may make this node look down to all others, or the others to it."""
    down_after_ms: int = 0
    """How long this sentinel waits for the reply to a ping."""
    has_refused_sync: bool = False
    """Whether this replica could not read the RDB version of its primary's last full sync."""
    unserved_ports: frozenset[int] = frozenset()
    """The announced ports of the replicas whose version cannot hold this primary's data."""
    is_tilted: bool = False
    is_failing_over: bool = False
    """Whether this sentinel leads a failover, or is trying to."""
    unheard_ports: set[int] = field(default_factory=set)
    """The replicas of which this sentinel has no INFO, to which it has no link, or that it considers down."""

    @property
    def address(self) -> str:
        """The address for clients, as `host:port`."""
        return f"{self.host}:{self.port}"

    @property
    def name(self) -> PeerName:
        """How other nodes refer to this one."""
        return self.node_id or self.port

    @property
    def primary_id(self) -> str:
        """The id of a cluster node's primary, or "" if it is no replica."""
        return self.view[self.node_id][0]

    @property
    def own_slots(self) -> int:
        """The slots that a cluster node claims, as bits."""
        return self.view[self.node_id][1]

    @property
    def is_sentinel(self) -> bool:
        """Whether the node is a sentinel."""
        return self.watched is not None

    @property
    def is_primary(self) -> bool:
        """Whether the node is neither a replica nor a sentinel."""
        return self.primary is None and not self.is_sentinel

    def follows(self, other: NodeState) -> bool:
        """Return whether this node is a replica of `other`."""
        return self.primary is not None and self.primary[1] == other.port

    def is_separated_from(self, other: NodeState) -> bool:
        """Return whether a partition blocks the traffic between the two nodes, in either direction."""
        return other.port in self.blocked_ports or self.port in other.blocked_ports


def read_state(node: LocalNode) -> NodeState:
    """Return the current state of a running node. O(nodes)."""
    server = node.server
    faults = server.state.faults
    state = NodeState(
        host=node.host,
        port=node.port,
        is_paused=server.freezer.is_paused or (faults is not None and faults.is_cut_off),
        is_serving=_is_serving(node),
        primary=server.replication_roles.primary,
        offset=read_replication_progress(node).offset,
        run_id=server.state.run_id,
        replication_id=server.state.replication.replid,
        is_link_up=server.replication_roles.is_link_up,
        priority=server.config.integer("replica-priority"),
        announced_host=get_announced_host(server.config),
        announced_port=server.config.integer("replica-announce-port") or server.config.replication_port,
        replica_ports={replica.listening_port for replica in server.replicas},
        online_replica_ports={
            replica.listening_port for replica in server.replicas if replica.state is ReplicaState.ONLINE
        },
        blocked_ports={port for _, port in find_blocked_peers(server)},
        receive_delay=read_receive_delay(server),
        send_delays=read_send_delays(server),
        watched=_read_watched(server),
        view=_read_view(server),
        heartbeat_troubles=list_heartbeat_troubles(server),
        has_refused_sync=server.loading.version_refusal is not None,
        unserved_ports=frozenset(server.replicas.full_sync.unserved_ports),
    )
    if server.cluster is not None:
        _add_cluster_fields(state, server.cluster.core.state)
    elif server.sentinel is not None:
        _add_sentinel_fields(state, server.sentinel.core.state)
    return state


async def collect_states(nodes: Iterable[Member]) -> list[NodeState]:
    """Ask each node for its state, and return the states of the nodes that answer."""
    return [state for node in nodes if (state := await node.query(read_state)) is not None]


class Fingerprint(NamedTuple):
    """The fields of `NodeState` that a reset compares with those at the start. They are cheap to read."""

    port: int
    is_serving: bool
    primary: tuple[str, int] | None
    view: ClusterView
    watched: list[WatchedPrimary] | None


def read_fingerprint(node: LocalNode) -> Fingerprint | None:
    """Return the fingerprint of a running node, or None if a reset must restart it in any case."""
    server = node.server
    if _needs_restart(server):
        return None
    primary = server.replication_roles.primary
    return Fingerprint(node.port, _is_serving(node), primary, _read_view(server), _read_watched(server))


def _needs_restart(server: Server) -> bool:
    maintenance, migrations = server.state.maintenance, server.slot_migrations
    if maintenance is not None and maintenance.is_replacing:
        return True  # The replacement would close the connections of the next test.
    if server.state.pauses.is_active:
        return True  # CLIENT PAUSE would hold back the FLUSHDB of a reset.
    if server.cluster is not None:
        cluster = server.cluster.core.state
        return bool(
            cluster.migrating_to or cluster.importing_from or (migrations and not migrations.is_unused)
        )
    return server.sentinel is not None and server.sentinel.core.state.current_epoch > 0


def _is_serving(node: LocalNode) -> bool:
    server = node.server
    # At a start, clients get LOADING for one more turn of the event loop after the data is loaded.
    is_loading = server.loading.is_active or server.state.gate & GATE_LOADING
    if is_loading or (node.is_replica and not server.replication_roles.is_link_up):
        return False
    if server.cluster is None:  # A cluster node gets this object only during its start.
        return not server.config.flag("cluster-enabled")
    cluster = server.cluster.core.state
    is_taking_over = cluster.myself.is_replica and cluster.manual_failover
    return cluster.ok and not is_taking_over


def _read_view(server: Server) -> ClusterView:
    if server.cluster is None:
        return {}
    return {
        node_id: (
            known.primary.node_id if known.primary else "",
            known.slot_bits() if known.slot_count else 0,
        )
        for node_id, known in server.cluster.core.state.nodes.items()
    }


def _read_watched(server: Server) -> list[WatchedPrimary] | None:
    if server.sentinel is None:
        return [] if server.config.is_sentinel else None
    return list(map(_describe_watched_primary, server.sentinel.core.state.masters.values()))


def _describe_watched_primary(master: Master) -> WatchedPrimary:
    """Summarize a sentinel's record of one primary: its health, and the replicas and sentinels it reaches."""
    from pyredis_cluster.sentinel.instance import DOWN, FailoverState  # only where there are sentinels

    replicas, sentinels = master.replicas.values(), master.sentinels.values()
    is_reached = master.info_ms != 0 and not master.flags & DOWN
    reached_replicas = [replica for replica in replicas if replica.info_ms and not replica.flags & DOWN]
    in_sync = [replica for replica in reached_replicas if replica.master_link_up]
    return WatchedPrimary(
        name=master.name,
        is_healthy=is_reached and master.failover_state == FailoverState.NONE,
        port=master.current_address.port,
        replica_ports=frozenset(replica.address.port for replica in in_sync),
        sentinel_count=sum(not peer.link.is_disconnected and not peer.flags & DOWN for peer in sentinels),
    )


def _add_cluster_fields(state: NodeState, cluster: ClusterState) -> None:
    state.node_id = cluster.myself.node_id
    state.slot_count = cluster.myself.slot_count
    state.epoch = cluster.current_epoch
    state.known_peers.update(cluster.nodes)
    for peer in cluster.nodes.values():
        if peer.slot_count:
            state.voter_ports.add(peer.client_port(cluster.settings.tls_cluster))
        if peer.in_handshake:
            state.handshake_ports.add(peer.client_port(cluster.settings.tls_cluster))
        if peer.inbound_link is not None:
            state.heard_ids.add(peer.node_id)
        # After a restart, the other nodes still have their old links. Missing inbound links reveal that.
        if peer.link is not None and peer.link.connected and peer.inbound_link is not None:
            state.connected_ids.add(peer.node_id)
        if peer.is_suspected or peer.is_failed:
            state.suspected_ids.add(peer.node_id)
            state.suspected_ports.add(peer.client_port(cluster.settings.tls_cluster))
        offset = cluster.repl_offset() if peer is cluster.myself else peer.repl_offset
        if not offset and peer.is_replica:
            state.hidden_ids.add(peer.node_id)


def _add_sentinel_fields(state: NodeState, sentinel: SentinelState) -> None:
    from pyredis_cluster.sentinel.instance import DOWN  # only where there are sentinels

    state.epoch = sentinel.current_epoch
    state.is_tilted = sentinel.is_tilted
    state.voter_ports.add(state.port)
    for master in sentinel.masters.values():
        state.down_after_ms = master.down_after_ms
        state.is_failing_over |= bool(master.failover_state)
        state.voter_ports.update(peer.address.port for peer in master.sentinels.values())
        for server in (master, *master.replicas.values()):
            state.known_peers.add(server.address.port)
            if server.run_id is not None and not server.link.is_disconnected:
                state.connected_ids.add(server.run_id.decode())
        for peer in (master, *master.replicas.values(), *master.sentinels.values()):
            if peer.flags & DOWN:
                state.suspected_ports.add(peer.address.port)
        for replica in master.replicas.values():
            if not replica.info_ms or replica.link.is_disconnected or replica.flags & DOWN:
                state.unheard_ports.add(replica.address.port)
    state.known_peers |= state.voter_ports


class ReplicationProgress(NamedTuple):
    """The replication fields of `NodeState`, which are much cheaper to read than a whole `NodeState`."""

    port: int
    primary: tuple[str, int] | None
    offset: int


def read_replication_progress(node: LocalNode) -> ReplicationProgress:
    """Return the primary and the replication offset of a running node."""
    server = node.server
    roles = server.replication_roles
    offset = server.state.replication.offset if roles.primary is None else roles.processed_offset
    return ReplicationProgress(node.port, roles.primary, offset)


class Shard(NamedTuple):
    """A primary with its replicas."""

    primary: Member
    replicas: list[Member]

    @property
    def nodes(self) -> list[Member]:
        """The primary, and then its replicas."""
        return [self.primary, *self.replicas]


def group_into_shards(nodes: Sequence[Member], states: Sequence[NodeState | Fingerprint]) -> list[Shard]:
    """Group the nodes into shards by their states. A sentinel counts as a primary without replicas."""
    by_port = {node.port: node for node in nodes}
    shards = {state.port: Shard(by_port[state.port], []) for state in states if state.primary is None}
    for state in states:
        if state.primary is None:
            continue
        _, primary_port = state.primary
        if primary_port in shards:
            shards[primary_port].replicas.append(by_port[state.port])
    return list(shards.values())
