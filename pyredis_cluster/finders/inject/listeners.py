"""Tracks the listeners that a fault has disconnected, and gives them time to reconnect.

A *listener* is a client that is subscribed to a channel, or blocked in a command such as BLPOP.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.interpreter import real_time

if TYPE_CHECKING:
    from pyredis_cluster.finders.inject.waiters import Waiter
    from pyredis_cluster.finders.record.incoming import IncomingRequest
    from pyredis_cluster.finders.record.runs import Listener

_RECONNECT_S: Final = 4.0
"""How long a follow-up run waits for listeners to reconnect. It is below the usual timeouts of clients."""


class Listeners:
    """Tracks whether the subscribed or blocked clients that a fault has disconnected come back.

    `is_search` is true in the bug search. `is_follow_up` is true in a run that repeats a fault to rule out
    that the clients were only slow to reconnect. Only such a run waits for them.
    """

    def __init__(self, *, is_search: bool, is_follow_up: bool) -> None:
        self._is_search = is_search
        self._is_follow_up = is_follow_up
        self._waiters: list[Waiter] = []
        self._deadline_s: float | None = None
        self._saved_states: tuple[Listener, ...] = ()

    def add(self, waiters: Iterable[Waiter]) -> None:
        """Track these clients, whose connections are about to break."""
        self._waiters.extend(waiters)

    @property
    def is_any_absent(self) -> bool:
        """Whether a disconnected client has not yet subscribed or blocked again as before."""
        return any(waiter.missing for waiter in self._waiters)

    def before_request(self, incoming: IncomingRequest) -> None:
        """Before a PUBLISH runs, note the subscribers that had reconnected, but have disconnected again."""
        for waiter in self._waiters:
            waiter.check_still_subscribed(incoming)

    def after_request(self, incoming: IncomingRequest) -> None:
        """After a request such as SUBSCRIBE or BLPOP has run, note the clients that are now back."""
        for waiter in self._waiters:
            waiter.note_request(incoming)

    def must_postpone(self, incoming: IncomingRequest) -> bool:
        """Return whether to delay a request, so that a reconnecting client does not miss its message.

        With `is_follow_up`, the request waits a few seconds for clients that are still disconnected. With
        `is_search`, a PUBLISH also waits briefly after a client has subscribed again.
        """
        if not self._waiters:
            return False
        would_be_missed = any(waiter.missing and waiter.would_miss(incoming) for waiter in self._waiters)
        if would_be_missed and self._should_keep_waiting():
            return True
        # The verdict of a search must not depend on which of two threads is faster.
        return self._is_search and any(waiter.has_just_resubscribed(incoming) for waiter in self._waiters)

    def _should_keep_waiting(self) -> bool:
        """Return whether absent clients still have time to reconnect. The first call starts the timer."""
        if not self._is_follow_up:
            return False
        if self._deadline_s is None:
            self._deadline_s = real_time.monotonic() + _RECONNECT_S
        return real_time.monotonic() < self._deadline_s

    async def wait_for_reconnects(self) -> None:
        """Wait until all clients have reconnected or their time is up, and save their states for `record`."""
        await until(lambda: not self.is_any_absent or not self._should_keep_waiting(), math.inf, "")
        # A second call of the test may start new listeners, which must not count as the old ones.
        self._saved_states = self._current_states()

    def record(self) -> tuple[Listener, ...]:
        """Return for each tracked client whether it has come back.

        If `wait_for_reconnects` has saved the clients' states, return those instead of the current ones.
        """
        if self._saved_states:
            return self._saved_states
        return self._current_states()

    def _current_states(self) -> tuple[Listener, ...]:
        return tuple(waiter.record() for waiter in self._waiters)
