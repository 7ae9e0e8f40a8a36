"""Copies files on the real disk, and keeps a failed start from changing them."""

from __future__ import annotations

import contextlib
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

from pyredis_cluster.server.storage.files import force_to_disk, rename, replace_file, sync_directory


def describe_os_error(error: OSError) -> str:
    """Return the file and the cause of an error, as in `data/dump.rdb: Permission denied`."""
    if error.filename:
        return f"{error.filename}: {error.strerror}"
    return error.strerror or str(error)


def temporary_path(target: Path) -> Path:
    """Return the path that `copy_file` writes first, and that a kill leaves. No user chooses such a name."""
    return target.with_name(f"temp-pyredis-{target.name}")


def copy_file(source: Path, target: Path) -> None:
    """Create or replace `target` atomically, so that it survives a power failure. Raises OSError."""
    temporary = temporary_path(target)
    try:
        with source.open("rb") as original, temporary.open("wb") as copy:
            shutil.copymode(source, temporary)
            shutil.copyfileobj(original, copy)
            copy.flush()
            force_to_disk(copy.fileno())
        rename(str(temporary), str(target))
    finally:
        temporary.unlink(missing_ok=True)
    with contextlib.suppress(OSError):  # Some file systems cannot sync a directory.
        sync_directory(str(target.parent))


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
