"""Decides which of several calls sends next."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Final

from pyredis_cluster.finders.callers import UNKNOWN, Caller

_STALL_S: Final = 0.5
"""A call that sends nothing for so long may be waiting for another, as for a lock of Python."""
_POLLS: Final = 2
"""A call is polling if it has already sent its next request so often since the last write."""


class Abandoned(BaseException):
    """Ends a call that would wait forever. A retry loop with `except Exception` does not catch it."""


@dataclass(slots=True)
class Exchange:
    """A request and its reply. A write `is_attempt` even if it changes nothing, but not if EXEC aborts it."""

    command: str
    keys: list[bytes]
    text: str
    reply: str = ""
    is_attempt: bool = False
    has_written: bool = False


@dataclass(slots=True)
class Turn:
    """One round trip of the call `actor`. `ready` are the calls that could have taken this turn."""

    actor: int
    ready: list[int]
    payload: bytes = b""
    caller: Caller = UNKNOWN
    exchanges: list[Exchange] = field(default_factory=list)
    is_blocked: bool = False


class Schedule:
    """Gives the first turns to the calls in `plan`. Afterwards a call goes on until it ends or has to wait.

    If it `is_serial`, no call starts while another waits. If no call writes or ends for `patience_s`, the
    waiting ones are abandoned. All methods need the lock `changed`.
    """

    def __init__(
        self,
        count: int,
        plan: Sequence[int],
        now_s: Callable[[], float],
        patience_s: float,
        *,
        is_serial: bool,
    ) -> None:
        self._plan, self._now_s, self._is_serial = plan, now_s, is_serial
        self.patience_s = patience_s
        self.changed = threading.Condition()
        self.turns: list[Turn] = []
        self.is_abandoned = False
        self.has_stragglers = False
        """Whether a task that a call has left behind has sent a request. It does not wait for a turn."""
        self.stop_at = -1
        """The number of turns after which the calls are abandoned, for a look at their stacks."""
        self._waiting: dict[int, bytes] = dict.fromkeys(range(count), b"")
        """The next payload of each call that waits for a turn; empty if it has not started."""
        self._ended: set[int] = set()
        self._turned_s = self._progress_s = now_s()

    def take_turn(self, actor: int, payload: bytes = b"", caller: Caller = UNKNOWN) -> bool:
        """Whether a call may now start, or send `payload`. If not, ask again later. Raises Abandoned."""
        last = self.turns[-1] if self.turns else None
        if actor in self._ended:
            self.has_stragglers = True
            return True
        if last is not None and last.actor == actor and payload and not last.payload:
            last.payload, last.caller = payload, caller  # The start and the first request are one turn.
            return True
        if actor not in self._waiting:
            self._waiting[actor] = payload
            self.changed.notify_all()
        ready = [each for each in sorted(self._waiting) if not self._is_polling(each)]
        if self.is_abandoned or len(self.turns) == self.stop_at or self.is_overdue:
            self.is_abandoned = True
            raise Abandoned
        if self._next_among(ready) != actor:
            return False
        del self._waiting[actor]
        self.turns.append(Turn(actor, ready, payload, caller))
        self._turned_s = self._now_s()
        if actor in ready:
            self._progress_s = self._turned_s
        return True

    def end(self, actor: int) -> None:
        """Note that a call has returned or raised."""
        self._ended.add(actor)
        self._waiting.pop(actor, None)
        self._progress_s = self._now_s()
        self.changed.notify_all()

    @property
    def is_overdue(self) -> bool:
        """Whether the calls have only waited or polled for `patience_s`."""
        return self._now_s() - self._progress_s > self.patience_s

    def _next_among(self, ready: list[int]) -> int | None:
        last = self.turns[-1] if self.turns else None
        if last is not None and last.actor not in self._ended:
            if self._is_serial:
                return last.actor
            is_stalled = last.is_blocked or self._now_s() - self._turned_s > _STALL_S
            if last.actor not in self._waiting and not is_stalled:
                return None
        current = [last.actor] if last is not None else []
        wanted = [each for each in (*self._plan[len(self.turns) :][:1], *current, *ready) if each in ready]
        return wanted[0] if wanted else next(iter(self._waiting))  # Calls that poll take turns.

    def _is_polling(self, actor: int) -> bool:
        count = 0
        for turn in reversed(self.turns):
            if count == _POLLS or any(each.has_written for each in turn.exchanges):
                break
            count += turn.actor == actor and turn.payload == self._waiting[actor]
        return count == _POLLS
