"""Makes sure that no node uses a directory while its files are replaced."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterable, Iterator
from pathlib import Path

from pyredis_cluster.cli.up.background.messages import down_command
from pyredis_cluster.cli.up.background.state_directory import (
    list_foreground_directories,
    list_state_directories,
)
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.server.storage.directory_lock import DirectoryLock


def refuse_running_deployment(directory: Path) -> None:
    """Raise UpError if an `up` of this user has `directory`. Versions before 0.12 do not lock it."""
    with contextlib.suppress(OSError, RuntimeError):  # The user has no home directory.
        for state_dir in [*list_state_directories(), *list_foreground_directories()]:
            if state_dir.has_directory(os.path.abspath(directory)) and state_dir.is_occupied():
                how = f"`{down_command('', str(directory))}`" if state_dir.is_detached else "Ctrl-C"
                raise UpError(f"`up` is running in {directory}. Stop it first, with {how}.")


@contextlib.contextmanager
def excluding_nodes(folders: Iterable[Path]) -> Iterator[None]:
    """Keep nodes from starting in these folders during the block. Raises UpError if one is in use."""
    with contextlib.ExitStack() as locks:
        for folder in folders:
            try:
                locks.callback(DirectoryLock(str(folder), is_exclusive=True).close)
            except BlockingIOError:
                raise UpError(
                    f"{folder} is in use by a server, or by `up`, `run` or another `restore`. Stop it first."
                ) from None
            except OSError:  # Some file systems have no locks. Other errors show when files are replaced.
                continue
        yield
