"""Simulates the replacement of a standalone server, with maintenance notifications for its clients.

In the hosted Redis services, clients talk to a proxy under a fixed name. The data moves first (MIGRATING,
MIGRATED), then the proxy (MOVING), and both proxies serve the same data until the old one ends. Here one
server plays both: the connections that exist when MOVING is sent are those of the old proxy.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from pyredis_cluster.execution.clients.gate_bits import GATE_REPLICA
from pyredis_cluster.execution.maintenance.notifier import Notifier, notifier_of
from pyredis_cluster.protocol.errors import CommandError

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.execution.session import Session

_NOTICE_MS: Final = 500
"""The delay between notifying clients and pausing writes.

Clients need it to relax their timeouts: go-redis cannot do so for a request that it has already sent.
"""
_CHECK_INTERVAL_MS: Final = 20
_IN_PROGRESS = "ERR the node is already being replaced"


@dataclass(frozen=True, slots=True)
class Schedule:
    """The write pause and grace period of a simulated server replacement. Raises ValueError if invalid."""

    pause_ms: int = 0
    """How long writes wait while the data moves."""
    grace_s: int = 5
    """How long clients may keep their connections to the old node."""

    def __post_init__(self) -> None:
        if self.pause_ms < 0:
            raise ValueError("the pause cannot be negative")
        if not isinstance(self.grace_s, int) or self.grace_s < 1:
            raise ValueError("the grace period is a whole number of seconds, at least 1")


def begin_replacement(server: ServerState) -> Notifier:
    """Mark a server as being replaced. Raises CommandError if it already is, or sends no notifications."""
    notifier = notifier_of(server)
    if notifier.is_replacing:
        raise CommandError(_IN_PROGRESS)
    notifier.is_replacing = True
    return notifier


def replace_endpoint(server: ServerState, schedule: Schedule, done: Callable[[int], object]) -> None:
    """Simulate replacing a server: send clients MIGRATING, MIGRATED and MOVING, so that they reconnect.

    Old connections that outlast the grace period are closed, and `done` is called with their number. Raises
    CommandError if a replacement is already running or maintenance notifications are disabled.
    """
    notifier = begin_replacement(server)

    def move_clients() -> None:
        notifier.completed(b"MIGRATED")
        notifier.moving(schedule.grace_s)
        drain(server, schedule.grace_s, finish)

    def finish(closed: int) -> None:
        notifier.is_replacing = False
        done(closed)

    notifier.starting(b"MIGRATING")
    pause_writes(server, schedule.pause_ms, move_clients)


def pause_writes(server: ServerState, pause_ms: int, done: Callable[[], object]) -> None:
    """Give clients time to read the announcement, pause writes for `pause_ms`, and then call `done`."""

    def pause() -> None:
        server.pauses.pause(pause_ms, all_commands=False)
        server.host.call_later(pause_ms, done)

    server.host.call_later(_NOTICE_MS if pause_ms else 0, pause)


def drain(server: ServerState, grace_s: int, done: Callable[[int], object]) -> None:
    """Wait until the present clients have disconnected, and close the rest after `grace_s` seconds.

    `done` gets the number of connections that were closed.
    """
    deadline_ms = server.now_ms + 1000 * grace_s
    clients = [session for session in server.sessions.values() if _is_application(session)]

    def check() -> None:
        remaining = [session for session in clients if not session.is_closing]
        if remaining and server.now_ms < deadline_ms:
            server.host.call_later(_CHECK_INTERVAL_MS, check)
            return
        for session in remaining:
            session.close(after_flush=False)
        done(len(remaining))

    check()


def _is_application(session: Session) -> bool:
    """Whether a client is neither a replication link nor waiting for the result of FAULT."""
    return not (session.waits_in_fault or session.gate & GATE_REPLICA or session.obeys)
