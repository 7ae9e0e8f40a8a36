"""Decides which nodes an operation waits for: all that are neither paused nor cut off by a fault."""

from __future__ import annotations

import math
from collections.abc import Sequence

from pyredis_cluster.deployment.node_state import NodeState


def select_reachable(states: Sequence[NodeState]) -> list[NodeState]:
    """Return the states of the nodes that are neither paused nor cut off. These nodes are cut off:

    1. a node whose own network faults keep its heartbeats from passing;
    2. a node that is separated from the majority of the voters;
    3. of the others, a replica that a fault keeps from connecting to its primary;
    4. a sentinel that is separated from one of the remaining nodes, and so considers that node down.
    """
    unpaused = [state for state in states if not state.is_paused]
    unpaused = [state for state in unpaused if not _is_lost(state, unpaused)]
    if not unpaused:
        return []
    best_informed = max(unpaused, key=lambda state: (state.epoch, len(state.voter_ports)))
    majority = [state for state in unpaused if _reaches_majority(state, best_informed.voter_ports)]
    connected = [state for state in majority if not _is_kept_from_primary(state, majority)]
    return [
        state
        for state in connected
        if not (state.is_sentinel and any(map(state.is_separated_from, connected)))
    ]


def _is_lost(node: NodeState, states: Sequence[NodeState]) -> bool:
    """Whether a node's faults block its heartbeats, or have made it lose contact with most other nodes."""
    if not node.heartbeat_troubles:
        return False
    others = [state for state in states if state is not node and not _is_blocked(state)]
    watchers = [state for state in others if state.voter_ports]
    if not watchers:  # Without sentinels or a cluster, nobody sends heartbeats.
        return False
    is_suspected = sum(node.port in state.suspected_ports for state in watchers) > len(watchers) / 2
    suspects_others = sum(state.port in node.suspected_ports for state in others) > len(others) / 2
    return (
        _is_blocked(node) or is_suspected or suspects_others or all(_is_late(node, each) for each in watchers)
    )


def _is_late(node: NodeState, watcher: NodeState) -> bool:
    """Whether a sentinel gets the replies of a node other than its primary too late. It then flaps."""
    if not watcher.watched or any(primary.port == node.port for primary in watcher.watched):
        return False
    round_trip_ms = sum(each.latency_ms * (1 if each.only else 2) for each in node.heartbeat_troubles)
    return round_trip_ms > watcher.down_after_ms


def _is_blocked(node: NodeState) -> bool:
    return any(trouble.blocks_in or trouble.blocks_out for trouble in node.heartbeat_troubles)


def _reaches_majority(state: NodeState, voter_ports: set[int]) -> bool:
    return not voter_ports or len(voter_ports - state.blocked_ports) > len(voter_ports) / 2


def _is_kept_from_primary(replica: NodeState, states: Sequence[NodeState]) -> bool:
    primary = next(filter(replica.follows, states), None)
    if primary is None:
        return False
    cannot_sync = math.isinf(replica.receive_delay.fixed_s) and not replica.is_serving
    return cannot_sync or replica.is_separated_from(primary)
