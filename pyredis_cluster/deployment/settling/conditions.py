"""What single operations wait for, besides readiness. Each condition yields the obstacles that it finds."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from pyredis_cluster.deployment.fault_effects import Delay
from pyredis_cluster.deployment.node_state import NodeState
from pyredis_cluster.deployment.readiness import Obstacle, pair_with_primaries, report_missing_link

_MAX_DELAY_S: Final = 30.0


Condition = Callable[[Sequence[NodeState]], Iterator[Obstacle]]


def find_strangers(new_port: int, states: Sequence[NodeState]) -> Iterator[Obstacle]:
    """Check that the cluster node on `new_port` is connected to all others, and its handshakes are over."""
    for node, peer in itertools.permutations(states, 2):
        must_connect = new_port in (node.port, peer.port) and not node.is_separated_from(peer)
        has_met = peer.name in node.connected_ids and peer.port not in node.handshake_ports
        if must_connect and not has_met:
            yield from report_missing_link(node, peer)


def find_first_sync(states: Sequence[NodeState]) -> Iterator[Obstacle]:
    """Check that a replica is in sync, or else that none is about to be."""
    if any(state.is_link_up for state in states):
        return
    for replica, primary in pair_with_primaries(states):
        if replica.announced_port in primary.replica_ports:
            yield Obstacle(replica, f"is still copying the data of {primary.address}")


class EarlierWrites:
    """The writes that each primary had made when it was first checked. Later writes do not count.

    A replica is not expected to get them if faults hold its stream back, or delay it for very long. With a
    frozen clock, any delay is endless.
    """

    def __init__(self, *, is_clock_frozen: bool) -> None:
        self._max_delay_s = 0 if is_clock_frozen else _MAX_DELAY_S
        self._offsets: dict[str, int] = {}
        """By replication id, because a primary that is restarted or promoted begins a new history."""

    def find_lagging_replicas(self, states: Sequence[NodeState]) -> Iterator[Obstacle]:
        """Check that the replicas have applied these writes."""
        for replica, primary in pair_with_primaries(states):
            offset = self._offsets.setdefault(primary.replication_id, primary.offset)
            delays = replica.receive_delay, primary.send_delays.get(replica.announced_port, Delay())
            missing_bytes = offset - replica.offset
            delay_s = sum(delay.fixed_s + missing_bytes * delay.per_byte_s for delay in delays)
            if missing_bytes > 0 and delay_s <= self._max_delay_s:
                yield Obstacle(replica, f"is {missing_bytes} bytes behind its primary {primary.address}")
