"""Numbers the file operations of a process and its forks, and lets one of them fail.

The functions of `os` are replaced, not the server's `Disk`, because `up` has files of its own. Log files are
left out.
"""

import builtins
import errno
import io
import mmap
import multiprocessing
import os
import signal
import stat
from enum import StrEnum


class Fault(StrEnum):
    FULL = "full"
    """This operation and all later ones fail if they need space."""
    DENIED = "denied"
    """Only this operation fails."""
    KILL = "kill"
    """The process ends before this operation."""


_BY_PATH = ("open", "stat", "listdir", "scandir", "mkdir", "replace", "unlink", "remove", "truncate", "chmod")
_BY_DESCRIPTOR = ("write", "fsync", "fdatasync", "ftruncate")
_NEED_SPACE = {"create", "write", "mkdir", "fsync", "fdatasync"}
_CHANGE_FILES = {"create", "write", "mkdir", "replace", "unlink", "remove", "truncate", "ftruncate"}


class FileOperations:
    """The operations below `directory` that `fault` can hit. It hits the one with this `number`, from 1."""

    def __init__(self, directory, fault, number):
        self._directory = directory
        self._fault = fault
        self._number = number
        self._count = multiprocessing.Value("i")
        self._description = mmap.mmap(-1, 1024)
        self._seen_folders = set()

    @property
    def count(self):
        return self._count.get_obj().value  # A killed process may hold the lock.

    @property
    def description(self):
        """The operation that was hit; empty if there were fewer."""
        return self._description[:].rstrip(b"\0").decode()

    def install(self):
        """Replace the functions, for the rest of this process."""
        self._stat = os.stat
        for name in (*_BY_PATH, *_BY_DESCRIPTOR):
            setattr(os, name, self._wrap(name, getattr(os, name)))
        builtins.open = io.open = self._wrap_open(io.open)

    def _wrap(self, name, function):
        def wrapper(*arguments, **options):
            creates = name == "open" and arguments[1] & os.O_CREAT
            self._before("create" if creates else name, arguments[0] if arguments else ".")
            return function(*arguments, **options)

        return wrapper

    def _wrap_open(self, function):
        def wrapper(file, mode="r", *arguments, **options):
            is_read = mode.startswith("r")
            if not isinstance(file, int):
                self._before("open" if is_read else "create", file)
            opened = function(file, mode, *arguments, **options)
            if not is_read:  # The buffer writes without `os.write`, so this stands for its first write.
                try:
                    self._before("write", opened.fileno())
                except OSError:
                    opened.close()
                    raise
            return opened

        return wrapper

    def _before(self, name, target):
        path = os.readlink(f"/proc/self/fd/{target}") if isinstance(target, int) else os.fsdecode(target)
        path = os.path.abspath(path)
        if not (self._can_hit(name) and self._is_numbered(name, path)):
            return
        with self._count:
            self._count.value += 1
            count = self._count.value
        if count == self._number:
            self._description.write(f"{name} {os.path.relpath(path, self._directory)}".encode())
        if self._fault is Fault.FULL and count >= self._number:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), path)
        if self._fault is Fault.DENIED and count == self._number:
            raise OSError(errno.EACCES, os.strerror(errno.EACCES), path)
        if self._fault is Fault.KILL and count == self._number:
            os.kill(os.getpid(), signal.SIGKILL)

    def _can_hit(self, name):
        if self._fault is Fault.FULL:
            return name in _NEED_SPACE
        return self._fault is Fault.DENIED or name in _CHANGE_FILES

    def _is_numbered(self, name, path):
        if not path.startswith(self._directory) or path.endswith(".log"):
            return False
        if name != "stat":
            return True
        # Before every operation, a server checks that its folder has not moved. Only the first check counts.
        if path in self._seen_folders:
            return False
        try:
            if stat.S_ISDIR(self._stat(path).st_mode):
                self._seen_folders.add(path)
        except OSError:
            pass
        return True
