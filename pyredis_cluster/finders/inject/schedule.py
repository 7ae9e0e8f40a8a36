"""Decides which of several concurrent calls may send its next request to Redis."""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Final

from pyredis_cluster.finders.callers import Caller
from pyredis_cluster.finders.command_sets import SCRIPT_CALLS
from pyredis_cluster.finders.faults import When
from pyredis_cluster.finders.inject.load_timeout import LoadAwareTimeout, Stopwatch
from pyredis_cluster.finders.record.runs import Effect, SentRequest

_STALL_S: Final = 0.5
"""A call that sends nothing for this long loses its turn. It may be waiting for another call's lock."""
_POLLING_REPEATS: Final = 2
"""A call counts as polling once a line has sent the same request this many times since the last write."""


class CallAborted(BaseException):
    """Raised in a concurrent call to abort it, for example because it would wait forever.

    It is a BaseException, so that a retry loop with `except Exception` does not catch it.
    """


@dataclass(slots=True)
class Turn:
    """One round trip to Redis by one of several concurrent calls.

    `call_number` names that call, and `ready` lists all calls that were ready to send at that time.
    """

    call_number: int
    ready: list[int]
    caller: Caller | None
    """The call site that sends the request; None if the call has not reached its Redis client yet."""
    requests: list[SentRequest] = field(default_factory=list)


class Schedule:
    """Lets `count` concurrent calls send to Redis one at a time, in a chosen order.

    The calls are numbered from 0. A *turn* is one round trip to Redis. `plan` lists the numbers of the calls
    that get the first turns. After that, each call runs until it ends or has to wait. With `is_serial`, each
    call must end before the next begins.

    If no call makes progress for `timeout_s`, the calls are aborted. `now_s` returns the current time. Hold
    the lock `changed` while using any method.
    """

    def __init__(
        self,
        count: int,
        plan: Sequence[int],
        now_s: Callable[[], float],
        timeout_s: float,
        *,
        is_serial: bool,
    ) -> None:
        self._plan = plan
        self._now_s = now_s
        self._is_serial = is_serial
        self.timeout_s = timeout_s
        self.stall_s = _STALL_S
        self.is_lock_awaited: Callable[[], bool] = lambda: False
        """Returns whether a call is known to wait for another's lock. It then loses its turn at once."""
        self.load_timeout = LoadAwareTimeout()
        self.changed = threading.Condition()
        self.wake_tasks: list[Callable[[], None]] = []
        """Functions to call once, when `changed` is next notified. Tasks cannot wait on that condition."""
        self.turns: list[Turn] = []
        self.is_abandoned = False
        """Whether the run has been given up, so that each call is aborted at its next request."""
        self.has_stragglers = False
        """Whether a call's background task has sent a request after the call ended, and so without a turn."""
        self.has_stalled = False
        """Whether a call has lost its turn because it sent nothing."""
        self.stop_at = -1
        """The number of turns after which the calls are aborted, to get their tracebacks; -1 for never."""
        self.ended: set[int] = set()
        self._waiting: dict[int, Caller | None] = dict.fromkeys(range(count))
        """The call site of each call that waits for a turn; None if it has not started."""
        self._since_turn = Stopwatch(now_s)
        """The time since the latest turn began."""
        self._since_progress = Stopwatch(now_s)
        """The time since a call last ended, or took a turn without polling."""

    def take_turn(self, call_number: int, caller: Caller | None) -> bool:
        """Return whether this call may send a request now. If so, record that it has taken its turn.

        Otherwise, remember that it is waiting at the call site `caller`. Raises CallAborted if the run has
        been given up, or if the calls have made no progress for too long.
        """
        last_turn = self.turns[-1] if self.turns else None
        if call_number in self.ended:
            self.has_stragglers = True
            return True
        if self.is_abandoned or self.is_overdue:
            self.is_abandoned = True
            raise CallAborted
        if last_turn is not None and last_turn.call_number == call_number and not last_turn.requests:
            last_turn.caller = caller  # The start of a call or a handshake does not use up a turn.
            return True
        if call_number not in self._waiting:
            self._waiting[call_number] = caller
            self._notify()
        ready = [other for other in sorted(self._waiting) if not self._is_polling(other)]
        if self._choose_next(ready) != call_number:
            return False
        if len(self.turns) == self.stop_at:
            self.is_abandoned = True
            return False
        del self._waiting[call_number]
        self.turns.append(Turn(call_number, ready, caller))
        self._since_turn = Stopwatch(self._now_s)
        if call_number in ready:  # Polling is no progress.
            self._since_progress = Stopwatch(self._now_s)
        return True

    def end(self, call_number: int) -> None:
        """Note that a call has returned or raised."""
        self.ended.add(call_number)
        self._waiting.pop(call_number, None)
        self._since_progress = Stopwatch(self._now_s)
        self._notify()

    def _notify(self) -> None:
        self.changed.notify_all()
        while self.wake_tasks:
            self.wake_tasks.pop()()

    @property
    def is_overdue(self) -> bool:
        """Whether no call has made progress for `timeout_s`. Waiting and polling are not progress."""
        return self.load_timeout.is_exceeded(self._since_progress.read_s(), self.timeout_s)

    def _choose_next(self, ready: list[int]) -> int | None:
        """Return the number of the call that may send next, or None while the previous call is still busy.

        `ready` lists the calls that want to send and are not just polling. Among them, prefer the call that
        the plan names, then the call that had the last turn, and then the lowest number.
        """
        last_turn = self.turns[-1] if self.turns else None
        if last_turn is not None and last_turn.call_number not in self.ended:
            if self._is_serial:
                return last_turn.call_number
            if self._is_working(last_turn):
                if not self.load_timeout.is_exceeded(self._since_turn.read_s(), self.stall_s):
                    return None
                self.has_stalled = True
        turn_number = len(self.turns)
        if turn_number < len(self._plan) and self._plan[turn_number] in ready:
            return self._plan[turn_number]
        if last_turn is not None and last_turn.call_number in ready:
            return last_turn.call_number
        if ready:
            return ready[0]
        return next(iter(self._waiting))  # All calls poll, so the one that has waited longest goes on.

    def _is_working(self, turn: Turn) -> bool:
        """Return whether the call that had this turn is still busy.

        It is not busy if it waits for its next turn or for a lock, or is blocked in a command such as BLPOP.
        """
        is_blocked = any(sent.keys and sent.ending is When.WAITING for sent in turn.requests)
        return turn.call_number not in self._waiting and not is_blocked and not self.is_lock_awaited()

    def _is_polling(self, call_number: int) -> bool:
        """Return whether a call keeps sending the same request while no data changes.

        An example is a loop that tries to acquire a lock which the other call holds.
        """
        caller = self._waiting[call_number]
        if caller is None:
            return False
        repeats: Counter[object] = Counter()
        for turn in reversed(self.turns):
            # A blocked pop changes nothing until another request writes.
            if any(sent.has_written and sent.ending is not When.WAITING for sent in turn.requests):
                break
            is_same_site = turn.caller is not None and turn.caller.path == caller.path
            if turn.call_number == call_number and is_same_site:
                key = tuple(map(_polling_key, turn.requests))
                repeats[key] += 1
                if repeats[key] == _POLLING_REPEATS:
                    return True
        return False


def _polling_key(sent: SentRequest) -> object:
    """Return a key that is equal for the repeated requests of a polling call."""
    if sent.effect is Effect.READ and sent.command not in SCRIPT_CALLS:
        return sent.digest
    # Each attempt to take a lock may have a new token, so the other arguments do not count.
    return (sent.command, *sent.keys)
