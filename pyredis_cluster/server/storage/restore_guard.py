"""Keeps servers and `pyredis-cluster restore` from using a directory at the same time.

Each server has a shared lock on its `dir`, and `restore` needs an exclusive one. While `restore` replaces
files, the directory also has a mark, which outlasts a kill. No server starts on such a mixture of files.
"""

from __future__ import annotations

import contextlib
import json
import os
from pathlib import Path
from typing import Final, NamedTuple

from pyredis_cluster.server.errors import StartError
from pyredis_cluster.server.shell_words import join_for_shell
from pyredis_cluster.server.storage.directory_lock import DirectoryLock

COPIES_FOLDER: Final = "safety-copies"
RESTORE_MARK: Final = "restore-is-unfinished"


class UnfinishedRestore(NamedTuple):
    """The content of the mark. Its fields are names of safety copies."""

    targets: list[str]
    """The copy that each attempt went back to, the latest last."""
    kept: list[str]
    """The copies of the files that these attempts have replaced, the earliest first."""


def read_restore_mark(directory: Path) -> UnfinishedRestore | None:
    """Return the content of the mark, or None if there is no mark. An unreadable mark names no copies."""
    path = directory / RESTORE_MARK
    if not os.path.exists(path):
        return None
    try:
        stored = json.loads(path.read_bytes())
        return UnfinishedRestore(list(map(str, stored["targets"])), list(map(str, stored["kept"])))
    except (OSError, ValueError, KeyError, TypeError):
        return UnfinishedRestore([], [])


def format_restore_command(directory: Path, copy_name: str = "") -> str:
    """Return the command line that goes back to a copy, or else lists them, quoted for the system's shell."""
    words = ["pyredis-cluster", "restore", "--dir", str(directory)]
    if copy_name:
        words.append(copy_name)
    return join_for_shell(words)


def describe_unfinished_restore(folder: Path) -> str:
    """Return a message if a restore has not finished with the files in `folder`, or else an empty string."""
    for directory in _list_restorable_directories(folder):
        if (mark := read_restore_mark(directory)) is not None:
            command = format_restore_command(directory, mark.targets[-1] if mark.targets else "COPY")
            return (
                f"A restore of {directory} has not finished, so it may have both old and new files."
                f" To finish it, run `{command}`."
            )
    return ""


def use_directory(path: str) -> DirectoryLock | None:
    """Keep `restore` out of a directory until the result is closed. Return None if it cannot be locked.

    Raises StartError if a restore is running there, or has not finished.
    """
    folder = Path(path)
    lock = None
    with contextlib.suppress(OSError):
        try:
            lock = DirectoryLock(path, is_exclusive=False)
        except BlockingIOError:
            # Without any copies, the lock is that of another program, such as flock(1).
            if any((each / COPIES_FOLDER).is_dir() for each in _list_restorable_directories(folder)):
                raise StartError(f"`pyredis-cluster restore` is running in {path}. Wait for it.") from None
    if message := describe_unfinished_restore(folder):
        if lock is not None:
            lock.close()
        raise StartError(message)
    return lock


def _list_restorable_directories(folder: Path) -> list[Path]:
    """Return `folder`, and also its parent if it is named after a port, like a node's folder in a --dir."""
    absolute = Path(os.path.abspath(folder))
    return [folder, absolute.parent] if absolute.name.isdecimal() else [folder]


class ServerGuard:
    """Keeps `restore` out of a server's first `dir`, to which a restart returns, and its present one."""

    def __init__(self) -> None:
        self._locks: list[DirectoryLock | None] = []

    def enter(self, path: str) -> None:
        """Lock the new value of `dir`. Raises StartError if a restore is running there, or unfinished."""
        lock = use_directory(path)
        self._release_from(1)
        self._locks.append(lock)

    def close(self) -> None:
        """Release the directories."""
        self._release_from(0)

    def _release_from(self, index: int) -> None:
        for lock in filter(None, self._locks[index:]):
            lock.close()
        del self._locks[index:]
