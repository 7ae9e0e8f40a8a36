"""Lists what the safety copy of a --dir needs."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path

from pyredis_cluster.cli.up.directory.last_start import LAST_START_FILE
from pyredis_cluster.deployment.node import Member
from pyredis_cluster.deployment.safety_copy import UserFolder
from pyredis_cluster.deployment.saved_data.conf_files import (
    DEFAULT_NAMES,
    Directives,
    read_rewritten_names,
    read_up_record,
)
from pyredis_cluster.deployment.saved_data.node_copy import NodeFolder


def describe_directory(directory: Path, folder_names: Mapping[Member, str], *, has_tls: bool) -> UserFolder:
    """Describe a --dir in which each node has the subfolder in `folder_names`. Raises OSError."""
    file_names = _read_file_names(directory)

    def describe_node(name: str) -> NodeFolder:
        return NodeFolder(directory / name, (file_names,), is_exclusive=True)

    cluster_nodes = _find_cluster_nodes(directory, file_names)
    added_by_hand = [describe_node(name) for name in cluster_nodes if name not in folder_names.values()]
    nodes = {node: describe_node(name) for node, name in folder_names.items()}
    return UserFolder(directory, nodes, added_by_hand, _list_records(has_tls=has_tls))


def describe_stopped_directory(directory: Path, ports: Iterable[int], *, has_tls: bool) -> UserFolder:
    """Describe a --dir whose nodes have not been started yet. Raises OSError."""
    shared_names = _read_file_names(directory)
    node_folders = []
    for name in sorted({*map(str, ports), *_find_cluster_nodes(directory, shared_names)}):
        folder = directory / name
        file_names = (shared_names, *read_rewritten_names([folder / "redis.conf"], shared_names))
        node_folders.append(NodeFolder(folder, file_names, is_exclusive=True))
    return UserFolder(directory, {}, node_folders, _list_records(has_tls=has_tls))


def _find_cluster_nodes(directory: Path, file_names: Directives) -> list[str]:
    """Return the names of the subfolders that have a nodes.conf, which includes nodes added by hand."""
    nodes_conf = Path(file_names["cluster-config-file"]).name
    folders = [path for path in directory.iterdir() if path.name.isdecimal()]
    return [folder.name for folder in folders if (folder / nodes_conf).is_file()]


def _read_file_names(directory: Path) -> Directives:
    record = read_up_record(directory)
    return record.file_names if record is not None else DEFAULT_NAMES


def _list_records(*, has_tls: bool) -> list[str]:
    return [LAST_START_FILE, "tls"] if has_tls else [LAST_START_FILE]
