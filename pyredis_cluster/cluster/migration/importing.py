"""The target of an atomic slot migration.

1. It runs the commands that the source sends, and hides their keys from clients.
2. After SNAPSHOT-EOF it sends REQUEST-PAUSE, and after PAUSED it sends REQUEST-FAILOVER. Before each, it
   waits until its replicas and its disk have the keys, because the source is about to delete them.
3. On FAILOVER-GRANTED it claims the slots with a new epoch, unless the source's write pause may already have
   ended.
4. After a failure it deletes the keys.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from pyredis_cluster.cluster.epochs import bump_without_consensus
from pyredis_cluster.cluster.migration.job import GRANT_MS, Action, Facts, Job, Limits, Outcome, Phase
from pyredis_cluster.cluster.sending import broadcast_pong
from pyredis_cluster.protocol.numbers import integer_or_none

_COPIES_MS: Final = 1500
"""The time limit for imported keys to reach replicas and disk, so that a hung replica blocks no migration."""


class Import(Job):
    """An incoming migration: moves slots of another primary to this node."""

    is_import = True
    confirming_since_ms: int | None = None
    """When the job began to wait for its replicas and disk; None while it waits for the source."""
    _pause_end_ms = 0
    """The earliest time at which the source can resume writes after FAILOVER-GRANTED."""
    _source_epoch = 0

    def begin(self) -> None:
        self.phase = self.last_phase = Phase.WAITING_FOR_ACK
        self._state.out.log("notice", f"New slot import job created: {self}.")
        # First delete any keys that a failed migration has left in these slots, so that they are not mixed
        # with the imported keys.
        self.effects += (Action.TRIM, Action.ANNOUNCE)

    def received(self, message: bytes, arguments: Sequence[bytes] = ()) -> None:
        match self.phase, message:
            case Phase.WAITING_FOR_ACK, b"ACK":
                self._become(Phase.RECEIVING)
            case (Phase.RECEIVING, b"SNAPSHOT-EOF") | (Phase.WAITING_FOR_PAUSE, b"PAUSED"):
                self.confirming_since_ms = self._state.now_ms
                self.effects.append(Action.CONFIRM_COPIES)
            case Phase.REQUESTED, b"FAILOVER-GRANTED":
                self._source_epoch = (integer_or_none(arguments[0]) or 0) if arguments else 0
                self._become(Phase.GRANTED)
            case _:
                super().received(message)

    def advance(self, limits: Limits, facts: Facts) -> None:
        super().advance(limits, facts)
        now_ms = self._state.now_ms
        if self.phase is Phase.GRANTED:
            if now_ms >= self._pause_end_ms:
                self.end(Outcome.PAUSE_TIMEOUT)
            elif facts.may_take_over and facts.may_write:
                self._take_over()
        elif self.confirming_since_ms is not None:
            is_overdue = now_ms - self.confirming_since_ms >= _COPIES_MS
            if self.phase is Phase.WAITING_FOR_PAUSE:
                if facts.is_copied or is_overdue:
                    self._request(b"REQUEST-FAILOVER", Phase.REQUESTED, GRANT_MS)
            elif facts.has_turn and ((facts.is_copied and facts.is_on_disk) or is_overdue):
                self._request(b"REQUEST-PAUSE", Phase.WAITING_FOR_PAUSE, limits.pause_ms)

    def _request(self, message: bytes, phase: Phase, pause_ms: int) -> None:
        """Send a message after which the source pauses writes for at least `pause_ms`."""
        self.confirming_since_ms = None
        self._pause_end_ms = max(self._pause_end_ms, self._state.now_ms + pause_ms)
        self._send(message)
        self._become(phase)

    def _take_over(self) -> None:
        state = self._state
        state.current_epoch = max(state.current_epoch, self._source_epoch)
        bump_without_consensus(state)
        state.take_slots(state.myself, self.bits)
        state.out.save_config(fsync=True)
        state.out.update_state = True
        broadcast_pong(state)
        self.end(Outcome.SUCCESS)

    def _wind_up(self) -> None:
        self.confirming_since_ms = None
        if self.outcome is Outcome.SUCCESS:
            self.close()
        else:
            self._become(Phase.CLEANING_UP)
