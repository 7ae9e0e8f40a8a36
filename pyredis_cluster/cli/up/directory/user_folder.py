"""Lists what the safety copy of a --dir needs."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from pyredis_cluster.cli.up.directory.last_start import LAST_START_FILE
from pyredis_cluster.deployment.node import Member
from pyredis_cluster.deployment.safety_copy import UserFolder
from pyredis_cluster.deployment.saved_data.conf_files import DEFAULT_NAMES, read_up_record
from pyredis_cluster.deployment.saved_data.node_copy import NodeFolder


def describe_directory(directory: Path, folder_names: Mapping[Member, str], *, has_tls: bool) -> UserFolder:
    """Describe a --dir in which each node has the subfolder in `folder_names`. Raises OSError."""
    record = read_up_record(directory)
    file_names = record.file_names if record is not None else DEFAULT_NAMES

    def describe_node(name: str) -> NodeFolder:
        return NodeFolder(directory / name, (file_names,), is_exclusive=True)

    added_by_hand = []
    for path in directory.iterdir():
        is_unknown_port = path.name.isdecimal() and path.name not in folder_names.values()
        if is_unknown_port and (path / Path(file_names["cluster-config-file"]).name).is_file():
            added_by_hand.append(describe_node(path.name))
    nodes = {node: describe_node(name) for node, name in folder_names.items()}
    records = [LAST_START_FILE, "tls"] if has_tls else [LAST_START_FILE]
    return UserFolder(directory, nodes, added_by_hand, records)
