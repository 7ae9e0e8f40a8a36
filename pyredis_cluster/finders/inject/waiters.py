"""The clients that only wait when a fault ends their connections, and whether they come back."""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from pyredis_cluster.execution.declarations.command import BLOCKING
from pyredis_cluster.finders.record.runs import Listener
from pyredis_cluster.server import real_time

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.finders.record.arrival import Arrival

_SETTLING_S: Final = 0.4
"""redis-py subscribes again before it raises the error, and the application may then close the connection.
A subscription that has lasted so long is meant to stay."""


@dataclass(slots=True)
class Waiter:
    """A client that waited in `request`. `missing` has its keys or channels until it waits for them again."""

    request: list[bytes]
    missing: set[bytes]
    _subscribers: dict[bytes, Session] = field(default_factory=dict)
    """The client that has last subscribed to each channel again."""
    _settled_s: float = -math.inf
    """The monotonic time from which the newest of those subscriptions counts."""
    _has_missed_last_message: bool = False

    def record(self) -> Listener:
        """The client's present state."""
        # Every subscriber leaves at the end of its test, so leaving alone says nothing.
        has_left_again = self._has_missed_last_message and bool(self._left_channels())
        return Listener(tuple(self.request), is_absent=bool(self.missing) or has_left_again)

    def _left_channels(self) -> list[bytes]:
        return [name for name, session in list(self._subscribers.items()) if session.is_closing]

    def check_before(self, arrival: Arrival) -> None:
        """Before a message is published, notice that the client has subscribed again only for a moment."""
        if arrival.entry.command.name.endswith("publish"):
            self.missing.update(self._left_channels())
            self._has_missed_last_message = bool(self.missing)

    def is_undecided_at(self, arrival: Arrival) -> bool:
        """Whether a message comes so soon after the client's return that it may be about to leave again."""
        if self.missing or not arrival.entry.command.name.endswith("publish"):
            return False
        return real_time.monotonic() < self._settled_s

    def is_fed_by(self, arrival: Arrival) -> bool:
        """Whether a request may bring something that the client would miss while it is away."""
        command = arrival.entry.command
        is_push = (
            arrival.may_write and not command.flags & BLOCKING and not self.missing.isdisjoint(arrival.keys)
        )
        return is_push or command.name.endswith("publish")

    def hear(self, arrival: Arrival) -> None:
        """Note a request that has just run after the fault."""
        out = arrival.session.out
        if not (out and out[-1].startswith(b"-")):  # A refused request waits for nothing.
            renewed = {*self.missing, *self._subscribers}.intersection(arrival.channels)
            self._subscribers.update(dict.fromkeys(renewed, arrival.session))
            if renewed:
                self._settled_s = real_time.monotonic() + _SETTLING_S
            is_blocking = arrival.entry.command.flags & BLOCKING
            self.missing.difference_update(arrival.keys if is_blocking else arrival.channels)


def waiters_among(sessions: Iterable[Session]) -> list[Waiter]:
    """Those of these clients that are blocked on keys, or have subscriptions."""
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
