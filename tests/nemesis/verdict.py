"""Explains the loss of acknowledged writes by failovers and by interrupted moves of slots."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

from tests.nemesis.mover import Move
from tests.nemesis.schedule import Fault
from tests.nemesis.writers import Write

_MARGIN_S = 1.0
"""How long a primary that returns may accept writes before it learns that a replica has replaced it."""


@dataclass(slots=True)
class Absence:
    """A period in which a primary was down or suspended, and the fault that caused it."""

    port: int
    fault: Fault
    start_s: float
    """When the absence began. This and `end_s` are Unix times."""
    end_s: float = float("inf")
    successor: int = 0
    """The port of the node that took over; 0 for none."""
    finishes_import: bool = False
    """Whether CLUSTER SETSLOT NODE was waiting for the primary, the target of a move, when it resumed.

    In Redis, too, that can raise its epoch before it hears of the failover, which is then undone.
    """

    def may_lose(self, write: Write) -> bool:
        """Whether the failover in this absence can explain the loss of a write."""
        losers = (self.port, self.successor) if self.finishes_import else (self.port,)
        return write.port in losers and self.covers(write.acknowledged_s)

    def covers(self, time_s: float) -> bool:
        """Whether the primary was down or suspended at this time, or a moment before or after it."""
        return self.start_s - _MARGIN_S <= time_s <= self.end_s + _MARGIN_S


@dataclass(slots=True)
class Verdict:
    """Acknowledged writes that were lost, by the cause of the loss."""

    failover: list[Write] = field(default_factory=list)
    """Writes that a primary acknowledged around the time when a replica replaced it."""
    moved: list[Write] = field(default_factory=list)
    """Writes to slots whose old or new owner was replaced during a move, so that redis-cli gave it up."""
    unexplained: list[Write] = field(default_factory=list)

    @property
    def lost(self) -> int:
        """The number of all lost writes."""
        return len(self.failover) + len(self.moved) + len(self.unexplained)


def judge(lost: Iterable[Write], absences: Iterable[Absence], moves: Iterable[Move]) -> Verdict:
    """Sort lost writes by the cause of the loss.

    A failover after a fault may lose writes, but CLUSTER FAILOVER may not. A primary that was not replaced
    may not lose any either, since its acknowledged writes are on its disk.
    """
    verdict = Verdict()
    failovers = [one for one in absences if one.successor and one.fault is not Fault.HAND_OVER]
    open_moves: dict[int, list[Move]] = {}
    for move in moves:
        open_moves.setdefault(move.slot, []).append(move)
    for write in lost:
        if any(one.may_lose(write) for one in failovers):
            verdict.failover.append(write)
        elif any(_interrupts(one, move) for move in open_moves.get(write.slot, ()) for one in failovers):
            verdict.moved.append(write)
        else:
            verdict.unexplained.append(write)
    return verdict


def _interrupts(absence: Absence, move: Move) -> bool:
    return (
        absence.port in move.ports
        and absence.start_s - _MARGIN_S <= move.end_s
        and move.start_s <= absence.end_s + _MARGIN_S
    )
