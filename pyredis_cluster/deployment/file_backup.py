"""Keeps the failed start of one node from changing its files."""

from __future__ import annotations

import contextlib
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

from pyredis_cluster.files import replace_file


@contextlib.contextmanager
def restoring_on_error(path: str) -> Iterator[None]:
    """If the block raises an exception, restore the content of a small file that exists now."""
    file = Path(path)
    content = file.read_bytes() if file.is_file() else None
    try:
        yield
    except Exception:
        if content is not None and file.read_bytes() != content:
            replace_file(path, content)
        raise


@contextlib.contextmanager
def emptying_unless_error(directory: str, keep: str) -> Iterator[None]:
    """Empty a directory except for the file `keep`. If the block raises an exception, restore all files."""
    folder = Path(directory)
    with tempfile.TemporaryDirectory(dir=folder.parent) as temporary:
        old = folder.rename(Path(temporary, "old"))
        try:
            folder.mkdir()
            with contextlib.suppress(FileNotFoundError):
                shutil.copy(old / Path(keep).name, keep)
            yield
        except Exception:
            shutil.rmtree(folder, ignore_errors=True)
            old.rename(folder)
            raise
