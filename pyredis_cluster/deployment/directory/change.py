"""Makes a change of several files happen as a whole or not at all. The caller holds the directory's lock.

1. The files that may change are copied to a backup.
2. The mark is written, with the patterns of these files.
3. The files are changed.
4. The mark is deleted.

Whoever finds the mark undoes the change. The backup never changes, so that can be repeated after a kill.
"""

from __future__ import annotations

import contextlib
import filecmp
import os
import shutil
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

from pyredis_cluster.deployment.directory.copies import CopyRecord, keep_files
from pyredis_cluster.deployment.directory.guard import excluding_servers
from pyredis_cluster.deployment.directory.layout import MARK, STORE, list_files, list_folders
from pyredis_cluster.deployment.directory.mark import Mark, read_mark
from pyredis_cluster.deployment.directory.writing import copy_with_time, delete_file, make_folder, write_json
from pyredis_cluster.files import TEMPORARY_PREFIX, exists

_TEMPORARY_BACKUP: Final = f"{TEMPORARY_PREFIX}backup"


@contextlib.contextmanager
def changing(
    directory: Path, patterns: Sequence[str], target: str = "", backup: Path | None = None
) -> Iterator[None]:
    """Undo what the block does to the files of `patterns`, unless it calls `finish_change`. Raises OSError.

    If the files have data, pass their safety copy as `backup`. A restore passes the name of its `target`.
    """
    try:
        if backup is None:
            backup = directory / _TEMPORARY_BACKUP
            make_folder(backup, like=directory)
            for name in list_files(directory, patterns):
                copy_with_time(directory / name, backup / name)
        mark = Mark(target, patterns, backup.relative_to(directory).as_posix())
        if read_mark(directory) is not None:  # The backup has a mixture that must not lose its mark.
            mark = Mark(target)
        write_json(directory / MARK, mark._asdict())
        yield
    finally:
        with contextlib.suppress(OSError):  # The next `recover` tries again.
            _undo(directory)


def finish_change(directory: Path) -> None:
    """Keep the changed files. Raises OSError."""
    delete_file(directory / MARK)
    shutil.rmtree(directory / _TEMPORARY_BACKUP, ignore_errors=True)


def recover(directory: Path) -> list[str]:
    """Undo an interrupted change, if that is possible, and return notes for the user. Raises OSError."""
    mark = _read_undoable_mark(directory)
    with excluding_servers(directory, mark.patterns if mark else ()):
        notes = _undo(directory)
    for folder in (directory, directory / STORE):
        _delete_temporary_files(folder)
    return notes


def _read_undoable_mark(directory: Path) -> Mark | None:
    mark = read_mark(directory)
    return mark if mark and mark.backup and exists(str(directory / mark.backup)) else None


def _undo(directory: Path) -> list[str]:
    notes = []
    if (mark := _read_undoable_mark(directory)) is not None:
        notes.append(f"A {mark.kind} of {directory} was interrupted, and has been undone.")
        if mark.backup != _TEMPORARY_BACKUP and _has_new_data(directory, mark):
            copy = keep_files(
                directory, CopyRecord(f"written during an unfinished {mark.kind}", mark.patterns)
            )
            notes.append(f"The files that were written since then are in {copy}.")
        _put_back(directory, mark)
        delete_file(directory / MARK)
    shutil.rmtree(directory / _TEMPORARY_BACKUP, ignore_errors=True)
    return notes


def _has_new_data(directory: Path, mark: Mark) -> bool:
    """Whether a data file is in neither copy. Starting nodes, or a real Redis, may have had clients."""
    copied = list((directory / mark.backup).rglob("*"))
    if mark.target:
        copied += (directory / STORE / mark.target).rglob("*")
    for name in list_files(directory, mark.patterns):
        is_data = not name.endswith((".conf", ".json"))
        if is_data and not any(_has_same_content(directory / name, file) for file in copied):
            return True
    return False


def _put_back(directory: Path, mark: Mark) -> None:
    for folder in list_folders(directory, mark.patterns):
        if folder != directory:
            _delete_temporary_files(folder)
    backup = directory / mark.backup
    replace_files(
        directory, mark.patterns, {name: backup / name for name in list_files(backup, mark.patterns)}
    )
    if mark.backup == _TEMPORARY_BACKUP:
        for folder in reversed(list_folders(directory, mark.patterns)):
            if folder != directory and not folder.is_symlink() and not os.listdir(folder):
                folder.rmdir()


def _delete_temporary_files(folder: Path) -> None:
    for path in folder.glob(f"{TEMPORARY_PREFIX}*"):
        if path.is_dir():
            shutil.rmtree(path, ignore_errors=True)
        else:
            delete_file(path)


def has_files(directory: Path, patterns: Collection[str], sources: Mapping[str, Path]) -> bool:
    """Whether `replace_files` would change nothing. Raises OSError."""
    present = list_files(directory, patterns)
    return present == sorted(sources) and all(_is_same(directory / name, sources[name]) for name in present)


def replace_files(directory: Path, patterns: Collection[str], sources: Mapping[str, Path]) -> None:
    """Replace the files of `patterns` by `sources`, which have their new relative paths. Raises OSError."""
    for name in list_files(directory, patterns):  # Deleting comes first, to free space.
        if name not in sources:
            delete_file(directory / name)
    for name, source in sources.items():
        if not _is_same(directory / name, source):
            copy_with_time(source, directory / name)


def _is_same(file: Path, source: Path) -> bool:
    return _has_same_content(file, source) and file.stat().st_mtime_ns == source.stat().st_mtime_ns


def _has_same_content(first: Path, second: Path) -> bool:
    filecmp.clear_cache()  # It takes a file with the same size and time for the one that it has compared.
    return first.is_file() and filecmp.cmp(first, second, shallow=False)
