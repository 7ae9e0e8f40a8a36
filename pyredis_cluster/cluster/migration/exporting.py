"""The source of an atomic slot migration.

1. It sends a snapshot of the slots, then their changes, and serves clients meanwhile.
2. On REQUEST-PAUSE it pauses writes, as soon as at most `Limits.lag_bytes` are still unsent, and sends
   PAUSED.
3. On REQUEST-FAILOVER it sends FAILOVER-GRANTED. From now on the target may own the slots at any moment, so
   a lost connection no longer ends the migration. It ends when the cluster bus reports a new owner, when the
   write pause times out, or when it is cancelled. In the last two cases, writes may be lost, as in Valkey.
4. It deletes its keys when the bus says that the target owns the slots.
"""

from __future__ import annotations

from collections.abc import Sequence

from pyredis_cluster.cluster.migration.job import (
    GRANT_MS,
    Action,
    Facts,
    Job,
    Limits,
    Outcome,
    Phase,
    sync_request,
)
from pyredis_cluster.protocol.command_stream import Request


class Export(Job):
    """An outgoing migration: moves slots of this node to another primary."""

    is_import = False
    _pause_end_ms = 0

    def begin(self) -> None:
        self._become(Phase.WAITING_TO_SNAPSHOT)
        self.effects.append(Action.ANNOUNCE)
        self._send(b"ACK")

    def snapshot_sent(self) -> Request:
        """Record that the snapshot of the slots was sent, and return the SNAPSHOT-EOF request.

        The caller must send that request to the target before it forwards further writes.
        """
        self._become(Phase.STREAMING)
        return sync_request(b"SNAPSHOT-EOF")

    def received(self, message: bytes, arguments: Sequence[bytes] = ()) -> None:
        match self.phase, message:
            case Phase.STREAMING, b"REQUEST-PAUSE":
                self._become(Phase.WAITING_TO_PAUSE)
            case Phase.PAUSED, b"REQUEST-FAILOVER":
                self._grant()
            case _:
                super().received(message)

    def advance(self, limits: Limits, facts: Facts) -> None:
        super().advance(limits, facts)
        now_ms = self._state.now_ms
        match self.phase:
            case Phase.WAITING_TO_SNAPSHOT if facts.may_snapshot:
                self.effects.append(Action.SEND_KEYS)
                self._become(Phase.SNAPSHOTTING)
            case Phase.WAITING_TO_PAUSE if facts.may_pause and not 0 <= limits.lag_bytes < self.unsent_bytes:
                self._pause(limits.pause_ms)
            case Phase.PAUSED if now_ms >= self._pause_end_ms:
                self.end(Outcome.PAUSE_TIMEOUT)
            case Phase.GRANTED if now_ms >= self._pause_end_ms:
                self.end(Outcome.TAKEOVER_TIMEOUT)

    def _pause(self, pause_ms: int) -> None:
        state = self._state
        state.out.log(
            "notice",
            f"Pausing writes (remaining_repl_size is {self.unsent_bytes}) to allow slot migration {self}"
            " to finalize failover.",
        )
        self.paused_ms, self._pause_end_ms = state.now_ms, state.now_ms + pause_ms
        self._send(b"PAUSED")
        self._become(Phase.PAUSED)

    def _grant(self) -> None:
        state = self._state
        if state.now_ms >= self._pause_end_ms:
            self.end(Outcome.PAUSE_TIMEOUT)
            return
        # During CLUSTER FAILOVER, a replica of this node is about to claim the same slots as the target.
        if state.manual_failover is not None:
            self.end(Outcome.OWNER_CHANGED)
            return
        self._pause_end_ms = max(self._pause_end_ms, state.now_ms + GRANT_MS)
        state.granted[self.target] = state.granted.get(self.target, 0) | self.bits
        # Send the highest known epoch, which the target must exceed to claim the slots: it may not have
        # learned that epoch from the cluster bus yet. Valkey ignores this argument.
        self._send(b"FAILOVER-GRANTED", b"%d" % state.greatest_epoch())
        self._become(Phase.GRANTED)

    def review(self) -> None:
        if self.is_owner(self.target):
            self.end(Outcome.SUCCESS)
        else:
            super().review()

    def abort(self, outcome: Outcome, detail: str = "") -> None:
        if self.phase is not Phase.GRANTED or outcome is Outcome.CANCELLED:
            self.end(outcome, detail)

    def _wind_up(self) -> None:
        granted = self._state.granted
        if others := granted.pop(self.target, 0) & ~self.bits:
            granted[self.target] = others
        if self.outcome is Outcome.SUCCESS:
            self.effects.append(Action.TRIM)
        self.close()
