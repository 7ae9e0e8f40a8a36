"""Decides whether a server that cannot write to its disk applies the writes of another server."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from pyredis_cluster.execution.declarations.command import WRITE
from pyredis_cluster.protocol.command_stream import Request

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

_LOG_INTERVAL_MS: Final = 10_000


class DiskErrorPolicy:
    """Applies `replica-ignore-disk-write-errors` to the stream of a primary or of a slot migration."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self._logged_ms = 0

    def allows(self, requests: list[Request]) -> bool:
        """Whether requests may run after a disk error. If not, the server panics."""
        state = self._server.state
        if state.write_stops.ignores_disk_errors:
            return True
        entries = map(state.table.find_declared, requests)
        if not any(entry is not None and WRITE in entry.command.flags for entry in entries):
            return True
        if not state.config.flag("replica-ignore-disk-write-errors"):
            self._server.panic("Replica was unable to write command to disk.")
            return False
        if state.now_ms - self._logged_ms > _LOG_INTERVAL_MS:
            self._logged_ms = state.now_ms
            self._server.log.warning(
                "Replica is applying a command even though it is unable to write to disk."
            )
        return True
