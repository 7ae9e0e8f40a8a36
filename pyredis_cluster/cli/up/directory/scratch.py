"""The directory for the files of nodes that were started without `--dir`.

A node ends if it cannot write its nodes.conf, and systems clean their folder for temporary files while
programs run. So the directory is among the user's own files. Its owner locks a file beside it. If the owner
is killed, the next start finds that lock free, and deletes the directory.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import click

from pyredis_cluster.server.storage.locked_file import SystemLockedFile

_NAME = "pyredis-cluster-nodes"


@contextlib.contextmanager
def scratch_directory() -> Iterator[str]:
    """Yield a new directory, and delete it when the block exits. Raises OSError."""
    with contextlib.ExitStack() as held:
        try:
            directory = _create_locked_directory(_root_directory(), held)
        except (OSError, RuntimeError):  # The user has no home directory, or cannot write to it.
            directory = held.enter_context(tempfile.TemporaryDirectory(prefix="pyredis-cluster-"))
        yield directory


def _root_directory() -> Path:
    if state := os.environ.get("XDG_STATE_HOME"):
        return Path(state, _NAME).absolute()
    if sys.platform in ("win32", "darwin"):
        return Path(click.get_app_dir(_NAME, roaming=False))
    return Path.home() / ".local" / "state" / _NAME


def _create_locked_directory(root: Path, held: contextlib.ExitStack) -> str:
    """Create a directory in `root` that is deleted when `held` is closed, and return its path.

    Directories that dead processes have left in `root` are deleted first.
    """
    root.mkdir(mode=0o700, parents=True, exist_ok=True)
    for path in root.glob("*.lock"):
        with contextlib.suppress(OSError):
            _delete(_lock(path))
    while True:
        directory = root / os.urandom(6).hex()
        # Another start may find the new file before it is locked here, and take it for a leftover.
        with contextlib.suppress(BlockingIOError):
            held.callback(_delete, _lock(directory.with_suffix(".lock")))
            directory.mkdir()
            return str(directory)


def _lock(path: Path) -> SystemLockedFile:
    return SystemLockedFile(str(path), lambda function: function())


def _delete(lock: SystemLockedFile) -> None:
    """Delete the directory that belongs to a lock, and then the lock's file."""
    shutil.rmtree(Path(lock.path).with_suffix(""), ignore_errors=True)
    lock.close()
    with contextlib.suppress(OSError):
        os.unlink(lock.path)
