"""Tracks subscribed and blocked clients after a fault disconnects them, to see whether they reconnect."""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from pyredis_cluster.execution.declarations.command import BLOCKING
from pyredis_cluster.finders.command_sets import PUBLISHES
from pyredis_cluster.finders.record.runs import Listener
from pyredis_cluster.server import real_time

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.finders.record.arrival import IncomingRequest

_SETTLING_S: Final = 0.4
"""redis-py subscribes again before it raises the error, and the application may then close the connection.
A subscription that has lasted so long is meant to stay."""


@dataclass(slots=True)
class Waiter:
    """Tracks whether a subscribed or blocked client comes back after a fault has disconnected it.

    `request` is the SUBSCRIBE, BLPOP or similar in which it waited. `missing` has the channels or keys that
    it is not yet waiting for again.
    """

    request: list[bytes]
    missing: set[bytes]
    _subscribers: dict[bytes, Session] = field(default_factory=dict)
    """The client that has last subscribed to each channel again."""
    _settled_s: float = -math.inf
    """The monotonic time from which the newest of those subscriptions counts."""
    _has_missed_last_message: bool = False

    def record(self) -> Listener:
        """Return the client's present state."""
        # Every subscriber leaves at the end of its test, so leaving alone says nothing.
        has_left_again = self._has_missed_last_message and bool(self._left_channels())
        return Listener(tuple(self.request), is_absent=bool(self.missing) or has_left_again)

    def _left_channels(self) -> list[bytes]:
        """Return the channels that the client rejoined on a connection that has since closed."""
        return [name for name, session in list(self._subscribers.items()) if session.is_closing]

    def check_still_subscribed(self, arrival: IncomingRequest) -> None:
        """Before a PUBLISH, mark channels as `missing` if the client resubscribed and then left again."""
        if arrival.entry.command.name in PUBLISHES:
            self.missing.update(self._left_channels())
            self._has_missed_last_message = bool(self.missing)

    def has_just_resubscribed(self, arrival: IncomingRequest) -> bool:
        """Return whether this is a PUBLISH that comes just after the client has subscribed again.

        The client may be about to close that new connection; see `_SETTLING_S`.
        """
        if self.missing or arrival.entry.command.name not in PUBLISHES:
            return False
        return real_time.monotonic() < self._settled_s

    def would_miss(self, arrival: IncomingRequest) -> bool:
        """Return whether the disconnected client would miss a message or element of this request."""
        command = arrival.entry.command
        if command.name in PUBLISHES:
            return True
        if command.flags & BLOCKING:  # This may be the client itself, coming back.
            return False
        return arrival.may_write and not self.missing.isdisjoint(arrival.keys)

    def note_request(self, arrival: IncomingRequest) -> None:
        """Mark the keys or channels that this request waits for as no longer `missing`."""
        replies = arrival.session.out
        if replies and replies[-1].startswith(b"-"):  # A refused request waits for nothing.
            return
        for channel in arrival.channels:
            if channel in self.missing or channel in self._subscribers:
                self._subscribers[channel] = arrival.session
                self._settled_s = real_time.monotonic() + _SETTLING_S
        if arrival.entry.command.flags & BLOCKING:
            self.missing.difference_update(arrival.keys)
        else:
            self.missing.difference_update(arrival.channels)


def find_waiters(sessions: Iterable[Session]) -> list[Waiter]:
    """Return a waiter for each blocked client, and for each kind of subscription of a client."""
    waiters = []
    for session in sessions:
        if session.blocked is not None and session.blocked.places:
            keys = {key for _, key in session.blocked.places}
            waiters.append(Waiter(session.blocked.argv, keys))
        for command, names in (
            (b"SUBSCRIBE", session.channels),
            (b"PSUBSCRIBE", session.patterns),
            (b"SSUBSCRIBE", session.shard_channels),
        ):
            if names:
                waiters.append(Waiter([command, *names], set(names)))
    return waiters
