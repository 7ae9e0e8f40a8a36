"""Records in each server's folder what its data files do not tell: its role, and where its data came from."""

from __future__ import annotations

import contextlib
import json
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

from pyredis_cluster.deployment.saved_data.files import find_files, measure_aof_bytes
from pyredis_cluster.deployment.saved_data.history import (
    HISTORY_FILE,
    History,
    read_history,
)

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server


class HistoryRecorder:
    """Keeps the record of a running server up to date."""

    def __init__(self, server: Server) -> None:
        self._server = server
        path = Path(server.config.locate(server.config.in_directory(HISTORY_FILE)))
        self._history = read_history(path) or History()

    def begin(self) -> None:
        """Write the record now, and after each change. The server must have loaded its data."""
        server = self._server
        server.state.replication.on_new_id.append(self._record)
        server.append_only.on_synced.append(self._record_aof_change)
        server.config.on_change("appendonly", self._record_aof_change)
        server.stopping.on_stop.append(self._record_stop)
        self._record()

    def _record_aof_change(self) -> None:
        if self._history.is_saved != self._server.append_only.has_all_data:
            self._record()

    def _record_stop(self) -> None:
        aof_bytes = 0
        with contextlib.suppress(OSError):
            aof_bytes = measure_aof_bytes(find_files(self._server.config))
        is_unchanged = not self._server.persistence.changes_since_save
        self._record(has_final_snapshot=is_unchanged, final_aof_bytes=aof_bytes)

    def _record(self, *, has_final_snapshot: bool = False, final_aof_bytes: int = 0) -> None:
        server = self._server
        state = server.state.replication
        is_replica = server.cluster.is_replica if server.cluster else server.replication_roles.primary
        self._history = History(
            state.replid,
            state.offset,
            self._history.find_ancestors_of(state),
            is_primary=not is_replica,
            is_saved=has_final_snapshot or server.append_only.has_all_data,
            final_aof_bytes=final_aof_bytes,
        )
        content = json.dumps(asdict(self._history)) + "\n"
        try:
            server.underlying_disk.replace_content(server.config.in_directory(HISTORY_FILE), content.encode())
        except OSError as error:
            server.log.warning(f"Cannot write {HISTORY_FILE}: {error.strerror}")
