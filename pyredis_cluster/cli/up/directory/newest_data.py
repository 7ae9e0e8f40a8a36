"""Makes sure that starting all nodes of a --dir never destroys the only saved copy of newer data.

Replicas copy the data of their primary, even if that is older than their own. So before any node starts:

1. If the configuration files have missed a failover, the promoted server becomes the primary.
2. A primary that has ended without saving gets the newest snapshot of its shard.
3. Files that will be replaced, and may have writes that the primary lacks, are copied to `replaced/`.

Files are copied before anything replaces them, and each step can be repeated after a kill.
"""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import Final

from pyredis_cluster.cli.up.config.layers import node_config
from pyredis_cluster.cli.up.config.sentinels import write_roles
from pyredis_cluster.cli.up.directory.saved_data import SavedData, read_saved_data
from pyredis_cluster.cli.up.directory.saved_roles import find_shards, find_unrecorded_primary
from pyredis_cluster.cli.up.options import NodePlan, UpOptions
from pyredis_cluster.server.storage.files import force_to_disk, rename, sync_directory

_COPIES_FOLDER: Final = "replaced"


def keep_newest_data(
    options: UpOptions, plans: Sequence[NodePlan], running_ports: Collection[int] = ()
) -> list[str]:
    """Prepare the nodes' files for a restart, and return notes for the user.

    The files of the servers on `running_ports` are left alone. Raises OSError and UpError.
    """
    server_plans = [plan for plan in plans if not plan.is_sentinel]
    if len(server_plans) < 2:
        return []
    ended_plans = [plan for plan in server_plans if plan.port not in running_ports]
    servers = [read_saved_data(node_config(options, plan)) for plan in ended_plans]
    shards = find_shards(options, servers)
    new_primary = find_unrecorded_primary(options, shards) if ended_plans == server_plans else None
    if new_primary is not None:
        shards = {new_primary: [server for server in servers if server is not new_primary]}
    notes: list[str] = []
    for primary, replicas in shards.items():
        notes += _protect_shard(options.host, primary, replicas)
    if new_primary is not None:
        write_roles(options, server_plans, new_primary.port)
    return notes


def _protect_shard(host: str, primary: SavedData, replicas: Sequence[SavedData]) -> Iterator[str]:
    """Apply rules 2 and 3 to one shard, and yield a note for each change."""
    if newer := _find_newer_snapshot(primary, replicas):
        note = f"Node {host}:{primary.port} starts with the newer data that {host}:{newer.port} has saved."
        if not primary.is_empty:
            note += f" Its own older data is in {_keep_copy(primary)}."
        _copy_file(newer.files[0], Path(primary.config.path("dbfilename")))
        yield note
        primary = read_saved_data(primary.config)
    for replica in replicas:
        if not replica.is_empty and not primary.includes(replica):
            yield (
                f"Node {host}:{replica.port} gets the data of its primary {host}:{primary.port}, and may lose"
                f" writes that only it has saved. To recover them, use `up --load` with the copy in"
                f" {_keep_copy(replica)}."
            )


def _find_newer_snapshot(primary: SavedData, replicas: Sequence[SavedData]) -> SavedData | None:
    """Return the snapshot with the most writes that the primary has not saved, if there is one."""
    # If the primary has saved everything, older files in its folder are a backup that the user has restored.
    if primary.history.is_saved or primary.is_aof:
        return None
    snapshots = [replica for replica in replicas if not replica.is_aof]
    newest = max([primary, *snapshots], key=primary.measure_progress)
    if newest is primary or (newest.is_empty and primary.is_empty):
        return None
    return newest


def _keep_copy(data: SavedData) -> Path:
    """Copy a server's data files to a folder that is named after its port and their time. Return that."""
    node_folder = Path(data.config.text("dir"))
    folder = node_folder.parent / _COPIES_FOLDER / f"{data.port}-{data.modified_ns // 1_000_000}"
    folder.mkdir(parents=True, exist_ok=True)
    for file in data.files:
        _copy_file(file, folder / (file.name if data.is_aof else "dump.rdb"))
    return folder


def _copy_file(source: Path, target: Path) -> None:
    """Create or replace `target` atomically, so that it survives a power failure."""
    temporary = target.with_name(f"temp-{target.name}")
    try:
        with source.open("rb") as original, temporary.open("wb") as copy:
            shutil.copymode(source, temporary)
            shutil.copyfileobj(original, copy)
            copy.flush()
            force_to_disk(copy.fileno())
        rename(str(temporary), str(target))
    finally:
        temporary.unlink(missing_ok=True)
    with contextlib.suppress(OSError):  # Some file systems cannot sync a directory.
        sync_directory(str(target.parent))
