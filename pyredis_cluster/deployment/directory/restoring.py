"""Goes back to a safety copy."""

from __future__ import annotations

from pathlib import Path

from pyredis_cluster.deployment.directory import layout
from pyredis_cluster.deployment.directory.change import changing, finish_change, has_files, replace_files
from pyredis_cluster.deployment.directory.copies import CopyRecord, keep_files, list_damaged_files
from pyredis_cluster.deployment.directory.guard import excluding_servers
from pyredis_cluster.deployment.directory.mark import read_mark
from pyredis_cluster.deployment.directory.newest_data import read_shards
from pyredis_cluster.deployment.directory.record import LastStart, find_last_start
from pyredis_cluster.deployment.directory.saved_nodes import find_added_ports, match_directory

_USE_LOAD = "If it still has data, `up --load` can read that."


def restore_copy(directory: Path, copy: Path, record: CopyRecord) -> Path | None:
    """Go back to a copy in an open directory. Return the copy of any replaced files. Raises OSError."""
    if damaged := list_damaged_files(copy, record):
        raise layout.DirectoryError(
            f"These files of the copy are missing, or have another size: {', '.join(damaged)}. {_USE_LOAD}"
        )
    start = find_last_start(directory)
    if record.port:
        patterns, sources = _plan_for_shard(directory, start, copy, record)
    else:
        patterns, sources = _plan(directory, start, copy, record)
    if not sources:
        raise layout.DirectoryError("The copy has no files of a node.")

    # Also where a restore replaces only some files, it is undone with those of all nodes.
    all_patterns = sorted({*patterns, *(match_directory(directory, start) if start else ())})
    with excluding_servers(directory, all_patterns):
        if has_files(directory, patterns, sources) and read_mark(directory) is None:
            return None
        backup = None
        if layout.list_files(directory, all_patterns):
            reason = f"before the restore of {copy.name}"
            backup = keep_files(directory, CopyRecord(reason, all_patterns, start.versions if start else ()))
        with changing(directory, all_patterns, copy.name, backup):
            replace_files(directory, patterns, sources)
            finish_change(directory)
    return backup


def _plan(
    directory: Path, start: LastStart | None, copy: Path, record: CopyRecord
) -> tuple[list[str], dict[str, Path]]:
    """Return the patterns of the files to replace, and the new files by their paths in `directory`."""
    patterns = list(record.patterns)
    if layout.RECORD in patterns:  # Nodes may have been added since, or files renamed.
        for each_start in filter(None, [start, find_last_start(copy)]):
            patterns += match_directory(directory, each_start) + match_directory(copy, each_start)
    return patterns, {name: copy / name for name in layout.list_files(copy, patterns)}


def _plan_for_shard(
    directory: Path, start: LastStart | None, copy: Path, record: CopyRecord
) -> tuple[list[str], dict[str, Path]]:
    """Like `_plan`, for the data of one node. The whole shard gets it, as a replica would not keep it."""
    members = []
    if start is not None:
        ports = [*start.shape.server_ports, *find_added_ports(directory, start)]
        shards, _ = read_shards(directory, start, ports)
        for primary, replicas in shards.items():
            if any(server.port == record.port for server in (primary, *replicas)):
                members = [server for server in (primary, *replicas) if server.folder.is_dir()]
    if not members:
        raise layout.DirectoryError(f"The copy is of node {record.port}, which is gone. {_USE_LOAD}")
    has_manifest = any(name.endswith(".manifest") for name in record.sizes)
    patterns, sources = [], {}
    for server in members:
        names = server.directives
        patterns += layout.within(server.port, layout.match_data_of_node(names))
        for name in record.sizes:
            if has_manifest:
                place = f"{names['appenddirname']}/{name}"
            else:
                place = names[
                    "dbfilename" if name == layout.DEFAULT_NAMES["dbfilename"] else "appendfilename"
                ]
            sources[f"{server.port}/{place}"] = copy / name
    return patterns, sources
