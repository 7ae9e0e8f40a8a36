"""Rules that a cluster must never break.

Tests tell each rule what happens in the cluster. A rule that is broken raises ViolationError.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, field


class ViolationError(AssertionError):
    """A rule was broken."""


@dataclass(slots=True)
class OnePrimaryPerEpoch:
    """Each slot has at most one primary per config epoch.

    After an import, a node assigns itself an epoch without a vote, and another node may win an election with
    the same epoch at that time. Redis accepts such collisions, and resolves them as soon as the nodes learn
    of each other.
    """

    _winners: dict[int, str] = field(default_factory=dict)
    _given: set[tuple[str, int]] = field(default_factory=set)
    _served: dict[int, dict[str, int]] = field(default_factory=dict)

    def won(self, node_id: str, epoch: int) -> None:
        """Record that a node got this epoch by an election or when the cluster was formed.

        Raises ViolationError if another node had got the same epoch in this way.
        """
        winner = self._winners.setdefault(epoch, node_id)
        if winner != node_id:
            raise ViolationError(f"{winner} and {node_id} both won epoch {epoch}")

    def gave_itself(self, node_id: str, epoch: int) -> None:
        """Record that a node has assigned itself an epoch after an import or a collision."""
        self._given.add((node_id, epoch))

    def serves(self, node_id: str, epoch: int, slots: int) -> None:
        """Check that no other primary has served any of these slots under the same config epoch.

        `slots` is an integer with one bit for each slot. The node must have won the epoch or assigned it to
        itself. If one of two primaries assigned it to itself, both may serve the same slots.
        """
        known = self._served.setdefault(epoch, {})
        is_given = (node_id, epoch) in self._given
        for other, theirs in known.items():
            if other != node_id and theirs & slots and not (is_given or (other, epoch) in self._given):
                raise ViolationError(f"{other} and {node_id} both served slots under epoch {epoch}")
        if not is_given and self._winners.get(epoch) != node_id:
            raise ViolationError(f"{node_id} serves under epoch {epoch}, which it has not won")
        known[node_id] = known.get(node_id, 0) | slots


@dataclass(slots=True)
class EpochsNeverGoBack:
    """The epochs of a node never decrease, with two exceptions that real servers have, too.

    A restart may lower the current epoch. And a node adopts the config epoch in the message with which its
    former primary steps down, even if it has assigned itself a higher one in the meantime.
    """

    _current: dict[tuple[str, int], int] = field(default_factory=dict)
    _voted: dict[str, int] = field(default_factory=dict)
    _config: dict[str, int] = field(default_factory=dict)

    def adopted(self, address: str, config: int) -> None:
        """Record that a node has taken this config epoch from its former primary's message."""
        self._config[address] = config

    def saw(self, address: str, process: int, current: int, voted: int, config: int | None) -> None:
        """Check that the epochs of a node are not lower than in earlier calls.

        `current` is its current epoch, `voted` the epoch of its last vote, and `config` its config epoch, or
        None for a replica, which has none of its own. `process` is a number that changes with each restart.
        """
        before = self._current.get((address, process), 0)
        if current < before:
            raise ViolationError(f"{address} went from epoch {before} back to {current}")
        self._current[address, process] = current
        before = self._voted.get(address, 0)
        if voted < before:
            raise ViolationError(f"{address} had voted in epoch {before}, now says {voted}")
        self._voted[address] = voted
        if config is None:
            return
        before = self._config.get(address, 0)
        if config < before:
            raise ViolationError(f"{address} served under config epoch {before}, now under {config}")
        self._config[address] = config


@dataclass(slots=True)
class OneVotePerEpoch:
    """No node votes twice in an epoch, even after a restart."""

    _votes: dict[tuple[str, int], str] = field(default_factory=dict)

    def voted(self, address: str, epoch: int, candidate: str) -> None:
        """Check that a node has not voted in this epoch before."""
        if (address, epoch) in self._votes:
            raise ViolationError(f"{address} voted twice in epoch {epoch}")
        self._votes[address, epoch] = candidate


@dataclass(slots=True)
class FailuresAreAgreedOn:
    """A node is only marked as failed if a majority of the primaries suspects it, or did so recently.

    `window_s` is how old a suspicion may be, since messages take time. The time in which a node was paused is
    not counted, because it may still read reports from before the pause.
    """

    window_s: float
    _suspicions: dict[tuple[str, str], float] = field(default_factory=dict)
    _sleeps: dict[str, tuple[float, float]] = field(default_factory=dict)

    def suspects(self, node_id: str, suspect: str, time_s: float) -> None:
        """Record that a node considers another one unreachable or failed."""
        self._suspicions[node_id, suspect] = time_s

    def slept(self, node_id: str, since_s: float, until_s: float) -> None:
        """Record that a node was paused from `since_s` to `until_s`."""
        self._sleeps[node_id] = since_s, until_s

    def found(self, node_id: str, suspect: str, voters: Collection[str], size: int, time_s: float) -> None:
        """Check that `node_id` marked `suspect` as failed only after most primaries had suspected it.

        Only primaries with slots count. `voters` has their present ids, and `size` is how many there were
        when `suspect` was marked. More than half of `size` must have suspected it.
        """
        since_s = time_s - self.window_s
        slept_since_s, slept_until_s = self._sleeps.get(node_id, (0.0, 0.0))
        if slept_until_s >= since_s:
            since_s -= slept_until_s - slept_since_s
        suspecting = [
            voter
            for voter in voters
            if voter == node_id or self._suspicions.get((voter, suspect), -1.0) >= since_s
        ]
        if len(suspecting) < size // 2 + 1:
            raise ViolationError(f"{node_id} found {suspect} failed, suspected by {suspecting} alone")


@dataclass(slots=True)
class OnlyAMajorityServes:
    """A node serves clients only while it reaches more than half of the primaries with slots."""

    def serves(self, address: str, reachable: int, voters: int) -> None:
        """Check a node that knows `voters` primaries with slots, and suspects all but `reachable` of them."""
        if 2 * reachable <= voters:
            raise ViolationError(f"{address} serves, but reaches only {reachable} of {voters} primaries")


@dataclass(slots=True)
class HistoriesAgree:
    """Servers with the same replication id have the same bytes at each offset of the replication stream."""

    _known: dict[str, tuple[int, bytearray]] = field(default_factory=dict)
    """History → offset of its first remembered byte, and the remembered bytes."""
    _next: dict[tuple[str, int, str], int] = field(default_factory=dict)

    def next_offset(self, address: str, process: int, history: str) -> int:
        """The offset up to which `saw` has compared this server's stream. `history` is the replication id."""
        return self._next.get((address, process, history), 0)

    def saw(self, address: str, process: int, history: str, first: int, data: bytes) -> None:
        """Compare a part of a server's replication stream with the same part of other servers.

        `history` is the replication id. `data` begins at the offset `first` of the stream. `process` is a
        number that changes with each restart.
        """
        self._next[address, process, history] = first + len(data)
        start, known = self._known.get(history, (first, bytearray()))
        if first > start + len(known):
            # Some bytes between the remembered ones and `data` are missing. Forget the remembered bytes, and
            # begin again with `data`.
            start, known = first, bytearray()
        if first < start:
            data = data[start - first :]
            first = start
        at = first - start
        common = min(len(data), len(known) - at)
        if known[at : at + common] != data[:common]:
            raise ViolationError(f"{address} has other bytes of history {history} after {first}")
        known += data[common:]
        self._known[history] = start, known


@dataclass(slots=True)
class ReplicasDoNotLead:
    """A replica never has more of the replication stream than its primary."""

    def saw(self, replica: str, offset: int, primary: str, primary_offset: int) -> None:
        """Check that a replica's replication offset is not higher than that of its primary."""
        if offset > primary_offset:
            raise ViolationError(
                f"{replica} is at offset {offset}, {primary} which it follows at {primary_offset}"
            )


@dataclass(slots=True)
class AcknowledgedWritesStay:
    """Acknowledged writes still exist at the end, unless a failover explains the loss.

    A failover may lose data that was written or moved within `window_s` before it, or since the replica last
    had all data. If the old primary had assigned itself the same epoch with which its replica won the
    election, the old primary may take its slots back. Writes that the replica has accepted until then may be
    lost, too.
    """

    window_s: float
    promotions: list[tuple[float, float]] = field(default_factory=list)
    """For each failover: its time, and the time of the earliest writes that it may lose."""
    _collisions_s: list[float] = field(default_factory=list)
    lost: int = 0
    """The number of writes that were lost by failovers."""

    def promoted(self, time_s: float, age_s: float = 0.0) -> None:
        """Record a failover. `age_s` seconds before it, the new primary last had all data of the old one."""
        self.promotions.append((time_s, time_s - max(age_s, self.window_s)))

    def collided(self, time_s: float) -> None:
        """Record that two primaries had the same config epoch. One of them then took a newer one."""
        self._collisions_s.append(time_s)

    def is_gone(self, what: str, written_s: float, moved_s: Collection[float]) -> None:
        """Count a lost write. Raises ViolationError unless a failover explains the loss.

        The write was acknowledged at `written_s`, and its slot was moved at the times in `moved_s`. `what`
        describes the write in the error.
        """
        moments = [written_s, *(time_s for time_s in moved_s if time_s >= written_s)]
        if not any(self._is_explained(time_s) for time_s in moments):
            raise ViolationError(f"lost, and no failover explains it: {what}")
        self.lost += 1

    def _is_explained(self, time_s: float) -> bool:
        return any(
            since_s <= time_s <= self._settled_s(promoted_s) + self.window_s
            for promoted_s, since_s in self.promotions
        )

    def _settled_s(self, promoted_s: float) -> float:
        """The time of a failover, or of the last collision of epochs if that was later."""
        return max([promoted_s, *self._collisions_s])
