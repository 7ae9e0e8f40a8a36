"""Voting in the elections of other nodes."""

from __future__ import annotations

from pyredis_cluster.cluster import bitmap, wire
from pyredis_cluster.cluster.health import has_just_started
from pyredis_cluster.cluster.messages import Header
from pyredis_cluster.cluster.node import KnownNode
from pyredis_cluster.cluster.ownership import correct_claims, newer_owner
from pyredis_cluster.cluster.sending import send
from pyredis_cluster.cluster.state import ClusterState
from pyredis_cluster.cluster.wire import MessageType


def handle_auth_request(state: ClusterState, sender: KnownNode, request: Header) -> None:
    """Vote for `sender` if all conditions are met. The vote is saved before it is sent.

    Only primaries with slots vote, and once per epoch. The primary of `sender` must have failed, unless an
    administrator requested the failover. This node must not have voted for a replica of the same primary in
    the last two node timeouts. No slot that `sender` claims may have an owner with a newer epoch.
    Source: clusterSendFailoverAuthIfNeeded.
    """
    me = state.myself
    if me.is_replica or me.slot_count == 0:
        return
    refusal = _refusal(state, sender, request)
    if refusal:
        name = f"{sender.node_id} ({sender.human_nodename})"
        state.out.log("warning", f"Failover auth denied to {name}: {refusal}")
        return
    state.last_vote_epoch = state.current_epoch
    assert sender.primary is not None
    sender.primary.voted_ms = state.now_ms
    state.out.save_config(fsync=True)
    send(state, sender.link, MessageType.FAILOVER_AUTH_ACK)
    state.out.log(
        "notice",
        f"Failover auth granted to {sender.node_id} ({sender.human_nodename})"
        f" for epoch {state.current_epoch}",
    )


def _refusal(state: ClusterState, sender: KnownNode, request: Header) -> str:
    """Why `sender` gets no vote, for the log; "" if it gets one. May send it an UPDATE."""
    primary = sender.primary
    if state.settings.abstains_after_start and has_just_started(state):
        return "it is not safe to vote in this moment"
    if request.current_epoch < state.current_epoch:
        return f"reqEpoch ({request.current_epoch}) < curEpoch({state.current_epoch})"
    if state.last_vote_epoch == state.current_epoch:
        return f"already voted for epoch {state.current_epoch}"
    if sender.is_primary:
        return "it is a master node"
    if primary is None:
        return "I don't know its master"
    if not primary.is_failed and not request.message_flags & wire.FORCE_ACK:
        return "its master is up"
    wait_ms = primary.voted_ms + 2 * state.settings.node_timeout_ms - state.now_ms
    if wait_ms > 0 and not state.settings.votes_again:
        return f"can't vote about this master before {wait_ms} milliseconds"
    newer = newer_owner(state, bitmap.to_int(request.slots), request.config_epoch)
    if newer is not None:
        slot, owner = newer
        if state.settings.corrects_candidates:
            correct_claims(state, sender, owner)
        name = "reqConfigEpoch" if state.settings.is_valkey else "reqEpoch"
        return f"slot {slot} epoch ({owner.config_epoch}) > {name} ({request.config_epoch})"
    return ""
