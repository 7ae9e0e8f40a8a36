"""Freezes a replica whose diskless load gets no more data, because Redis then waits in a blocking read."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Final

from pyredis_cluster.version import has

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.host import Timer
    from pyredis_cluster.server.net.outgoing import OutgoingConnection
    from pyredis_cluster.server.server import Server

_GRACE_MS: Final = 500
"""Shorter gaps in a transfer cause no freeze, which takes O(clients)."""
_FIRST_WRITE_BYTES: Final = 16 << 10
"""A real primary buffers this much of a snapshot before it sends any, so its replica never blocks earlier."""
_WORK: Final = "diskless load"


class BlockingRead:
    """Watches the transfer of a full sync. A freeze ends with the next input, or after `repl-timeout`."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._received_bytes = 0
        self._grace: Timer | None = None
        self._timeout: asyncio.TimerHandle | None = None

    def received(self, connection: OutgoingConnection, size: int) -> None:
        """Record that data of a diskless load has arrived, and wait for more."""
        if has(self._server.state.version, "8.0.0"):
            return  # A child of the primary sends the snapshot, and goes on while the primary is stalled.
        self._received_bytes += size
        if self._received_bytes >= _FIRST_WRITE_BYTES:
            self._watch(connection)

    def end(self) -> None:
        """Stop watching, as the transfer is complete or was aborted."""
        self._received_bytes = 0
        if self._grace is not None:
            self._grace.cancel()
        self._unblock()

    def _watch(self, connection: OutgoingConnection) -> None:
        if self._grace is not None:
            self._grace.cancel()
        self._grace = self._server.call_later(_GRACE_MS, self._block, connection)

    def _block(self, connection: OutgoingConnection) -> None:
        server = self._server
        if not server.loading.lacks_data:
            self._watch(connection)
            return
        # The server's own timers do not run during a freeze.
        self._timeout = server.loop.call_later(server.config.integer("repl-timeout"), self._unblock)
        server.freezer.stall(True, _WORK)
        connection.on_waiting_input = self._unblock
        connection.update_reading()

    def _unblock(self) -> None:
        if self._timeout is not None:
            self._timeout.cancel()
            self._timeout = None
            self._server.freezer.stall(False, _WORK)
