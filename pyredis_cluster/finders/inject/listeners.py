"""Tracks the listeners that a fault has disconnected, and gives them time to reconnect.

A *listener* is a client that is subscribed to a channel, or blocked in a command such as BLPOP.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.server import real_time

if TYPE_CHECKING:
    from pyredis_cluster.finders.inject.waiters import Waiter
    from pyredis_cluster.finders.record.arrival import IncomingRequest
    from pyredis_cluster.finders.record.runs import Listener

_RECONNECT_S: Final = 4.0
"""The time that listeners get in a follow-up run. It is below the usual timeouts of clients."""


class Listeners:
    """The clients of one run that were subscribed or blocked when the fault came."""

    def __init__(self, *, is_search: bool, is_follow_up: bool) -> None:
        self._is_search = is_search
        self._is_follow_up = is_follow_up
        self._waiters: list[Waiter] = []
        self._deadline_s: float | None = None
        self._settled_states: tuple[Listener, ...] = ()

    def add(self, waiters: Iterable[Waiter]) -> None:
        """Track these clients, whose connections are about to break."""
        self._waiters.extend(waiters)

    @property
    def is_any_absent(self) -> bool:
        """Whether a disconnected client has not yet subscribed or blocked again as before."""
        return any(waiter.missing for waiter in self._waiters)

    def before_request(self, arrival: IncomingRequest) -> None:
        """Before a request runs, note the listeners that have disconnected again."""
        for waiter in self._waiters:
            waiter.check_still_subscribed(arrival)

    def after_request(self, arrival: IncomingRequest) -> None:
        """After a request has run, note the listeners that it has reconnected."""
        for waiter in self._waiters:
            waiter.note_request(arrival)

    def must_postpone(self, arrival: IncomingRequest) -> bool:
        """Return whether to delay a request, so that a reconnecting listener does not miss its message.

        In a follow-up run, it waits a few seconds for listeners that are still disconnected. In a search, a
        PUBLISH also waits briefly after a listener has subscribed again.
        """
        if not self._waiters:
            return False
        would_be_missed = any(waiter.missing and waiter.would_miss(arrival) for waiter in self._waiters)
        if would_be_missed and self._should_keep_waiting():
            return True
        # The verdict of a search must not depend on which of two threads is faster.
        return self._is_search and any(waiter.has_just_resubscribed(arrival) for waiter in self._waiters)

    def _should_keep_waiting(self) -> bool:
        """Return whether to go on waiting for absent listeners. The first call starts the time limit."""
        if not self._is_follow_up:
            return False
        if self._deadline_s is None:
            self._deadline_s = real_time.monotonic() + _RECONNECT_S
        return real_time.monotonic() < self._deadline_s

    async def settle(self) -> None:
        """Wait until all listeners have reconnected or their time is up, and save their states."""
        await until(lambda: not self.is_any_absent or not self._should_keep_waiting(), math.inf, "")
        # A second call of the test may start new listeners, which must not count as the old ones.
        self._settled_states = self._present_states()

    def record(self) -> tuple[Listener, ...]:
        """Return the listeners' states as `settle` saved them, or else their current states."""
        if self._settled_states:
            return self._settled_states
        return self._present_states()

    def _present_states(self) -> tuple[Listener, ...]:
        return tuple(waiter.record() for waiter in self._waiters)
