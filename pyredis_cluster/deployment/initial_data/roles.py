"""Uses the nodes' configuration files to find the folders that hold the current data of a deployment."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

_UP_FILE: Final = "cluster.json"
"""Marks the directory of `up --dir`, which has a folder for each port."""
_MYSELF: Final = re.compile(r"^(\w{40}) \S+ (myself\S*) (\S+) \d+ \d+ (\d+) \S+(.*)", re.MULTILINE)
_SLOTS: Final = re.compile(r" (\d{1,5})(?:-(\d{1,5}))?\b")
_REPLICA_OF: Final = re.compile(r"^(?:replicaof|slaveof) +\S+ +\"?(\d+)", re.MULTILINE | re.IGNORECASE)
_MONITOR: Final = re.compile(r"^sentinel monitor .+ (\d+) \d+\s*$", re.MULTILINE)
_EPOCH: Final = re.compile(r"^sentinel config-epoch .+ (\d+)\s*$", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class _ClusterNode:
    """What the nodes.conf in `folder` says about the node that wrote it."""

    folder: Path
    shard: str
    """The node id of the shard's primary."""
    is_replica: bool
    epoch: int
    slots: frozenset[int]


def is_directory_of_up(root: Path) -> bool:
    """Return whether `up --dir` has used this directory."""
    return (root / _UP_FILE).is_file()


def find_current_folders(root: Path, folders: Sequence[Path]) -> dict[Path, frozenset[int] | None]:
    """Choose the folder with the current data of each shard from the node folders `folders` in `root`.

    That is the primary's folder, or a replica's if the primary's data is missing. Returns a mapping from each
    chosen folder to the shard's slots, or to None if these are unknown. Raises OSError.
    """
    nodes = [node for folder in folders if (node := _read_cluster_node(folder))]
    if nodes:
        cluster_folders = {node.folder for node in nodes}
        other_folders = {folder: None for folder in folders if folder not in cluster_folders}
        return other_folders | _choose_folder_per_shard(nodes)
    # Outside a cluster, trust the sentinels first, and then the servers' own configuration files.
    primaries = [folder for folder in folders if not _REPLICA_OF.search(_read_conf_files(folder))]
    monitored = [folder for folder in folders if folder.name == _read_monitored_port(root)]
    chosen = monitored or primaries or folders
    if is_directory_of_up(root):  # All its servers belong to one shard.
        chosen = chosen[:1]
    return dict.fromkeys(chosen)


def _read_conf_files(folder: Path) -> str:
    """Return the joined text of all `.conf` files in a folder."""
    return "\n".join(path.read_text("latin-1") for path in sorted(folder.glob("*.conf")) if path.is_file())


def _read_cluster_node(folder: Path) -> _ClusterNode | None:
    """Parse the `myself` line of the nodes.conf in a folder. Return None if there is none."""
    line = _MYSELF.search(_read_conf_files(folder))
    if line is None:
        return None
    node_id, flags, primary_id, epoch, ranges = line.groups()
    slots: set[int] = set()
    for first, last in _SLOTS.findall(ranges):
        slots.update(range(int(first), int(last or first) + 1))
    is_replica = "slave" in flags
    return _ClusterNode(
        folder, primary_id if is_replica else node_id, is_replica, int(epoch), frozenset(slots)
    )


def _choose_folder_per_shard(nodes: Sequence[_ClusterNode]) -> dict[Path, frozenset[int] | None]:
    """Return the folder and slots of one node per shard, preferring primaries and newer epochs."""
    chosen: dict[Path, frozenset[int] | None] = {}
    shards: set[str] = set()
    claimed: set[int] = set()
    for node in sorted(nodes, key=lambda node: (node.is_replica, -node.epoch)):
        # A primary that was down during a failover still claims its slots, but with an older epoch.
        was_replaced = bool(node.slots) and node.slots <= claimed
        if node.shard not in shards and not was_replaced:
            chosen[node.folder] = node.slots - claimed
        shards.add(node.shard)
        claimed |= node.slots
    return dict(sorted(chosen.items()))


def _read_monitored_port(root: Path) -> str | None:
    """Return the primary's port from the newest sentinel configuration in `root`, or None."""
    epochs_and_ports = []
    for folder in root.iterdir():
        text = _read_conf_files(folder)
        if monitor := _MONITOR.search(text):
            epoch = _EPOCH.search(text)
            epochs_and_ports.append((int(epoch[1]) if epoch else 0, monitor[1]))
    return max(epochs_and_ports)[1] if epochs_and_ports else None
