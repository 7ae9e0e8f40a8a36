"""Holds the requests of all clients while a fault is injected, so that runs are repeatable."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Final

from pyredis_cluster.server import real_time
from pyredis_cluster.server.faults.network import faulty_connection_of

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Request, Session

_MOMENT_S: Final = 0.02
_OF_SERVERS: Final = frozenset({b"ping", b"auth", b"client", b"replconf", b"psync", b"sync"})
"""The commands with which replicas and sentinels connect. They are never held."""
_TO_SENTINELS: Final = _OF_SERVERS | {b"hello", b"subscribe", b"psubscribe"}
"""A real failover takes seconds, in which a client has subscribed to the news of it."""


class Traffic:
    """Stops and resumes the requests to all servers. Use it only in their event loop."""

    def __init__(self, stopped: Callable[[asyncio.Event], object]) -> None:
        """Create a running `Traffic`. Each `stop` calls `stopped` with an event that `resume` sets."""
        self._stopped = stopped
        self._resumed: asyncio.Event | None = None
        self._held: list[Session] = []
        self._stopped_at_s: float | None = None
        self._earlier_stops_s = 0.0
        self.suspended: Session | None = None
        """A client whose requests are held even after `resume`."""

    def stopped_s(self) -> float:
        """Return the total seconds for which traffic was stopped. Any thread may call this."""
        stopped_at_s = self._stopped_at_s
        if stopped_at_s is None:
            return self._earlier_stops_s
        return self._earlier_stops_s + real_time.monotonic() - stopped_at_s

    def stop(self) -> None:
        """Hold all further requests until `resume`."""
        if self._resumed is None:
            self._resumed = asyncio.Event()
            self._stopped_at_s = real_time.monotonic()
        self._stopped(self._resumed)

    @contextlib.contextmanager
    def mark_unavailable(self) -> Iterator[None]:
        """Tell `stopped` that the servers are down during the block, without holding requests."""
        back = asyncio.Event()
        self._stopped(back)
        try:
            yield
        finally:
            back.set()

    def hold_if_stopped(self, session: Session, argv: Request) -> bool:
        """Hold the request if traffic is stopped or its client is suspended. Returns whether it is held."""
        is_stopped = self._resumed is not None
        if not is_stopped and session is not self.suspended:
            return False
        never_held = _TO_SENTINELS if session.server.config.is_sentinel else _OF_SERVERS
        if argv[0].lower() in never_held:
            return False
        self.hold(session, argv)
        return True

    def hold(self, session: Session, argv: Request) -> None:
        """Hold the request, whatever its command, until `release` or `resume`."""
        session.hold(argv)
        self._held.append(session)

    def postpone(self, session: Session, argv: Request) -> None:
        """Hold the request for a moment."""

        def release() -> None:
            if session in self._held:
                self.release(session)

        self.hold(session, argv)
        real_time.call_later(asyncio.get_running_loop(), _MOMENT_S, release)

    def release(self, session: Session) -> None:
        """Dispatch the held requests of one client again. They pass the interceptor, which may hold them."""
        self._held.remove(session)
        connection = faulty_connection_of(session.connection)  # It is closing if its server has just ended.
        if not session.is_closing and connection is not None and not connection.is_closing():
            session.release()
            session.server.update_time()
            session.server.flush_outboxes()

    def resume(self) -> None:
        """Stop holding requests, and dispatch the held ones, except those of `suspended`."""
        resumed = self._resumed
        self._resumed = None
        if resumed is not None:
            self._earlier_stops_s = self.stopped_s()
            self._stopped_at_s = None
            resumed.set()
        for session in self._held.copy():
            if session is not self.suspended:
                self.release(session)
