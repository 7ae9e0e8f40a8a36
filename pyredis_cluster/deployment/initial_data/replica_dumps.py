"""Finds the replica's dump with which `up --dir` would restart a primary that has ended without saving."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from pyredis_cluster.deployment.initial_data.history import (
    HISTORY_FILE,
    describe_snapshot,
)
from pyredis_cluster.deployment.initial_data.saved_servers import SavedServer
from pyredis_cluster.server.storage.aof_mark import AOF_MARK, is_newer_than_aof


def find_newer_dump(primary: SavedServer, replicas: Iterable[SavedServer]) -> Path | None:
    """Return the dump with the most writes that a primary of `up` has not saved, if any. Raises OSError.

    `replicas` may include those of other shards, whose replication ids are unrelated.
    """
    if not primary.is_of_up or _loads_aof(primary):
        return None
    history = describe_snapshot(primary.dump, primary.folder / HISTORY_FILE).history
    if history.is_saved:  # An older dump is then a backup that the user has restored.
        return None

    def measure_progress(server: SavedServer) -> int:
        snapshot = describe_snapshot(server.dump, server.folder / HISTORY_FILE)
        return history.count_shared_bytes(snapshot.replid, snapshot.offset) or 0

    candidates = [replica for replica in replicas if not _loads_aof(replica)]
    newest = max([primary, *candidates], key=measure_progress)
    return None if newest is primary else newest.dump


def _loads_aof(server: SavedServer) -> bool:
    if server.aof is None:
        return False
    return server.dump is None or not is_newer_than_aof(server.dump, server.folder / AOF_MARK)
