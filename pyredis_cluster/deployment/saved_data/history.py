"""Reads what a node of `up` has recorded about its replication, and how far its snapshot has come."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

from pyredis_cluster.persistence.rdb.header_fields import has_only_header, read_header_fields
from pyredis_cluster.server.storage.dump_time import HEAD_BYTES

if TYPE_CHECKING:
    from pyredis_cluster.execution.replication.state import ReplicationState

HISTORY_FILE: Final = "replication.json"
_MAX_ANCESTORS: Final = 32
"""Each start and each failover adds one. Data from before that many counts as unrelated."""


@dataclass(frozen=True, slots=True)
class History:
    """The replication state that a server had last. If it was killed, `offset` may be too low."""

    replid: str = ""
    offset: int = 0
    ancestors: Mapping[str, int] = field(default_factory=dict)
    """The earlier ids of the same data, oldest first, each with the offset at which the next took over."""
    is_primary: bool = False
    is_saved: bool = False
    """Whether the files have all of the server's data: it has a complete AOF, or has saved and stopped."""
    final_aof_bytes: int = 0
    """The size of the AOF when the server stopped. 0 if it has none, still runs, or was killed."""

    def count_shared_bytes(self, replid: str, offset: int) -> int | None:
        """Return how much of the stream `replid`, up to `offset`, is in this history. None if unrelated."""
        if not replid:
            return None
        if replid == self.replid:
            return offset
        if replid in self.ancestors:
            return min(offset, self.ancestors[replid])
        return None

    def find_ancestors_of(self, state: ReplicationState) -> Mapping[str, int]:
        """Return the `ancestors` for the next state of the same server."""
        if state.replid == self.replid:
            return self.ancestors
        if state.second_offset < 0:
            return {}
        ids = [*self.ancestors, self.replid]
        earlier_ids = ids[: ids.index(state.second_replid)] if state.second_replid in ids else []
        earlier = {replid: self.ancestors[replid] for replid in earlier_ids[-_MAX_ANCESTORS:]}
        return earlier | {state.second_replid: state.second_offset - 1}


def read_history(path: Path) -> History | None:
    """Return a server's record, or None if it is missing, as in older folders, or unreadable."""
    try:
        stored = json.loads(path.read_bytes())
        return History(
            str(stored["replid"]),
            int(stored["offset"]),
            {replid: int(offset) for replid, offset in stored["ancestors"].items()},
            is_primary=bool(stored["is_primary"]),
            is_saved=bool(stored["is_saved"]),
            final_aof_bytes=int(stored.get("final_aof_bytes", 0)),
        )
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return None


class SavedSnapshot(NamedTuple):
    """A snapshot that ends at `offset` of the replication stream `replid`, and the history of its server."""

    replid: str
    offset: int
    is_empty: bool
    history: History


def describe_snapshot(snapshot: Path | None, history_path: Path) -> SavedSnapshot:
    """Read the header of a server's snapshot, if it has one, and its record. Raises OSError."""
    history = read_history(history_path)
    if snapshot is None:
        return SavedSnapshot("", 0, is_empty=True, history=history or History())
    with snapshot.open("rb") as file:
        head = file.read(HEAD_BYTES)
    replid, offset = _read_position(head)
    if history is None or _has_missed_snapshot(history, history_path, replid, snapshot):
        history = History(replid, offset)
    return SavedSnapshot(replid, offset, has_only_header(head), history)


def _read_position(head: bytes) -> tuple[str, int]:
    """Return the replication id and offset in the header of a snapshot, or ("", 0)."""
    fields = read_header_fields(head)
    try:
        return fields[b"repl-id"].decode(), int(fields[b"repl-offset"])
    except (KeyError, ValueError):
        return "", 0


def _has_missed_snapshot(history: History, history_path: Path, replid: str, snapshot: Path) -> bool:
    """Whether the user or another server has put an unrelated snapshot into the folder since the record."""
    if history.count_shared_bytes(replid, 0) is not None:
        return False
    return snapshot.stat().st_mtime_ns > history_path.stat().st_mtime_ns
