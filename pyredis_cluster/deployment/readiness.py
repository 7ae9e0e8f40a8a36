"""Decides whether nodes are ready. Each node reports a `NodeState`, and the checks use only these states."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

from pyredis_cluster.deployment.node import LocalNode, Member, get_cluster_driver
from pyredis_cluster.protocol.slots import SLOT_COUNT

if TYPE_CHECKING:
    from pyredis_cluster.sentinel.instance import Master

ClusterView = dict[str, tuple[str, bytes | bytearray]]
"""A node's view of its cluster. Maps each node id to a pair: the id of its primary (or ""), and its slots."""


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
    needs_restart: bool
    """Whether a reset must restart the node, even if it has its initial role and slots."""
    watched: list[WatchedPrimary] | None = None
    """The primaries that the node monitors, or None if it is not a sentinel."""
    node_id: str = ""
    slot_count: int = 0
    view: ClusterView = field(default_factory=dict)
    hidden_ids: frozenset[str] = frozenset()
    """The ids of the replicas that this node leaves out of CLUSTER SLOTS.

    A replica is listed only once the node knows that its replication offset is above 0.
    """


def read_state(node: LocalNode) -> NodeState:
    """Return the current state of a running node. O(nodes)."""
    server = node.server
    config, roles, maintenance = server.config, server.replication_roles, server.state.maintenance
    faults = server.state.faults
    # A cluster node gets its `cluster` object only during its start.
    is_initialized = server.cluster is not None or not config.flag("cluster-enabled")
    # An unfinished replacement would close the connections of the next test.
    is_being_replaced = maintenance is not None and maintenance.is_replacing
    is_loaded = is_initialized and not server.loading.is_active
    state = NodeState(
        host=node.host,
        port=node.port,
        is_paused=server.freezer.is_paused or (faults is not None and faults.is_cut_off),
        is_serving=is_loaded and (not node.is_replica or roles.is_link_up),
        primary=roles.primary,
        offset=read_replication_progress(node).offset,
        # CLIENT PAUSE would hold back the FLUSHALL of a reset.
        needs_restart=is_being_replaced or server.state.pauses.is_active,
        watched=[] if config.is_sentinel else None,
    )
    if server.sentinel is not None:
        state.watched = list(map(_describe_watched_primary, server.sentinel.core.state.masters.values()))
        state.needs_restart |= server.sentinel.core.state.current_epoch > 0
    elif server.cluster is not None:
        _add_cluster_fields(state, node)
    return state


class Shard(NamedTuple):
    """A primary with its replicas."""

    primary: Member
    replicas: list[Member]

    @property
    def nodes(self) -> list[Member]:
        """The primary, and then its replicas."""
        return [self.primary, *self.replicas]


def group_into_shards(nodes: Sequence[Member], states: Sequence[NodeState]) -> list[Shard]:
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


def _add_cluster_fields(state: NodeState, node: LocalNode) -> None:
    """Fill in the fields of `state` that only a cluster node has."""
    cluster, migrations = get_cluster_driver(node).core.state, node.server.slot_migrations
    myself, known_nodes = cluster.myself, cluster.nodes.values()
    is_taking_over = myself.is_replica and cluster.manual_failover
    state.is_serving &= cluster.ok and not is_taking_over
    is_migrating = cluster.migrating_to or cluster.importing_from or (migrations and not migrations.is_unused)
    state.needs_restart |= bool(is_migrating)
    state.node_id, state.slot_count = myself.node_id, myself.slot_count
    state.view = {
        known.node_id: (known.primary.node_id if known.primary else "", known.slots) for known in known_nodes
    }
    state.hidden_ids = frozenset(
        known.node_id
        for known in known_nodes
        if known.is_replica and not (cluster.repl_offset() if known is myself else known.repl_offset)
    )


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


async def collect_states(nodes: Iterable[Member]) -> list[NodeState]:
    """Ask each node for its state, and return the states of the nodes that answer."""
    return [state for node in nodes if (state := await node.query(read_state)) is not None]


def exclude_removed_nodes(states: Sequence[NodeState]) -> Sequence[NodeState]:
    """Return the states without those of nodes that have left their cluster, as after `del-node`.

    Such a node has no slots and knows only itself. If that is true of all nodes, return all states.
    """
    members = [state for state in states if state.slot_count or len(state.view) != 1]
    return members or states


def are_serving(states: Sequence[NodeState]) -> bool:
    """Return whether each data server serves clients, and each sentinel reaches all the other nodes."""
    server_ports = {state.port for state in states if state.watched is None}
    other_sentinel_count = len(states) - len(server_ports) - 1

    def reaches_all(watched: WatchedPrimary) -> bool:
        reaches_servers = server_ports <= {watched.port, *watched.replica_ports}
        return watched.is_healthy and reaches_servers and watched.sentinel_count >= other_sentinel_count

    for state in states:
        if state.watched is None:
            if not state.is_serving:
                return False
        elif not any(reaches_all(watched) for watched in state.watched):
            return False
    return True


def is_ready(states: Sequence[NodeState]) -> bool:
    """Return whether the nodes are serving, agree on their roles, and have a primary for all keys.

    Paused nodes are ignored, even if the other nodes have not yet noticed that they are silent.
    """
    unpaused = [state for state in states if not state.is_paused]
    if not (unpaused and are_serving(unpaused)):
        return False
    if unpaused[0].view:  # Only cluster nodes have a view.
        covers_all_slots = sum(state.slot_count for state in unpaused) == SLOT_COUNT
        return covers_all_slots and all(state.view == unpaused[0].view for state in unpaused)
    servers = [state for state in unpaused if state.watched is None]
    primaries = [(state.host, state.port) for state in servers if state.primary is None]
    if len(primaries) != 1:
        return False
    host, port = primaries[0]
    replicas_agree = all(state.primary in (None, (host, port)) for state in servers)
    sentinels_agree = all(
        port in [watched.port for watched in state.watched] for state in unpaused if state.watched
    )
    return replicas_agree and sentinels_agree


def are_replicas_listed(states: Sequence[NodeState]) -> bool:
    """Return whether CLUSTER SLOTS on each of these nodes lists all replicas among them."""
    ids = {state.node_id for state in states}
    return all(ids.isdisjoint(state.hidden_ids) for state in states)


def are_caught_up(states: Sequence[NodeState | ReplicationProgress]) -> bool:
    """Return whether each replica has applied all writes of its primary."""
    offsets = {state.port: state.offset for state in states}
    return all(state.offset == offsets.get(state.primary[1]) for state in states if state.primary)


def is_synced_with(node: LocalNode, primary: Member) -> bool:
    """Return whether a running server is a replica in sync with `primary`."""
    roles = node.server.replication_roles
    return roles.is_link_up and roles.primary == (primary.host, primary.port)
