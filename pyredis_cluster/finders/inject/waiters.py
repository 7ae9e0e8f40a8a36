"""Tracks subscribed and blocked clients after a fault disconnects them, to see whether they reconnect."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from pyredis_cluster.execution.declarations.command import BLOCKING
from pyredis_cluster.finders.command_sets import PUBLISHES
from pyredis_cluster.finders.inject.load_timeout import LoadAwareTimeout
from pyredis_cluster.finders.record.runs import Listener
from pyredis_cluster.interpreter import real_time

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.finders.record.incoming import IncomingRequest

_RESUBSCRIBE_GRACE_S: Final = 0.4
"""How long a renewed subscription must last before we trust that it will stay, on an idle machine.

redis-py subscribes again before it raises the connection error, and the application may then close the
connection.
"""


@dataclass(slots=True)
class Waiter:
    """Tracks whether a subscribed or blocked client comes back after a fault has disconnected it.

    `request` is the SUBSCRIBE, BLPOP or similar in which it waited. `missing` has the channels or keys that
    it is not yet waiting for again.
    """

    request: list[bytes]
    missing: set[bytes]
    _subscribers: dict[bytes, Session] = field(default_factory=dict)
    """For each channel that was subscribed to again, the connection that did so last."""
    _resubscribed_at_s: float | None = None
    """The monotonic time of the newest of those subscriptions."""
    _grace: LoadAwareTimeout = field(default_factory=LoadAwareTimeout)
    _has_missed_last_message: bool = False

    def record(self) -> Listener:
        """Return a record of the client's request, and of whether the client has failed to come back."""
        # Every subscriber disconnects when its test ends. So that counts only if it has missed a message.
        has_left_again = self._has_missed_last_message and bool(self._left_channels())
        return Listener(tuple(self.request), is_absent=bool(self.missing) or has_left_again)

    def _left_channels(self) -> list[bytes]:
        """Return the channels that the client rejoined on a connection that has since closed."""
        return [name for name, session in list(self._subscribers.items()) if session.is_closing]

    def check_still_subscribed(self, incoming: IncomingRequest) -> None:
        """Before a PUBLISH, mark channels as `missing` if the client resubscribed and then left again."""
        if incoming.entry.command.name in PUBLISHES:
            self.missing.update(self._left_channels())
            self._has_missed_last_message = bool(self.missing)

    def has_just_resubscribed(self, incoming: IncomingRequest) -> bool:
        """Return whether this is a PUBLISH that comes just after the client has subscribed again.

        The client may be about to close that new connection; see `_RESUBSCRIBE_GRACE_S`.
        """
        if self.missing or incoming.entry.command.name not in PUBLISHES:
            return False
        if self._resubscribed_at_s is None:
            return False
        elapsed_s = real_time.monotonic() - self._resubscribed_at_s
        return not self._grace.is_exceeded(elapsed_s, _RESUBSCRIBE_GRACE_S)

    def would_miss(self, incoming: IncomingRequest) -> bool:
        """Return whether this request publishes or writes something that the absent client may miss."""
        command = incoming.entry.command
        if command.name in PUBLISHES:
            return True
        if command.flags & BLOCKING:  # This may be the client itself, coming back.
            return False
        return incoming.may_write and not self.missing.isdisjoint(incoming.keys)

    def note_request(self, incoming: IncomingRequest) -> None:
        """After a request has run, note whether it has subscribed or blocked again for the client.

        The channels or keys for which it waits are removed from `missing`.
        """
        replies = incoming.session.out
        if replies and replies[-1].startswith(b"-"):  # A refused request waits for nothing.
            return
        for channel in incoming.channels:
            if channel in self.missing or channel in self._subscribers:
                self._subscribers[channel] = incoming.session
                self._resubscribed_at_s = real_time.monotonic()
        if incoming.entry.command.flags & BLOCKING:
            self.missing.difference_update(incoming.keys)
        else:
            self.missing.difference_update(incoming.channels)


def find_waiters(sessions: Iterable[Session]) -> list[Waiter]:
    """Return a `Waiter` for each of these clients that is blocked or subscribed.

    A client gets separate waiters for its channels, its patterns and its shard channels.
    """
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
