"""Keeps a copy of all data in a user's folder before a node first starts there with changes."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

from pyredis_cluster.deployment.configuration.changes import NodeChanges
from pyredis_cluster.deployment.configuration.directives import directive_text
from pyredis_cluster.deployment.node import LocalNode, Member
from pyredis_cluster.deployment.saved_data.conf_files import DEFAULT_NAMES
from pyredis_cluster.deployment.saved_data.copy_folder import COPIES_FOLDER, finish_copy, unfinished_copy
from pyredis_cluster.deployment.saved_data.node_copy import Digests, NodeFolder, copy_node, copy_records
from pyredis_cluster.server.errors import StateError

if TYPE_CHECKING:
    from pyredis_cluster.deployment.events.timeline import Timeline


@dataclass(frozen=True, slots=True)
class UserFolder:
    """The folder of `dir` or `--dir`, and what a deployment has in it."""

    path: Path
    nodes: Mapping[Member, NodeFolder]
    other_nodes: Sequence[NodeFolder] = ()
    """The folders of servers that this deployment does not control."""
    records: Sequence[str] = ()
    """The names of the files and subfolders that belong to all nodes."""


class SafetyCopy:
    """The copy of one deployment. `find_folder` returns None if the nodes' files are temporary."""

    def __init__(self, find_folder: Callable[[], UserFolder | None], timeline: Timeline) -> None:
        self._find_folder = find_folder
        self._timeline = timeline
        self._name = ""
        self._lock = asyncio.Lock()

    def describe(self) -> str:
        """Return a sentence about the copy and how to go back to it, or an empty string if there is none."""
        with contextlib.suppress(OSError):
            if (folder := self._find_folder()) is not None and (path := self._locate(folder)) is not None:
                return (
                    f"The data from before the first change is in {path}. To go back, stop all nodes, and"
                    f" replace their files in {folder.path} with those of this copy."
                )
        return ""

    def _locate(self, folder: UserFolder) -> Path | None:
        """Return the path of the copy, or None if there is none, or the user has removed it."""
        path = folder.path / COPIES_FOLDER / self._name
        return path if self._name and path.is_dir() else None

    async def keep_before(self, node: Member, changes: NodeChanges) -> None:
        """Make the copy before a start with `changes`, unless it exists. Raises StateError if that fails."""
        try:
            async with self._lock:
                await self._keep(node, changes)
        except OSError as error:
            cause = f"{error.filename}: {error.strerror}" if error.filename else error.strerror or str(error)
            raise StateError(f"the change is refused, as no safety copy can be made first: {cause}") from None

    async def _keep(self, node: Member, changes: NodeChanges) -> None:
        folder = self._find_folder()
        if folder is None or node not in folder.nodes:
            return
        # With other file names, the node could overwrite files that the first copy lacks.
        if self._locate(folder) is None or not DEFAULT_NAMES.keys().isdisjoint(changes.directives):
            name = await _copy_folder(_add_file_names(folder, node, changes))
            if self._locate(folder) is None:
                self._name = name
            if name:
                path = folder.path / COPIES_FOLDER / name
                self._timeline.add(f"{node.host}:{node.port}", "safety_copy", path=str(path))


def _add_file_names(folder: UserFolder, node: Member, changes: NodeChanges) -> UserFolder:
    """Return `folder` with the file names that `node` has after `changes`, besides its present ones."""
    old = folder.nodes[node]
    names = dict(old.file_names[0])
    for directive in names.keys() & changes.directives.keys():
        names[directive] = directive_text(changes.directives[directive])
    return replace(folder, nodes={**folder.nodes, node: replace(old, file_names=(*old.file_names, names))})


async def _copy_folder(folder: UserFolder) -> str:
    """Copy all nodes, and return the name of the copy; empty if they have no files. Raises OSError."""
    with unfinished_copy(folder.path) as target:
        digests = copy_records(folder.path, folder.records, target)
        async with _stalling(list(folder.nodes)):
            for node, node_folder in [*folder.nodes.items(), *[(None, each) for each in folder.other_nodes]]:
                place = node_folder.path.relative_to(folder.path)
                if node is not None and node.is_up:
                    copied = await node.call(_copy_running_node, node_folder, target / place)
                else:
                    copied = copy_node(node_folder, target / place)
                digests |= {(place / name).as_posix(): digest for name, digest in copied.items()}
        return finish_copy(target, digests) if digests else ""


def _copy_running_node(node: LocalNode, folder: NodeFolder, target: Path) -> Digests:
    return copy_node(folder, target, node.server if node.is_up else None)


@contextlib.asynccontextmanager
async def _stalling(nodes: Sequence[Member]) -> AsyncIterator[None]:
    """Keep nodes in other processes from working, so that no key can move to one that was copied already.

    Nodes in this process do nothing between two of our calls anyway.
    """
    remote_nodes = [node for node in nodes if node.is_up and not isinstance(node, LocalNode)]
    try:
        for node in remote_nodes:
            await node.call(_stall, True)
        yield
    finally:
        for node in remote_nodes:
            with contextlib.suppress(StateError):  # Its process has ended.
                await node.call(_stall, False)


def _stall(node: LocalNode, on: bool) -> None:
    node.server.freezer.stall(on, "safety copy")
    node.server.clock_moved()  # The other nodes were stalled, too, so their silence is no failure.
