"""Compares how far the data files of the nodes of `up` have come, without loading them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from pyredis_cluster.deployment.saved_data.files import measure_aof_bytes
from pyredis_cluster.deployment.saved_data.history import (
    HISTORY_FILE,
    History,
    describe_snapshot,
    read_history,
)
from pyredis_cluster.deployment.saved_data.server import SavedServer


@dataclass(frozen=True, slots=True, eq=False)
class SavedData:
    """The snapshot or AOF that a server would load, which ends at `offset` of the stream `replid`.

    `files` is empty if the server has saved nothing, and `replid` if it is unknown.
    """

    server: SavedServer
    files: list[Path]
    modified_ns: int
    is_aof: bool
    is_empty: bool
    replid: str
    offset: int
    history: History

    def measure_progress(self, other: SavedData) -> int:
        """Return the offset up to which `other` has the writes that this server had last; 0 for none."""
        if not self.files and not self.history.replid:  # Nothing is known that `other` could contradict.
            return other.offset
        return self.history.count_shared_bytes(other.replid, other.offset) or 0

    def includes(self, other: SavedData) -> bool:
        """Whether these files of a primary are known to have all writes that `other` has."""
        if not self.files or (self.is_aof and not self.history.is_saved):
            return False
        if other.is_aof:
            # The offset of an AOF is not exact. But a replica gets no write before its primary has it.
            if not self.history.is_saved:
                return False
            if not other.history.is_primary:
                return True
        if self.replid and self.replid == other.replid:
            return other.offset <= self.offset
        shared_bytes = self.history.count_shared_bytes(other.replid, other.offset)
        return shared_bytes == other.offset <= self.measure_progress(self)

    def has_taken_over(self, primary: SavedData) -> bool:
        """Whether this server was promoted, and has all writes of its former `primary` and more."""
        if not self.history.is_primary:
            return False
        last_offset = max(primary.offset, primary.history.offset)
        if self.history.count_shared_bytes(primary.history.replid, last_offset) != last_offset:
            return False
        if self.is_aof:
            return self.modified_ns > primary.modified_ns
        return self.offset > primary.offset


def read_saved_data(server: SavedServer) -> SavedData:
    """Describe the newest data files of a server. Raises OSError."""
    history_path = server.folder / HISTORY_FILE
    if not server.is_aof_newest():
        replid, offset, is_empty, history = describe_snapshot(server.dump, history_path)
        files = [server.dump] if server.dump else []
        return SavedData(server, files, _read_last_write_ns(files), False, is_empty, replid, offset, history)

    is_primary = not server.primary_address and server.nodes_conf is None
    history = read_history(history_path) or History(is_primary=is_primary, is_saved=True)
    if history.final_aof_bytes and history.final_aof_bytes != measure_aof_bytes(server):
        history = replace(history, is_saved=False)  # The user has restored a backup, or cut the AOF.
    files = server.list_aof_files()
    modified_ns = _read_last_write_ns(files)
    return SavedData(server, files, modified_ns, True, False, history.replid, history.offset, history)


def _read_last_write_ns(files: Sequence[Path]) -> int:
    return max((file.stat().st_mtime_ns for file in files), default=0)


def find_newer_snapshot(primary: SavedServer, replicas: Sequence[SavedServer]) -> SavedData | None:
    """Return the snapshot with the most writes that the primary has not saved, if any. Raises OSError."""
    own = read_saved_data(primary)
    # If the primary has saved everything, older files in its folder are a backup that the user has restored.
    if own.history.is_saved or own.is_aof:
        return None
    snapshots = [data for data in map(read_saved_data, replicas) if not data.is_aof]
    newest = max([own, *snapshots], key=own.measure_progress)
    return None if newest is own else newest
