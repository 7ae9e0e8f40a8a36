"""The definition of "ready": `find_obstacles` finds nothing. Its callers choose the kinds that count."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from enum import Flag, auto
from itertools import permutations
from typing import Final, NamedTuple

from pyredis_cluster.deployment.node import LocalNode, Member
from pyredis_cluster.deployment.node_state import NodeState, ReplicationProgress, WatchedPrimary
from pyredis_cluster.protocol.slots import SLOT_COUNT
from pyredis_cluster.server.net.network import is_same_host


class Kind(Flag):
    """The kinds of obstacles."""

    NOT_SERVING = auto()
    """A server refuses clients or has no link to its primary, or a sentinel misses a node."""
    NO_PRIMARY = auto()
    """Some keys have no primary among these nodes."""
    SECOND_PRIMARY = auto()
    """Outside a cluster, several servers are primaries."""
    OTHER_PRIMARY = auto()
    """Outside a cluster, a replica or a sentinel follows a server that is not the primary."""
    STALE_VIEW = auto()
    """A cluster node is wrong about the role or the slots of another."""
    NO_CONTACT = auto()
    """A node lacks the link to another or its epoch, or suspects it. A failover may fail for that."""
    NOT_SYNCED = auto()
    """One end of a replication link does not consider it to be up."""
    UNFINISHED = auto()
    """A step of an operation is not complete. Only the condition of that operation finds this."""


ALL_KINDS: Final = ~Kind(0)
_SEEN_BY_CLIENTS: Final = ~(Kind.NO_CONTACT | Kind.NOT_SYNCED)


class Obstacle(NamedTuple):
    """A reason to keep waiting: `problem` completes a sentence about `node`."""

    node: NodeState
    problem: str
    kind: Kind = Kind.UNFINISHED

    def __str__(self) -> str:
        return f"{self.node.address} {self.problem}."


def find_obstacles(states: Sequence[NodeState], kinds: Kind = ALL_KINDS) -> Iterator[Obstacle]:
    """Yield the obstacles of these kinds among the nodes, causes before their effects. O(nodes²)."""
    for check, possible_kinds in _CHECKS.items():
        if kinds & possible_kinds:
            yield from (obstacle for obstacle in check(states) if obstacle.kind in kinds)


def are_serving(states: Sequence[NodeState]) -> bool:
    """Return whether each data server serves clients, and each sentinel reaches all the other nodes."""
    return not any(find_obstacles(states, Kind.NOT_SERVING))


def is_ready(states: Sequence[NodeState]) -> bool:
    """Return whether the nodes that are not paused have no obstacle that a client could notice."""
    unpaused = [state for state in states if not state.is_paused]
    return bool(unpaused) and not any(find_obstacles(unpaused, _SEEN_BY_CLIENTS))


def _check_peers(states: Sequence[NodeState]) -> Iterator[Obstacle]:
    for node, peer in permutations(exclude_removed_nodes(states), 2):
        if node.is_separated_from(peer):
            continue
        if node.node_id:
            yield from _compare_cluster_nodes(node, peer)
        elif node.is_sentinel and peer.is_sentinel:
            if node.epoch > peer.epoch:
                yield Obstacle(node, f"has not sent its config epoch to {peer.address}", Kind.NO_CONTACT)
        elif node.is_sentinel and peer.run_id not in node.connected_ids:
            yield Obstacle(node, f"is not connected to {peer.address}", Kind.NO_CONTACT)


def _compare_cluster_nodes(node: NodeState, peer: NodeState) -> Iterator[Obstacle]:
    if peer.node_id not in node.connected_ids:
        yield from report_missing_link(node, peer)
    if node.view.get(peer.node_id) != peer.view.get(peer.node_id):
        yield Obstacle(node, f"does not know the current role and slots of {peer.address}", Kind.STALE_VIEW)
    if node.epoch < peer.epoch:
        yield Obstacle(node, f"does not know the current epoch of {peer.address}", Kind.NO_CONTACT)
    if peer.node_id in node.suspected_ids:
        yield Obstacle(node, f"still considers {peer.address} down", Kind.NO_CONTACT)


def report_missing_link(node: NodeState, peer: NodeState) -> Iterator[Obstacle]:
    """Name both cluster nodes, because each opens its own link to the other."""
    yield Obstacle(node, f"is not connected to {peer.address}", Kind.NO_CONTACT)
    yield Obstacle(peer, f"is not connected to {node.address}", Kind.NO_CONTACT)


def _check_replication(states: Sequence[NodeState]) -> Iterator[Obstacle]:
    for replica, primary in pair_with_primaries(states):
        if not replica.is_link_up or replica.announced_port not in primary.online_replica_ports:
            yield Obstacle(replica, f"is not in sync with {primary.address}", Kind.NOT_SYNCED)


def _check_slots(states: Sequence[NodeState]) -> Iterator[Obstacle]:
    count = sum(state.slot_count for state in states)
    kind = Kind.NO_PRIMARY if count < SLOT_COUNT else Kind.STALE_VIEW
    for state in states:
        if state.node_id and count != SLOT_COUNT:
            yield Obstacle(state, f"and the other nodes claim {count} slots instead of {SLOT_COUNT}", kind)


def _check_primary(states: Sequence[NodeState]) -> Iterator[Obstacle]:
    if any(state.node_id for state in states):
        return
    primaries = [state for state in states if state.is_primary]
    for state in states:
        if not primaries:
            yield Obstacle(state, "has no primary among the reachable nodes", Kind.NO_PRIMARY)
        elif state.is_primary and state is not primaries[0]:
            yield Obstacle(state, f"is a primary, and so is {primaries[0].address}", Kind.SECOND_PRIMARY)
        elif not _accepts_as_primary(state, primaries[0]):
            yield Obstacle(state, f"does not follow the primary {primaries[0].address}", Kind.OTHER_PRIMARY)


def _accepts_as_primary(state: NodeState, primary: NodeState) -> bool:
    if state.watched:
        return any(watched.port == primary.port for watched in state.watched)
    if state.primary is None or state.primary == (primary.announced_host, primary.port):
        return True
    return _is_address_of(state.primary, primary)


def _is_address_of(address: tuple[str, int], node: NodeState | Member) -> bool:
    host, port = address
    return port == node.port and is_same_host(host, node.host)


def _check_service(states: Sequence[NodeState]) -> Iterator[Obstacle]:
    server_ports = {state.port for state in states if state.watched is None}
    other_sentinel_count = len(states) - len(server_ports) - 1

    def reaches_all(watched: WatchedPrimary) -> bool:
        reaches_servers = server_ports <= {watched.port, *watched.replica_ports}
        return watched.is_healthy and reaches_servers and watched.sentinel_count >= other_sentinel_count

    for state in states:
        if state.watched is None:
            if not state.is_serving:
                yield Obstacle(state, "does not serve clients", Kind.NOT_SERVING)
        elif not any(reaches_all(watched) for watched in state.watched):
            yield Obstacle(state, "does not see all nodes as healthy", Kind.NOT_SERVING)


_CHECKS: Final = {
    _check_peers: Kind.NO_CONTACT | Kind.STALE_VIEW,
    _check_replication: Kind.NOT_SYNCED,
    _check_slots: Kind.NO_PRIMARY | Kind.STALE_VIEW,
    _check_primary: Kind.NO_PRIMARY | Kind.SECOND_PRIMARY | Kind.OTHER_PRIMARY,
    _check_service: Kind.NOT_SERVING,
}
"""The kinds that each check can find, so that a caller pays only for the checks that it needs."""


def pair_with_primaries(states: Sequence[NodeState]) -> list[tuple[NodeState, NodeState]]:
    """Return each replica with its primary, if that is among these nodes."""
    return [(node, peer) for node, peer in permutations(states, 2) if node.follows(peer)]


def find_incompatible_replicas(states: Sequence[NodeState]) -> list[NodeState]:
    """Return the replicas that cannot sync with their primary, because its version is too new for them."""
    return [
        replica
        for replica, primary in pair_with_primaries(states)
        if primary.is_primary
        and not replica.is_link_up
        and (replica.has_refused_sync or replica.announced_port in primary.unserved_ports)
    ]


def exclude_removed_nodes(states: Sequence[NodeState]) -> Sequence[NodeState]:
    """Return the states without those of nodes that have left their cluster, as after `del-node`.

    Such a node has no slots and knows only itself. If that is true of all nodes, return all states.
    """
    members = [state for state in states if state.slot_count or len(state.view) != 1]
    return members or states


def are_replicas_listed(states: Sequence[NodeState]) -> bool:
    """Return whether CLUSTER SLOTS on each of these nodes lists all replicas among them."""
    ids = {state.node_id for state in states}
    return all(ids.isdisjoint(state.hidden_ids) for state in states)


def know_strangers(states: Sequence[NodeState]) -> bool:
    """Return whether any of these nodes has a peer or a replica that is not among them, or is meeting one."""
    names = {state.name for state in states}
    ports = {state.announced_port for state in states}
    return any(state.known_peers - names or state.replica_ports - ports for state in states)


def are_caught_up(states: Sequence[NodeState | ReplicationProgress]) -> bool:
    """Return whether each replica has applied all writes of its primary."""
    offsets = {state.port: state.offset for state in states}
    return all(state.offset == offsets.get(state.primary[1]) for state in states if state.primary)


def is_synced_with(node: LocalNode, primary: Member) -> bool:
    """Return whether a running server is a replica in sync with `primary`."""
    roles = node.server.replication_roles
    return roles.is_link_up and roles.primary is not None and _is_address_of(roles.primary, primary)
