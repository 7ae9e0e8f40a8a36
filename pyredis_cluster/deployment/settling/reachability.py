"""Decides which nodes an operation waits for: all that are neither paused nor cut off by a partition."""

from __future__ import annotations

import math
from collections.abc import Sequence

from pyredis_cluster.deployment.node_state import NodeState


def select_reachable(states: Sequence[NodeState]) -> list[NodeState]:
    """Return the states of the nodes that are neither paused nor cut off. These nodes are cut off:

    1. a node that is separated from the majority of the voters;
    2. of the others, a replica that a fault keeps from connecting to its primary;
    3. a sentinel that is separated from one of the remaining nodes, and so considers that node down.
    """
    unpaused = [state for state in states if not state.is_paused]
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


def _reaches_majority(state: NodeState, voter_ports: set[int]) -> bool:
    return not voter_ports or len(voter_ports - state.blocked_ports) > len(voter_ports) / 2


def _is_kept_from_primary(replica: NodeState, states: Sequence[NodeState]) -> bool:
    primary = next(filter(replica.follows, states), None)
    if primary is None:
        return False
    cannot_sync = math.isinf(replica.receive_delay.fixed_s) and not replica.is_serving
    return cannot_sync or replica.is_separated_from(primary)
