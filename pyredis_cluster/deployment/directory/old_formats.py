"""Translates the records of earlier formats into today's, without changing a file.

Formats 1 to 12 stored no number. `--load` and the safety copies need this, since neither is ever migrated.
"""

from __future__ import annotations

import contextlib
import glob
import json
import os
import time
from pathlib import Path
from typing import Any, Final

from pyredis_cluster.deployment.directory.layout import (
    DEFAULT_NAMES,
    RECORD,
    DirectoryError,
    FileNames,
    match_server,
    within,
)
from pyredis_cluster.server.aof.rollback import ROLLBACK_SUFFIX

FORMAT: Final = 13
OLD_RESTORE_MARK: Final = "restore-is-unfinished"
OLD_SEAL: Final = ".seal"
"""Shows that a safety copy of format 11 or 12 is complete. Format 11 has no record."""


def is_current(path: Path, stored: Any) -> bool:
    """Whether the content of a JSON file has today's format. Raises DirectoryError for a later one."""
    number = stored.get("format", 0)
    if number > FORMAT:
        raise DirectoryError(
            f"{path} was written by a later version of pyredis-cluster, in format {number}. This version"
            f" reads formats up to {FORMAT}. Upgrade pyredis-cluster."
        )
    return bool(number == FORMAT)


def upgrade_record(stored: Any) -> dict[str, Any]:
    """Return the content of an old cluster.json in today's format. Format 1 had only the shape."""
    shape = dict(stored)
    others = {name: shape.pop(name) for name in ("version", "relative_paths") if name in shape}
    options = shape.pop("options", {})
    return {"shape": shape, **options, **others}


def upgrade_copy_record(copy: Path, stored: Any) -> dict[str, Any]:
    """Return the record of an old safety copy in today's format. Raises OSError."""
    files = stored.get("files") or [
        path.relative_to(copy).as_posix() for path in copy.rglob("[!.]*") if path.is_file()
    ]
    places, patterns = [""], []
    if stored.get("is_of_up", RECORD in files):
        places = [path.name for path in copy.iterdir() if path.name.isdecimal()]
        patterns = [RECORD]
    elif not stored:
        stored = {"file_names": [_infer_file_names(files)]}
        patterns = list(map(glob.escape, files))
    for place in places:
        for names in stored.get("file_names", ()):
            patterns += within(place, match_server(copy / place, names))
    made_s = copy.stat().st_mtime
    with contextlib.suppress(ValueError):  # The user has renamed the copy.
        made_s = time.mktime(time.strptime(copy.name.rpartition("-")[0], "%Y%m%d-%H%M%S"))
    return {
        "reason": "made by an earlier release",
        "patterns": patterns,
        "versions": stored.get("versions", ()),
        "made_s": made_s,
        "sizes": dict.fromkeys(files),
    }


def _infer_file_names(files: list[str]) -> FileNames:
    """Return the names of a server with these files. A kind of file that it lacks gets its default name."""
    names = dict(DEFAULT_NAMES)
    for path in map(Path, files):
        if path.suffix == ".manifest":
            names["appenddirname"] = path.parent.name.removesuffix(ROLLBACK_SUFFIX)
            names["appendfilename"] = path.stem
        elif not path.parent.name and path.suffix != ".aof":
            names["cluster-config-file" if path.suffix == ".conf" else "dbfilename"] = path.name
    return names


def read_old_restore_target(directory: Path) -> str:
    """Return the copy of a restore that format 12 has left unfinished, or else an empty string."""
    try:
        return str(json.loads((directory / OLD_RESTORE_MARK).read_bytes())["targets"][-1])
    except (OSError, ValueError, LookupError, TypeError):
        return "COPY" if os.path.exists(directory / OLD_RESTORE_MARK) else ""
