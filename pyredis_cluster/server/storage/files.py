"""Replaces files atomically, and syncs files and directories so that they survive a power failure."""

from __future__ import annotations

import contextlib
import os
import sys
import time
from collections.abc import Callable
from typing import TypeVar

from pyredis_cluster.interpreter.threads import unpatched

_T = TypeVar("_T")

_F_FULLFSYNC = 51
"""The number of `fcntl.F_FULLFSYNC`, which Python defines on macOS only."""

WRITE = os.O_WRONLY | getattr(os, "O_BINARY", 0)
"""The flags of `os.open` for writing. Without `O_BINARY`, Windows writes CRLF for each LF."""

KEEPS_OPEN_FILES = sys.platform == "win32"
"""Whether the system refuses to rename, replace or remove an open file, and to truncate a mapped one."""

_RETRY_DELAYS_S = (0.001, 0.004, 0.015, 0.03, 0.05, 0.1, 0.3)


def exists(path: str) -> bool:
    """Whether a file or directory exists. Raises OSError if that cannot be told, unlike `os.path.exists`.

    Data that is only out of reach must not pass for missing: the next save would replace it.
    """
    try:
        os.stat(path)
    except (FileNotFoundError, NotADirectoryError):
        return False
    return True


def retry_on_windows(operation: Callable[[], _T]) -> _T:
    """Run an operation on a file, and return its result. Raises OSError.

    Windows refuses to rename or delete a file while another program, such as a virus scanner, reads it. It
    also refuses to open a file that is being replaced or deleted. So there, this retries for half a second.
    """
    for delay_s in _RETRY_DELAYS_S if KEEPS_OPEN_FILES else ():
        with contextlib.suppress(PermissionError):
            return operation()
        time.sleep(delay_s)
    return operation()


def rename(source: str, target: str) -> None:
    """Rename a closed file, and replace `target` if it exists. Raises OSError."""
    retry_on_windows(lambda: os.replace(source, target))


def force_to_disk(fd: int) -> None:
    """Sync an open file or directory: return when its data would survive a power failure. Raises OSError."""
    if sys.platform == "darwin":
        # On macOS, fsync is not enough, because the drive may still keep the data only in its cache.
        from fcntl import fcntl

        try:
            fcntl(fd, _F_FULLFSYNC)
        except OSError:  # some file systems, such as network shares, do not support F_FULLFSYNC
            os.fsync(fd)
    elif hasattr(os, "fdatasync"):
        os.fdatasync(fd)
    else:
        os.fsync(fd)


def replace_file(path: str, content: bytes, *, sync: bool = True) -> None:
    """Replace the content of a file. After a crash, it has either the old or the new content. Raises OSError.

    An existing file keeps its permissions. A new file gets the permissions 644, restricted by the umask.
    Without `sync`, a power failure may lose both contents.
    """
    mode: int | None = None
    with contextlib.suppress(FileNotFoundError):
        mode = os.stat(path).st_mode & 0o777
    temporary = f"{path}.tmp-{os.getpid()}-{time.time_ns()}"
    fd = os.open(temporary, WRITE | os.O_CREAT | os.O_EXCL, 0o644 if mode is None else 0o600)
    try:
        with open(fd, "wb") as file:
            file.write(content)
            file.flush()
            if sync:
                force_to_disk(file.fileno())
        if mode is not None:
            os.chmod(temporary, mode)
        rename(temporary, path)
    except OSError:
        with contextlib.suppress(OSError):
            os.unlink(temporary)
        raise
    if not sync:
        return
    # Some platforms and file systems cannot sync a directory. The new content itself is already synced.
    with contextlib.suppress(OSError):
        sync_directory(os.path.dirname(path) or ".")


def sync_directory(path: str) -> None:
    """Sync a directory, so that created and renamed files survive a power failure. Raises OSError."""
    if os.name == "nt":  # Windows has no such sync: `os.open` refuses directories
        return
    fd = os.open(path, os.O_RDONLY)
    try:
        force_to_disk(fd)
    finally:
        close_directory(fd)


def close_directory(fd: int) -> None:
    """Close a directory's descriptor. gevent's `os.close` would leave that to a hub, which may never run."""
    unpatched("os", "close")(fd)
