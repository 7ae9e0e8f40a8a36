"""Finds the newest data files of one server: its snapshot or its AOF. `nodes/up_server.py` has the rules."""

from __future__ import annotations

import contextlib
import os
from pathlib import Path
from typing import TYPE_CHECKING

from pyredis_cluster.server.storage.aof_mark import AOF_MARK, is_newer_than_aof
from pyredis_cluster.server.storage.files import exists

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config

AOF_MARK_TEXT = "The append-only file ends at the time of this file. Snapshots from later are newer.\n"


def find_newest_files(config: Config) -> list[Path]:
    """Return the snapshot or the files of the AOF that a starting server loads, if any. Raises OSError."""
    if not is_aof_newest(config):
        snapshot = config.path("dbfilename")
        return [Path(snapshot)] if exists(snapshot) else []
    if not has_aof(config):
        return []
    aof_name = config.text("appendfilename")
    folder = Path(config.in_directory(_aof_directory(config)))
    parts = [path for path in folder.glob("*") if path.name.startswith(aof_name)]
    return parts or [Path(config.in_directory(aof_name))]


def measure_aof_bytes(config: Config) -> int:
    """Return the size of the AOF that a starting server loads, or 0 if there is none or it is unreadable."""
    try:
        files = find_newest_files(config) if is_aof_newest(config) else []
        return sum(file.stat().st_size for file in files)
    except OSError:
        return 0


def is_aof_newest(config: Config) -> bool:
    """Whether a starting server should load its AOF rather than its snapshot. Raises OSError.

    The file with the newer data wins. If neither file exists, `appendonly` decides.
    """
    if not has_aof(config):
        return config.flag("appendonly") and not exists(config.path("dbfilename"))
    return not is_newer_than_aof(config.path("dbfilename"), config.in_directory(AOF_MARK))


def mark_old_aof(config: Config) -> None:
    """Write the mark file, which says when the AOF was turned off, if an older version of `up` wrote none.

    This is done only if the snapshot is newer than the AOF: the AOF was then off when the server ended.
    """
    if not has_aof(config) or exists(config.in_directory(AOF_MARK)):
        return
    with contextlib.suppress(OSError):
        mtimes_ns = [
            entry.stat().st_mtime_ns for entry in os.scandir(config.in_directory(_aof_directory(config)))
        ]
        aof_mtime_ns = max(mtimes_ns, default=0)
        if os.stat(config.path("dbfilename")).st_mtime_ns > aof_mtime_ns:
            path = config.in_directory(AOF_MARK)
            with open(path, "w", encoding="ascii") as file:
                file.write(AOF_MARK_TEXT)
            os.utime(path, ns=(aof_mtime_ns, aof_mtime_ns))


def _aof_directory(config: Config) -> str:
    return config.text("appenddirname")


def has_aof(config: Config) -> bool:
    """Whether the server's directory has the files of an AOF. Raises OSError.

    Incremental files without a manifest count too. They cannot be loaded, and the start reports that.
    """
    aof_name = config.text("appendfilename")
    if exists(config.locate(config.in_directory(aof_name))):
        return True  # the single AOF file of Redis before version 7
    try:
        file_names = os.listdir(config.locate(config.in_directory(_aof_directory(config))))
    except (FileNotFoundError, NotADirectoryError):
        return False
    # If the first rewrite is interrupted, it leaves only a base file. That does not count as an AOF yet.
    return any(
        file_name.startswith(aof_name) and (file_name.endswith((".manifest", ".incr.aof")))
        for file_name in file_names
    )
