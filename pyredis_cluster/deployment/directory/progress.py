"""Compares how far the data files of the nodes of `up` have come, without loading them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from pyredis_cluster.deployment.directory.history import History, read_history
from pyredis_cluster.deployment.directory.layout import HISTORY
from pyredis_cluster.deployment.directory.saved_server import SavedServer, measure_aof_bytes
from pyredis_cluster.persistence.rdb.header_fields import has_only_header, read_header_fields
from pyredis_cluster.server.storage.dump_time import HEAD_BYTES


@dataclass(frozen=True, slots=True, eq=False)
class SavedData:
    """The snapshot or AOF that a server would load, which ends at `offset` of the stream `replid`.

    `files` is empty if the server has saved nothing, and `replid` if it is unknown.
    """

    server: SavedServer
    history: History
    files: Sequence[Path] = ()
    replid: str = ""
    offset: int = 0
    is_aof: bool = False
    is_empty: bool = True

    @property
    def modified_ns(self) -> int:
        """The Unix time of the last write to the files. Raises OSError."""
        return _read_time_ns(self.files)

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
    history_path = server.folder / HISTORY
    history = read_history(history_path)
    if server.dump is None and server.aof is None:
        return SavedData(server, history or History())
    if server.dump is not None and not server.is_aof_newest():
        with server.dump.open("rb") as file:
            head = file.read(HEAD_BYTES)
        replid, offset = _read_position(head)
        is_related = history is not None and history.count_shared_bytes(replid, 0) is not None
        # The user or another server may have put an unrelated snapshot into the folder since the record.
        if history is None or (
            not is_related and _read_time_ns([server.dump]) > _read_time_ns([history_path])
        ):
            history = History(replid, offset)
        return SavedData(server, history, [server.dump], replid, offset, is_empty=has_only_header(head))

    is_primary = not server.primary_address and server.nodes_conf is None
    history = history or History(is_primary=is_primary, is_saved=True)
    if history.final_aof_bytes and history.final_aof_bytes != measure_aof_bytes(server):
        history = replace(history, is_saved=False)  # The user has restored a backup, or cut the AOF.
    files = server.list_aof_files()
    return SavedData(server, history, files, history.replid, history.offset, is_aof=True, is_empty=False)


def _read_position(head: bytes) -> tuple[str, int]:
    """Return the replication id and offset in the header of a snapshot, or ("", 0)."""
    fields = read_header_fields(head)
    try:
        return fields[b"repl-id"].decode(), int(fields[b"repl-offset"])
    except (KeyError, ValueError):
        return "", 0


def _read_time_ns(files: Sequence[Path]) -> int:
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
