"""Creates a new --dir, with a .gitignore that keeps its data and passwords out of the user's repository."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Final

_IGNORE_FILE: Final = ".gitignore"
_IGNORE_ALL: Final = b"# Created by pyredis-cluster: this directory has data and passwords.\n*\n"


@contextlib.contextmanager
def create_directory(directory: str | None) -> Iterator[None]:
    """Create `directory` if it is missing, and have git ignore it if it is empty. Raises OSError.

    Undo both if the block leaves no other file there. The working directory is never ignored, since even an
    empty one may be a new project.
    """
    if directory is None:
        yield
        return
    root = Path(directory)
    with contextlib.ExitStack() as cleanup:
        if not root.is_dir():
            root.mkdir(parents=True, exist_ok=True)
            cleanup.callback(_remove_if_empty, root)
        if not os.listdir(root) and not root.samefile(os.curdir):
            cleanup.callback(_remove_needless_ignore_file, root)
            (root / _IGNORE_FILE).write_bytes(_IGNORE_ALL)
        yield


def _remove_needless_ignore_file(root: Path) -> None:
    with contextlib.suppress(OSError):  # The directory was moved or deleted.
        if os.listdir(root) == [_IGNORE_FILE]:
            (root / _IGNORE_FILE).unlink()


def _remove_if_empty(root: Path) -> None:
    with contextlib.suppress(OSError):
        root.rmdir()
