"""Decides which nodes an operation waits for: all that are neither paused nor cut off by a partition."""

from __future__ import annotations

import math
from collections.abc import Sequence

from pyredis_cluster.deployment.settling.status import NodeStatus


def select_reachable(statuses: Sequence[NodeStatus]) -> list[NodeStatus]:
    """Return the statuses of the nodes that are neither paused nor cut off. These nodes are cut off:

    1. a node that is separated from the majority of the voters;
    2. of the others, a replica that a fault keeps from connecting to its primary;
    3. a sentinel that is separated from one of the remaining nodes, and so considers that node down.
    """
    unpaused = [status for status in statuses if not status.state.is_paused]
    if not unpaused:
        return []
    best_informed = max(unpaused, key=lambda status: (status.epoch, len(status.voter_ports)))
    majority = [status for status in unpaused if _reaches_majority(status, best_informed.voter_ports)]
    connected = [status for status in majority if not _is_kept_from_primary(status, majority)]
    return [
        status
        for status in connected
        if not (status.is_sentinel and any(map(status.is_separated_from, connected)))
    ]


def _reaches_majority(status: NodeStatus, voter_ports: set[int]) -> bool:
    return not voter_ports or len(voter_ports - status.blocked_ports) > len(voter_ports) / 2


def _is_kept_from_primary(replica: NodeStatus, statuses: Sequence[NodeStatus]) -> bool:
    primary = next(filter(replica.follows, statuses), None)
    if primary is None:
        return False
    cannot_sync = math.isinf(replica.receive_delay.fixed_s) and not replica.state.is_serving
    return cannot_sync or replica.is_separated_from(primary)
