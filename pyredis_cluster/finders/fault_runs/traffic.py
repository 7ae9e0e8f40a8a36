"""Lets the requests of clients wait while a fault takes its course, so that each run is the same."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Request, Session

_OF_SERVERS: Final = frozenset({b"ping", b"auth", b"client", b"replconf", b"psync", b"sync"})
"""The requests with which replicas and sentinels connect. They never wait."""


class Traffic:
    """Stops and resumes the requests to all servers. Use it only in their event loop."""

    def __init__(self, stopped: Callable[[asyncio.Event], object]) -> None:
        """`stopped` is called at each `stop`, with an event that `resume` sets."""
        self._stopped = stopped
        self._resumed: asyncio.Event | None = None
        self._held: list[Session] = []
        self.suspended: Session | None = None
        """A client whose requests wait even while the others run."""

    def stop(self) -> None:
        """Let requests wait until `resume`."""
        self._resumed = self._resumed or asyncio.Event()
        self._stopped(self._resumed)

    def holds(self, session: Session, argv: Request) -> bool:
        """Let a request wait if it must. Returns whether it does."""
        if (self._resumed is None and session is not self.suspended) or argv[0].lower() in _OF_SERVERS:
            return False
        session.hold(argv)
        self._held.append(session)
        return True

    def release(self, session: Session) -> None:
        """Offer the waiting requests of one client to the interceptor again."""
        self._held.remove(session)
        if not session.is_closing:
            session.release()
            session.server.update_time()
            session.server.flush_outboxes()

    def resume(self) -> None:
        """End the effect of `stop`, and run the waiting requests."""
        resumed, self._resumed = self._resumed, None
        if resumed is not None:
            resumed.set()
        for session in self._held.copy():
            self.release(session)
