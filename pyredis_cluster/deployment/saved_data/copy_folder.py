"""Creates the folder of a safety copy. It gets its final name only when it is complete, and never changes."""

from __future__ import annotations

import contextlib
import hashlib
import json
import shutil
import tempfile
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

from pyredis_cluster.server.storage.files import rename, replace_file, sync_directory

COPIES_FOLDER: Final = "safety-copies"
_UNFINISHED: Final = "unfinished-"
_SEAL_FILE: Final = ".seal"
"""Has a digest of the copy's data, and one of its files' sizes and times, which shows if it was changed."""


@contextlib.contextmanager
def unfinished_copy(user_folder: Path) -> Iterator[Path]:
    """Yield an empty folder that only this user can read, and delete it unless it was finished.

    Raises OSError.
    """
    copies = user_folder / COPIES_FOLDER
    copies.mkdir(exist_ok=True)
    try:
        path = Path(tempfile.mkdtemp(prefix=_UNFINISHED, dir=copies))
        try:
            yield path
        finally:
            shutil.rmtree(path, ignore_errors=True)
    finally:
        with contextlib.suppress(OSError):  # It has other copies.
            copies.rmdir()


def finish_copy(path: Path, digests: Mapping[str, str]) -> str:
    """Keep the folder of `unfinished_copy`, unless an earlier copy has the same `digests`. Raises OSError.

    Return the name of the copy that is kept.
    """
    data_digest = _digest(digests)
    copies = path.parent
    for earlier in sorted(copies.iterdir()):
        if not earlier.name.startswith(_UNFINISHED) and _is_intact_copy(earlier, data_digest):
            return earlier.name
    replace_file(str(path / _SEAL_FILE), f"{data_digest} {_digest_listing(path)}\n".encode())
    if not (copies / ".gitignore").exists():  # The user's folder may be a project, and files have passwords.
        replace_file(str(copies / ".gitignore"), b"*\n")
    name = time.strftime("%Y%m%d-%H%M%S-") + path.name.removeprefix(_UNFINISHED)
    rename(str(path), str(copies / name))
    with contextlib.suppress(OSError):  # Some file systems cannot sync a directory.
        sync_directory(str(copies))
        sync_directory(str(copies.parent))
    return name


def _is_intact_copy(path: Path, data_digest: str) -> bool:
    try:
        seal = (path / _SEAL_FILE).read_text("latin-1").split()
        return data_digest in seal and _digest_listing(path) in seal
    except OSError:
        return False


def _digest_listing(path: Path) -> str:
    listing = {}
    for file in path.rglob("*"):
        if file.is_file() and file.name != _SEAL_FILE:
            status = file.stat()
            listing[file.relative_to(path).as_posix()] = f"{status.st_size} {status.st_mtime_ns}"
    return _digest(listing)


def _digest(mapping: Mapping[str, str]) -> str:
    return hashlib.sha256(json.dumps(sorted(mapping.items())).encode()).hexdigest()
