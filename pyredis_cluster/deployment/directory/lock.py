"""The lock on a directory. It needs no file, and the system releases it however its process ends.

`up`, `run` and `restore` hold it exclusively. Each server holds a shared one on its own `dir`.
"""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Iterator
from pathlib import Path

from pyredis_cluster.deployment.directory.layout import DirectoryError

if sys.platform == "win32":
    import errno
    import mmap

    class DirectoryLock:
        """Is held from its construction until `close`. Raises BlockingIOError if another lock conflicts.

        Windows cannot lock a directory. So each holder sets a flag in named memory, which exists until its
        last user has closed it.
        """

        def __init__(self, path: str, *, is_exclusive: bool) -> None:
            status = os.stat(path)
            # Python 3.11 has only the low bits of these numbers.
            shared = f"pyredis-cluster-{status.st_dev % 2**32}-{status.st_ino % 2**64}"
            exclusive = f"{shared}-exclusive"
            if _is_set(exclusive):
                raise BlockingIOError(errno.EAGAIN, os.strerror(errno.EAGAIN))
            self._flag = mmap.mmap(-1, 1, tagname=exclusive if is_exclusive else shared)
            self._flag[0] = 1
            if _is_set(shared if is_exclusive else exclusive):
                self.close()
                raise BlockingIOError(errno.EAGAIN, os.strerror(errno.EAGAIN))

        def close(self) -> None:
            """Release the lock."""
            self._flag.close()

    def _is_set(name: str) -> bool:
        with mmap.mmap(-1, 1, tagname=name) as flag:
            return flag[0] == 1

else:
    from fcntl import LOCK_EX, LOCK_NB, LOCK_SH, flock

    from pyredis_cluster.files import close_directory
    from pyredis_cluster.server.net.inheritance import not_inherited

    class DirectoryLock:
        """Is held from its construction until `close`. Raises BlockingIOError if another lock conflicts.

        Raises other OSErrors if the directory cannot be opened, or its file system has no locks.
        """

        def __init__(self, path: str, *, is_exclusive: bool) -> None:
            self._fd = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
            try:
                flock(self._fd, (LOCK_EX if is_exclusive else LOCK_SH) | LOCK_NB)
            except OSError:
                self.close()
                raise
            not_inherited(self)

        def fileno(self) -> int:
            """The descriptor that holds the lock; -1 after `close`."""
            return self._fd

        def close(self) -> None:
            """Release the lock."""
            if self._fd >= 0:
                close_directory(self._fd)
                self._fd = -1


class InUseError(DirectoryError):
    """Another process, or a server in this one, uses the directory."""


def describe_use(folder: Path) -> str:
    """Return the message for a folder that cannot be locked."""
    return f"{folder} is in use by a server, or by `up`, `run` or `restore`. Stop it first."


@contextlib.contextmanager
def locking(folder: Path) -> Iterator[None]:
    """Hold the exclusive lock during the block. Raises InUseError."""
    with contextlib.ExitStack() as stack:
        try:
            stack.callback(DirectoryLock(str(folder), is_exclusive=True).close)
        except BlockingIOError:
            raise InUseError(describe_use(folder)) from None
        except OSError:  # Some file systems have no locks. Other errors show when files are used.
            pass
        yield
