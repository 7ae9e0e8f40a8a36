"""The conditions that operations wait for. Each yields the obstacles that it finds among reachable nodes."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from pyredis_cluster.deployment.readiness import are_serving, exclude_removed_nodes, is_ready
from pyredis_cluster.deployment.settling.status import Delay, NodeStatus
from pyredis_cluster.protocol.slots import SLOT_COUNT

_MAX_DELAY_S: Final = 30.0


class Obstacle(NamedTuple):
    """A reason to keep waiting: `node` is the one that has to act, and `problem` completes a sentence."""

    node: NodeStatus
    problem: str

    def __str__(self) -> str:
        return f"{self.node.address} {self.problem}."


Condition = Callable[[Sequence[NodeStatus]], Iterator[Obstacle]]


def has_outage(statuses: Sequence[NodeStatus]) -> bool:
    """Return whether some keys have no primary among these nodes."""
    if any(status.state.node_id for status in statuses):
        return sum(status.state.slot_count for status in statuses) < SLOT_COUNT
    return not any(status.is_primary for status in statuses)


def find_disagreements(statuses: Sequence[NodeStatus]) -> Iterator[Obstacle]:
    """Check that the nodes are connected to each other, and know each other's roles, slots and epochs.

    This can hold during an outage. Nodes that have left their cluster are ignored.
    """
    member_ports = {state.port for state in exclude_removed_nodes([status.state for status in statuses])}
    members = [status for status in statuses if status.port in member_ports]
    for node, peer in itertools.permutations(members, 2):
        if node.is_separated_from(peer):
            continue
        if node.state.node_id:
            yield from _compare_cluster_nodes(node, peer)
        elif node.is_sentinel and peer.is_sentinel:
            if node.epoch > peer.epoch:
                yield Obstacle(node, f"has not sent its config epoch to {peer.address}")
        elif node.is_sentinel and peer.run_id not in node.connected_ids:
            yield Obstacle(node, f"is not connected to {peer.address}")


def _compare_cluster_nodes(node: NodeStatus, peer: NodeStatus) -> Iterator[Obstacle]:
    peer_id = peer.state.node_id
    if peer_id not in node.connected_ids:
        yield from _report_missing_link(node, peer)
    elif node.state.view[peer_id] != peer.state.view[peer_id] or node.epoch < peer.epoch:
        yield Obstacle(node, f"does not know the current role and slots of {peer.address}")
    elif peer_id in node.suspected_ids:
        yield Obstacle(node, f"still considers {peer.address} down")


def find_strangers(new_port: int, statuses: Sequence[NodeStatus]) -> Iterator[Obstacle]:
    """Check that the cluster node on `new_port` is connected to all others, and its handshakes are over."""
    for node, peer in itertools.permutations(statuses, 2):
        must_connect = new_port in (node.port, peer.port) and not node.is_separated_from(peer)
        has_met = peer.name in node.connected_ids and peer.port not in node.handshake_ports
        if must_connect and not has_met:
            yield from _report_missing_link(node, peer)


def _report_missing_link(node: NodeStatus, peer: NodeStatus) -> Iterator[Obstacle]:
    """Name both cluster nodes, because each opens its own link to the other."""
    yield Obstacle(node, f"is not connected to {peer.address}")
    yield Obstacle(peer, f"is not connected to {node.address}")


def find_unsynced_replicas(statuses: Sequence[NodeStatus]) -> Iterator[Obstacle]:
    """Check that both ends of each replication link among these nodes consider it to be up."""
    for replica, primary in _pair_with_primaries(statuses):
        if not replica.is_link_up or replica.announced_port not in primary.send_delays:
            yield Obstacle(replica, f"is not in sync with {primary.address}")


def find_first_sync(statuses: Sequence[NodeStatus]) -> Iterator[Obstacle]:
    """Check that a replica is in sync, or else that none is about to be."""
    if any(status.is_link_up for status in statuses):
        return
    for replica, primary in _pair_with_primaries(statuses):
        if replica.announced_port in primary.replica_ports:
            yield Obstacle(replica, f"is still copying the data of {primary.address}")


def find_unready_nodes(statuses: Sequence[NodeStatus]) -> Iterator[Obstacle]:
    """Check that the nodes agree, serve all keys, and have their replication links up."""
    yield from find_disagreements(statuses)
    yield from find_unsynced_replicas(statuses)
    states = [status.state for status in statuses]
    # `is_ready` would also compare what cluster nodes believe about nodes that they cannot reach.
    is_working = are_serving(states) if states[0].node_id else is_ready(states)
    if has_outage(statuses) or not is_working:
        for status in sorted(statuses, key=lambda status: status.state.is_serving):
            yield Obstacle(status, "and the other nodes have not agreed on their roles")


class EarlierWrites:
    """The writes that each primary had made when it was first checked. Later writes do not count.

    A replica is not expected to get them if faults hold its stream back, or delay it for very long. With a
    frozen clock, any delay is endless.
    """

    def __init__(self, *, is_clock_frozen: bool) -> None:
        self._max_delay_s = 0 if is_clock_frozen else _MAX_DELAY_S
        self._offsets: dict[str, int] = {}
        """By replication id, because a primary that is restarted or promoted begins a new history."""

    def find_lagging_replicas(self, statuses: Sequence[NodeStatus]) -> Iterator[Obstacle]:
        """Check that the replicas have applied these writes."""
        for replica, primary in _pair_with_primaries(statuses):
            offset = self._offsets.setdefault(primary.replication_id, primary.state.offset)
            delays = replica.receive_delay, primary.send_delays.get(replica.announced_port, Delay())
            missing_bytes = offset - replica.state.offset
            delay_s = sum(delay.fixed_s + missing_bytes * delay.per_byte_s for delay in delays)
            if missing_bytes > 0 and delay_s <= self._max_delay_s:
                yield Obstacle(replica, f"is {missing_bytes} bytes behind its primary {primary.address}")


def _pair_with_primaries(statuses: Sequence[NodeStatus]) -> list[tuple[NodeStatus, NodeStatus]]:
    return [(node, peer) for node, peer in itertools.permutations(statuses, 2) if node.follows(peer)]
