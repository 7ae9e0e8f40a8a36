"""Decides whether the cluster state is ok or fail, as this node sees it."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.cluster import wire
from pyredis_cluster.cluster.ready import StateChanged
from pyredis_cluster.cluster.state import ClusterState
from pyredis_cluster.protocol.slots import SLOT_COUNT

_MIN_REJOIN_DELAY_MS: Final = 500
_MAX_REJOIN_DELAY_MS: Final = 5000
_DOWN: Final = wire.FAIL | wire.PFAIL
_MINORITY: Final = "I am part of a minority partition."
_UNCOVERED: Final = (
    "At least one hash slot is not served by any available node. Please check the"
    " 'cluster-require-full-coverage' configuration."
)


def update_health(state: ClusterState) -> None:
    """Decide whether the cluster state (`cluster_state` in CLUSTER INFO) is ok or fail.

    The state is fail if this node does not reach the majority of the primaries with slots. With
    `cluster-require-full-coverage`, it is also fail if a slot has no owner or its owner has failed. A primary
    returns to ok only some time after it has started or rejoined the majority, so that it can learn of a
    failover first.
    Source: clusterUpdateState.
    """
    state.out.update_state = False
    now_ms = state.now_ms
    if state.first_update_ms is None:
        state.first_update_ms = now_ms
    am_primary = state.myself.is_primary
    if has_just_started(state):
        return
    voters = reachable = covered = 0
    for node in state.nodes.values():
        if node.slot_count:
            flags = node.flags
            if not flags & wire.FAIL:
                covered += node.slot_count
            if flags & wire.PRIMARY:
                voters += 1
                reachable += not flags & _DOWN
    state.size = voters
    cause = _UNCOVERED if covered < SLOT_COUNT and state.settings.require_full_coverage else ""
    if reachable < state.size // 2 + 1:
        cause = _MINORITY
        state.minority_ms = now_ms
    if cause and cause != state.down_cause and state.settings.logs_down_cause:
        state.out.log("warning", f"Cluster is currently down: {cause}")
    state.down_cause = cause
    ok = not cause
    if ok == state.ok:
        return
    delay_ms = min(max(state.settings.node_timeout_ms, _MIN_REJOIN_DELAY_MS), _MAX_REJOIN_DELAY_MS)
    if ok and am_primary and now_ms - state.minority_ms < delay_ms:
        return
    _become(state, ok=ok)


def has_just_started(state: ClusterState) -> bool:
    """Whether this primary is still waiting to learn of a failover that happened while it was down."""
    waited_ms = 0 if state.first_update_ms is None else state.now_ms - state.first_update_ms
    return state.myself.is_primary and not state.ok and waited_ms < state.settings.writable_delay_ms


def _become(state: ClusterState, *, ok: bool) -> None:
    state.ok = ok
    state.refresh_all_served()
    state.out.emit(StateChanged(ok))
    state.out.log("notice" if ok else "warning", f"Cluster state changed: {'ok' if ok else 'fail'}")
