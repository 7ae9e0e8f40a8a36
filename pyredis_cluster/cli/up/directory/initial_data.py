"""Makes sure that --load only fills a new --dir, and that a failed load leaves no files behind."""

from __future__ import annotations

import contextlib
import json
import os
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from pyredis_cluster.cli.up.directory.last_start import read_last_start
from pyredis_cluster.cli.up.directory.saved_nodes import end_first_start
from pyredis_cluster.cli.up.options import UpOptions
from pyredis_cluster.cli.up.private_file import write_privately
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.server.storage.locked_file import SystemLockedFile

_MARK: Final = "load-is-unfinished"
"""This file lists the nodes' ports, and the paths in their folders that existed before the load."""
_LOCK: Final = "load.lock"
"""The process that has begun a load holds this lock, so that another does not take it for dead."""


def has_no_data(options: UpOptions) -> bool:
    """Whether the nodes have no data yet. A failed start may have left logs and configuration files."""
    if options.directory is None:
        return True
    if read_last_start(options.directory) is not None:
        return False
    root = Path(options.directory)
    files = [path for port in options.shape.ports for path in (root / str(port)).rglob("*")]
    return all(each.is_dir() or each.suffix in (".log", ".conf") for each in files)


@contextlib.contextmanager
def undo_load_on_failure(options: UpOptions) -> Iterator[None]:
    """Lock --dir during the block, and delete the new files unless `finish_load` was called.

    Does nothing without --dir or --load. Raises OSError and UpError.
    """
    if options.directory is None or not options.load:
        yield
        return
    root = Path(options.directory)
    existed = root.exists()
    root.mkdir(parents=True, exist_ok=True)
    try:
        with _hold_load_lock(root):
            ports = list(options.shape.ports)
            write_privately(
                str(root / _MARK), json.dumps({"ports": ports, "kept": _list_node_paths(root, ports)})
            )
            try:
                yield
            finally:
                _delete_loaded_files(root)
    finally:
        if not existed:
            with contextlib.suppress(OSError):  # It is not empty.
                root.rmdir()


def finish_load(directory: str) -> None:
    """Mark the load as complete, so that the nodes' files are kept. Raises OSError."""
    Path(directory, _MARK).unlink(missing_ok=True)


def undo_unfinished_load(directory: str) -> None:
    """Delete the files of a load that was killed, if there was one. Raises OSError and UpError."""
    root = Path(directory)
    if (root / _MARK).exists():
        with _hold_load_lock(root):
            _delete_loaded_files(root)


@contextlib.contextmanager
def _hold_load_lock(root: Path) -> Iterator[None]:
    try:
        lock = SystemLockedFile(str(root / _LOCK), lambda function: function())
    except BlockingIOError:
        raise UpError(f"Another process is loading data into {root}.") from None
    try:
        yield
    finally:
        lock.close()
        (root / _LOCK).unlink(missing_ok=True)


def _delete_loaded_files(root: Path) -> None:
    """Delete the files that an unfinished load has created, if there was one."""
    if not (root / _MARK).exists():
        return
    mark = json.loads((root / _MARK).read_bytes())
    for name in sorted(
        set(_list_node_paths(root, map(int, mark["ports"]))) - set(mark["kept"]), reverse=True
    ):
        if (root / name).is_dir():
            (root / name).rmdir()
        else:
            (root / name).unlink()
    end_first_start(str(root))
    finish_load(str(root))


def unused_dump_notes(options: UpOptions) -> list[str]:
    """Return a note for each dump at the top of a new --dir, where no node would find it."""
    if options.directory is None or read_last_start(options.directory) is not None:
        return []
    root = Path(options.directory)
    return [
        f"{path} is not loaded, as each node has its own folder. Use --load FILE with a new --dir."
        for path in sorted([*root.glob("*.rdb"), *root.glob("*.aof"), *root.glob("appendonlydir")])
    ]


def _list_node_paths(root: Path, ports: Iterable[int]) -> list[str]:
    """List the directories of these nodes and of their certificates, with all their content."""
    folders = [*map(str, ports), "tls"]
    existing = [root / name for name in folders if (root / name).exists()]
    return [os.path.relpath(path, root) for folder in existing for path in (folder, *folder.rglob("*"))]
