"""When a server's periodic work next has an effect. These deadlines have no timers of their own.

Each function returns milliseconds from now: infinity for never, and a negative number for overdue work.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server


def find_expiry_delay_ms(server: Server) -> float:
    """Return when the expiry cycle may next delete a key or a field of a hash."""
    keyspace = server.state.keyspace
    if not keyspace.expires_actively:
        return math.inf
    return min((db.next_deadline_ms() for db in keyspace.databases), default=math.inf) - keyspace.now_ms


def find_other_delays_ms(server: Server) -> Iterator[float]:
    """Yield when the server reaches a save point, and when it closes an idle client."""
    now_ms = server.state.now_ms
    yield server.persistence.next_save_point_ms() - now_ms
    yield server.idle_timeout.next_closing_ms() - now_ms


def notices_expiry(server: Server) -> bool:
    """Return whether anything on this server could tell when, or in which order, keys have expired."""
    state = server.state
    has_listeners = bool(state.notify_flags and state.pubsub.subscribers)
    has_watchers = state.tracking is not None or bool(state.monitors.sessions or state.blocking.waiting)
    # A replica counts the deletions as changes.
    saves_for_it = server.replication_roles.primary is not None and bool(server.config.save_points)
    return has_listeners or has_watchers or saves_for_it
