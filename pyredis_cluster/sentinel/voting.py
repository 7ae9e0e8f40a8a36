"""Elects the sentinel that leads a failover: each sentinel votes once per epoch, and the majority decides."""

from __future__ import annotations

from collections import Counter

from pyredis_cluster.sentinel.events import tell
from pyredis_cluster.sentinel.instance import Master
from pyredis_cluster.sentinel.numbers import MAX_EPOCH
from pyredis_cluster.sentinel.state import SentinelState


def raise_epoch(state: SentinelState, epoch: int, master: Master) -> None:
    """Adopt `epoch` from another sentinel if it is newer, and publish +new-epoch about `master`."""
    if state.current_epoch < epoch <= MAX_EPOCH:
        state.current_epoch = epoch
        state.save()
        tell_epoch(state, master)


def tell_epoch(state: SentinelState, master: Master) -> None:
    """Publish the event +new-epoch. `master` is the master whose failover has raised the epoch."""
    tell(state, "warning", b"+new-epoch", master, b"%d" % state.current_epoch)


def vote(state: SentinelState, master: Master, epoch: int, candidate: bytes) -> tuple[bytes | None, int]:
    """Vote for `candidate` in `epoch`, unless this sentinel has already voted.

    Returns the id of the sentinel that got the vote, and the epoch of that vote. The id is None if the vote
    dates from before a restart, because only the epoch is stored. The vote is saved before it is sent.
    Source: sentinelVoteLeader.
    """
    raise_epoch(state, epoch, master)
    if master.leader_epoch < epoch and state.current_epoch <= epoch:
        master.leader = candidate
        master.leader_epoch = state.current_epoch
        state.save()
        tell(state, "warning", b"+vote-for-leader", master, b"%b %d" % (candidate, master.leader_epoch))
        if candidate.lower() != state.my_id.lower():
            # Another sentinel got the vote. Give it time before this sentinel starts a failover itself.
            master.failover_start_ms = state.now_ms + state.random.randrange(state.settings.max_desync_ms)
    return master.leader, master.leader_epoch


def leader(state: SentinelState, master: Master, epoch: int) -> bytes | None:
    """The sentinel that was elected leader in `epoch`, None if there is none yet.

    If this sentinel has not voted, it votes for the candidate with the most votes, or for itself if there are
    no votes. The winner needs the votes of more than half of all known sentinels, and at least `quorum`
    votes.
    Source: sentinelGetLeader.
    """
    votes = Counter(
        sentinel.leader
        for sentinel in master.sentinels.values()
        if sentinel.leader is not None and sentinel.leader_epoch == state.current_epoch
    )
    favourite = max(votes, key=votes.__getitem__, default=state.my_id)
    mine, mine_epoch = vote(state, master, epoch, favourite)
    if mine is not None and mine_epoch == epoch:
        votes[mine] += 1
    if not votes:
        return None
    winner = max(votes, key=votes.__getitem__)
    majority = (len(master.sentinels) + 1) // 2 + 1
    return winner if votes[winner] >= max(majority, master.quorum) else None
