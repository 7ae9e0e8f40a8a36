"""Keeps a server and a change from using a folder at the same time."""

from __future__ import annotations

import contextlib
import re
import sys
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Final

from pyredis_cluster.deployment.directory.layout import STORE, list_folders
from pyredis_cluster.deployment.directory.lock import DirectoryLock, InUseError, describe_use, locking
from pyredis_cluster.deployment.directory.mark import describe_unfinished_change, list_owners
from pyredis_cluster.server.errors import StartError

_REAL_SERVER: Final = re.compile(r"(redis|valkey|keydb)[\w-]*-(server|sentinel)", re.IGNORECASE)


class ServerGuard:
    """Holds a shared lock on a server's first `dir`, to which a restart returns, and on its present one.

    A node of `up` `is_part_of_change`: the mark of an unfinished start is its own.
    """

    def __init__(self, *, is_part_of_change: bool = False) -> None:
        self._is_part_of_change = is_part_of_change
        self._locks: list[DirectoryLock] = []

    def enter(self, path: str) -> None:
        """Lock a new value of `dir`. Raises StartError if a change is running there, or has not finished."""
        folder = Path(path)
        self._release_all_but(1)
        with contextlib.suppress(OSError):  # Some file systems have no locks.
            try:
                self._locks.append(DirectoryLock(path, is_exclusive=False))
            except BlockingIOError:
                # Without copies, no restore can be running. The lock may be that of flock(1).
                if any((each / STORE).is_dir() for each in list_owners(folder)):
                    raise StartError(describe_use(folder)) from None
        with contextlib.suppress(OSError):  # The server reports a folder that it cannot read.
            if not self._is_part_of_change and (message := describe_unfinished_change(folder)):
                raise StartError(message)

    def close(self) -> None:
        """Release the folders."""
        self._release_all_but(0)

    def _release_all_but(self, count: int) -> None:
        while len(self._locks) > count:
            self._locks.pop().close()


@contextlib.contextmanager
def excluding_servers(directory: Path, patterns: Collection[str]) -> Iterator[None]:
    """Keep our servers out of the folders of `patterns`. Raises InUseError if any server runs in one."""
    folders = list_folders(directory, patterns)
    with contextlib.ExitStack() as locks:
        for folder in folders:
            if folder != directory:
                locks.enter_context(locking(folder))
        if folders:
            _refuse_real_servers(folders)
        yield


def _refuse_real_servers(folders: Collection[Path]) -> None:
    """A real server takes no lock, but its `dir` is its working directory."""
    import psutil  # Imported here, because only a directory that was used before needs it.

    try:
        processes = list(psutil.process_iter())
    except (OSError, IndexError):  # On Linux, psutil raises these if /proc is not mounted.
        return
    for process in processes:
        try:
            if not _REAL_SERVER.match(name := process.name()):
                continue
            # Only the link in /proc leads to the folder of a server in a container.
            its_folder = f"/proc/{process.pid}/cwd" if sys.platform == "linux" else process.cwd()
            used = [folder for folder in folders if folder.samefile(its_folder)]
        except (psutil.Error, OSError):  # The process has ended, or we may not inspect it.
            continue
        if used:
            raise InUseError(f"{name} (pid {process.pid}) is running in {used[0]}. Stop it first.")
