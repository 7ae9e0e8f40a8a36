"""After a long pause, makes sure that this node still owns its slots before it serves clients again.

Messages that arrived during the pause may be older than a failover. Therefore this node pings all others.
Each of them answers with the slots that it owns now. A node that knows a newer owner of this node's slots
also reports that owner.
"""

from __future__ import annotations

from typing import Final

from pyredis_cluster.cluster import wire
from pyredis_cluster.cluster.node import Link
from pyredis_cluster.cluster.sending import send_ping
from pyredis_cluster.cluster.state import ClusterState
from pyredis_cluster.cluster.wire import MessageType

_MAX_WAIT_MS: Final = 500
"""How long clients are kept waiting for the PONGs after a pause, since some nodes may never answer."""


def wake(state: ClusterState) -> None:
    """Ping all other nodes if this node was paused for so long that a replica may have replaced it."""
    slept_ms = state.now_ms - state.ticked_ms
    state.awaited_pongs.clear()
    me = state.myself
    if slept_ms < state.settings.node_timeout_ms or not me.slot_count:
        return
    state.awaited_pongs_until_ms = state.now_ms + min(_MAX_WAIT_MS, state.settings.node_timeout_ms)
    for node in state.nodes.values():
        link = node.link
        if link is not None and link.connected and not node.flags & (wire.MYSELF | wire.HANDSHAKE):
            # If a PING from before the pause is unanswered, wait for two PONGs: the first may be outdated.
            state.awaited_pongs[link.link_id] = 2 if node.ping_sent_ms else 1
            send_ping(state, link, MessageType.PING)


def note_answer(state: ClusterState, link: Link) -> None:
    """Record that a PONG has come on `link`, so that `is_up_to_date` waits for one PONG less."""
    awaited = state.awaited_pongs.get(link.link_id, 0)
    if awaited > 1:
        state.awaited_pongs[link.link_id] = awaited - 1
    elif awaited:
        del state.awaited_pongs[link.link_id]


def is_up_to_date(state: ClusterState) -> bool:
    """Whether this node may serve clients: all reachable nodes have answered the PINGs that `wake` has sent.

    After a time limit the result is True even without their answers, so that clients do not wait for long.
    """
    if not state.awaited_pongs:
        return True
    # Stop waiting if the time limit is over, or if it is too far away because the clock was set back.
    if not 0 < state.awaited_pongs_until_ms - state.now_ms <= _MAX_WAIT_MS:
        state.awaited_pongs.clear()
        return True
    return not any(link_id in state.links for link_id in state.awaited_pongs)
