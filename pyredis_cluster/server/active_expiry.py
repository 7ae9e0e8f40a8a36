"""Runs the expiry cycle, and tells a moving clock when that next has work."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

from pyredis_cluster.config.specials import ONLY_AT_SHUTDOWN
from pyredis_cluster.execution.interfaces.replicas import is_replica
from pyredis_cluster.server.cron import Cron, DueWork

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState


class ActiveExpiry:
    """The periodic deletion of the expired keys and hash fields of one server."""

    def __init__(self, state: ServerState, cron: Cron) -> None:
        self._state = state
        cron.every(0, state.run_expiry_cycle, due=self._describe_next_deletion)

    @property
    def delay_ms(self) -> float:
        """The time until a cycle may next delete something: infinite for never, and negative if overdue."""
        keyspace = self._state.keyspace
        if not keyspace.expires_actively:
            return math.inf
        return min((db.next_deadline_ms() for db in keyspace.databases), default=math.inf) - keyspace.now_ms

    def _describe_next_deletion(self) -> DueWork:
        return DueWork("expiry", self.delay_ms, can_wait=not self._is_noticed())

    def _is_noticed(self) -> bool:
        """Whether anything on this server could tell when, or in which order, keys have expired."""
        state = self._state
        has_listeners = bool(state.notify_flags and state.pubsub.subscribers)
        has_watchers = state.tracking is not None or bool(state.monitors.sessions or state.blocking.waiting)
        # A replica counts the deletions as changes.
        saves_for_it = is_replica(state) and state.config.save_points not in ((), (ONLY_AT_SHUTDOWN,))
        return has_listeners or has_watchers or saves_for_it
