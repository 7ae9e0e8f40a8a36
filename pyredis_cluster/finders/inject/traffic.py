"""Makes the requests of all clients wait while a fault is injected, so that runs are repeatable.

A request is *held* if the server has received it, but does not run it yet.
"""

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
    """Pauses and resumes the processing of requests on all servers. Use it only in their event loop."""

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
        """Make all further requests wait until `resume` is called."""
        if self._resumed is None:
            self._resumed = asyncio.Event()
            self._stopped_at_s = real_time.monotonic()
        self._stopped(self._resumed)

    @contextlib.contextmanager
    def mark_unavailable(self) -> Iterator[None]:
        """Tell the `stopped` callback that the servers are down during the block.

        Requests are not delayed.
        """
        back = asyncio.Event()
        self._stopped(back)
        try:
            yield
        finally:
            back.set()

    def hold_if_stopped(self, session: Session, argv: Request) -> bool:
        """Make a request wait if traffic is stopped or its client is suspended, and return whether it waits.

        The commands with which replicas and sentinels connect always run.
        """
        is_stopped = self._resumed is not None
        if not is_stopped and session is not self.suspended:
            return False
        never_held = _TO_SENTINELS if session.server.config.is_sentinel else _OF_SERVERS
        if argv[0].lower() in never_held:
            return False
        self.hold(session, argv)
        return True

    def hold(self, session: Session, argv: Request) -> None:
        """Make a request wait, whatever its command, until `release` or `resume` is called."""
        session.hold(argv)
        self._held.append(session)

    def postpone(self, session: Session, argv: Request) -> None:
        """Make a request wait for 20 ms, and then pass it to the interceptor again."""

        def release() -> None:
            if session in self._held:
                self.release(session)

        self.hold(session, argv)
        real_time.call_later(asyncio.get_running_loop(), _MOMENT_S, release)

    def release(self, session: Session) -> None:
        """Let the waiting requests of one client go on.

        They pass the interceptor, which may delay them again.
        """
        self._held.remove(session)
        connection = faulty_connection_of(session.connection)  # It is closing if its server has just ended.
        if not session.is_closing and connection is not None and not connection.is_closing():
            session.release()
            session.server.update_time()
            session.server.flush_outboxes()

    def resume(self) -> None:
        """Let all waiting and future requests run, except those of the client in `suspended`."""
        resumed = self._resumed
        self._resumed = None
        if resumed is not None:
            self._earlier_stops_s = self.stopped_s()
            self._stopped_at_s = None
            resumed.set()
        for session in self._held.copy():
            if session is not self.suspended:
                self.release(session)
