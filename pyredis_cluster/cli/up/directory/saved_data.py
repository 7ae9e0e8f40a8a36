"""Describes the data that a stopped server would load, without loading it."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from pyredis_cluster.cli.up.directory.data_files import find_newest_files, is_aof_newest, measure_aof_bytes
from pyredis_cluster.cli.up.directory.history import locate_history
from pyredis_cluster.deployment.initial_data.history import (
    History,
    describe_snapshot,
    read_history,
)

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config


@dataclass(frozen=True, slots=True, eq=False)
class SavedData:
    """A server's snapshot or AOF, which ends at `offset` of the replication stream `replid`.

    `files` is empty if the server has saved nothing, and `replid` if it is unknown.
    """

    config: Config
    files: list[Path]
    modified_ns: int
    is_aof: bool
    is_empty: bool
    replid: str
    offset: int
    history: History

    @property
    def port(self) -> int:
        """The server's port."""
        return self.config.client_port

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


def read_saved_data(config: Config) -> SavedData:
    """Describe the newest data files of the server with this configuration. Raises OSError."""
    files = find_newest_files(config)
    modified_ns = max((file.stat().st_mtime_ns for file in files), default=0)
    is_aof = bool(files) and is_aof_newest(config)
    history_path = locate_history(config)
    if is_aof:
        is_primary = config.replica_of is None and not config.flag("cluster-enabled")
        history = read_history(history_path) or History(is_primary=is_primary, is_saved=True)
        if history.final_aof_bytes and history.final_aof_bytes != measure_aof_bytes(config):
            history = replace(history, is_saved=False)  # The user has restored a backup, or cut the AOF.
        return SavedData(config, files, modified_ns, is_aof, False, history.replid, history.offset, history)

    replid, offset, is_empty, history = describe_snapshot(files[0] if files else None, history_path)
    return SavedData(config, files, modified_ns, is_aof, is_empty, replid, offset, history)
