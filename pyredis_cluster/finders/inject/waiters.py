"""The clients that only wait when a fault ends their connections, and whether they come back."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from pyredis_cluster.execution.declarations.command import BLOCKING
from pyredis_cluster.finders.record.runs import Listener

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.finders.record.arrival import Arrival


@dataclass(slots=True)
class Waiter:
    """A client that waited in `request`. `missing` has its keys or channels until it waits for them again."""

    request: list[bytes]
    missing: set[bytes]
    _subscribers: dict[bytes, Session] = field(default_factory=dict)
    """The client that has last subscribed to each channel again."""

    def record(self) -> Listener:
        """The client's present state."""
        return Listener(tuple(self.request), is_absent=bool(self.missing))

    def check_before(self, arrival: Arrival) -> None:
        """Before a message is published, notice that the client has subscribed again only for a moment."""
        if arrival.entry.command.name.endswith("publish"):
            self.missing.update(name for name, session in self._subscribers.items() if session.is_closing)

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
