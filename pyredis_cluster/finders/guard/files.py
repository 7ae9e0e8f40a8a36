"""Notices when code is about to change a file, or to start or signal a process."""

from __future__ import annotations

import _csv
import contextlib
import gc
import io
import os
import stat
import sys
from collections.abc import Callable, Iterator
from pathlib import PurePath
from types import BuiltinMethodType, MethodType
from typing import Any, Final
from unittest.mock import patch

from pyredis_cluster.finders.guard.call_stack import calling_package, is_called_by, is_called_by_runner
from pyredis_cluster.finders.guard.policy import MOCK_IT, SideEffectPolicy
from pyredis_cluster.finders.guard.references import find_instances
from pyredis_cluster.finders.guard.sql import is_temporary_sqlite
from pyredis_cluster.finders.points import Obstacle

WRITING_METHODS: Final = frozenset({"write", "writelines", "truncate", "writerow", "writerows"})

PROCESSES: Final = Obstacle("the tests start or use other processes", MOCK_IT)
_USE_TMP_PATH: Final = "Let the test put these files in tmp_path, or use try_interleavings."
_WRITING_FLAGS: Final = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC
_PROCESS_EVENTS: Final = (
    *("subprocess.Popen", "os.system", "os.fork", "os.forkpty", "os.exec", "os.spawn", "os.posix_spawn"),
    *("os.startfile", "_winapi.CreateProcess"),
)
_PATH_EVENTS: Final = ("os.chmod", "os.chown", "os.truncate", "os.utime")
"""The audit events whose first argument is the path that changes."""
_LAST_STANDARD_FD: Final = 2
_FILE_CLASSES: Final = (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom, io.FileIO)
_WRAPPER_CLASSES: Final = (io.IOBase, _csv.Writer, BuiltinMethodType, MethodType)
"""The objects through which a stream refers to its file. A CSV writer holds the file's `write` method."""


class FileWatch:
    """Reports changes to files and uses of processes. `handlers` maps audit events to their checks."""

    def __init__(self, policy: SideEffectPolicy) -> None:
        self._policy = policy
        self.handlers: dict[str, Callable[..., None]] = {
            **dict.fromkeys(_PROCESS_EVENTS, self._report_process_use),
            **dict.fromkeys(_PATH_EVENTS, self._check_change),
            **dict.fromkeys(("os.remove", "os.rmdir"), self._check_removal),
            **dict.fromkeys(("os.rename", "os.link", "os.symlink"), self._check_source_and_target),
            **dict.fromkeys(("tempfile.mkstemp", "tempfile.mkdtemp"), self._allow_temporary_path),
            "open": self._check_open,
            "os.mkdir": self._check_creation,
            "os.kill": self._check_signal,
            "os.killpg": self._check_group_signal,
            "shutil.rmtree": self._check_tree_removal,
            "sqlite3.connect": self._check_sqlite_open,
        }

    @contextlib.contextmanager
    def watch_open_files(self) -> Iterator[None]:
        """Detect writes to files that are already open during the block, even writes from compiled code.

        This scans all objects of the process to find the files.
        """
        with contextlib.ExitStack() as patches:
            for file in find_instances(*_FILE_CLASSES):
                patches.enter_context(patch.object(file, "write", _make_visible_to_profiler(file.write)))
            yield

    def check_write(self, file: object) -> None:
        """Report a write to an already open file as a side effect. Temporary files and logs are allowed.

        `file` is the object whose method, such as `write`, is called: a stream, a CSV writer or the `os`
        module.
        """
        is_os_module = file is os.write.__self__  # type: ignore[attr-defined]
        if is_os_module:
            self._check_descriptor_write()
        for raw in _find_raw_files(file):
            self._check_raw_write(raw)

    def _check_raw_write(self, raw: io.FileIO) -> None:
        """Report a write to an open file or pipe. Standard streams, logs and temporary files are allowed."""
        if raw.closed or not raw.writable() or raw.fileno() <= _LAST_STANDARD_FD:
            return
        is_pipe = stat.S_ISFIFO(os.fstat(raw.fileno()).st_mode)
        if not is_pipe:
            appends_to_log = "a" in raw.mode and _is_log(raw.name)
            if not appends_to_log:
                self._check_change(raw.name)
        elif not is_called_by("logging", "_pytest._io", "execnet"):
            self._report_process_use()

    def _check_descriptor_write(self) -> None:
        """Report a call of `os.write`, unless our servers or `tempfile` make it."""
        # A profile function does not get the arguments of `os.write`, so it could write to any file.
        if not is_called_by("pyredis_cluster.server", "tempfile"):
            reason = f"the tests write to a descriptor with os.write, in {calling_package()}"
            self._policy.report_effect(Obstacle(reason, MOCK_IT))

    def _check_open(self, path: Any, mode: object, flags: int) -> None:
        """Report the opening of a file for writing as a side effect, unless it is temporary or a log."""
        if isinstance(path, int):
            return  # The descriptor is already open. Each write to it is checked later.
        if flags & os.O_APPEND and _is_log(path):
            return
        # `tempfile` opens the folder in which it then creates its file.
        if flags & _WRITING_FLAGS and not os.path.isdir(path):
            self._check_change(path)

    def _check_sqlite_open(self, path: Any) -> None:
        """Report the opening of a SQLite database if that would create a file that is not temporary."""
        name = os.fsdecode(path)
        if not is_temporary_sqlite(name, self._policy):
            self._check_creation(name.removeprefix("file:").partition("?")[0])

    def _check_creation(self, path: Any, *_: object) -> None:
        """Report the creation of a file or folder, unless it exists already or is temporary."""
        if not os.path.exists(path):
            self._check_change(path)

    def _allow_temporary_path(self, path: Any) -> None:
        """Allow changes to a path that `tempfile` creates in the system's temporary folder.

        Also remember one in a folder such as `tmp_path`, because not every system tells a descriptor's path.
        """
        name = os.fsdecode(path)
        if self._policy.is_in_system_folder(name) or self._policy.is_temporary(name):
            self._policy.add_temporary(name)

    def _check_removal(self, path: Any, folder_fd: int) -> None:
        """Report `os.remove` or `os.rmdir` as a side effect, unless it is a step of `shutil.rmtree`.

        `folder_fd` is negative unless the path is relative to an open folder.
        """
        # `rmtree` removes by relative names, and its folder was checked.
        if folder_fd < 0 or not is_called_by("shutil"):
            self._check_tree_removal(path)

    def _check_tree_removal(self, path: Any, *_: object) -> None:
        """Report the removal of a file or folder that is not temporary. A teardown may remove anything."""
        if not self._policy.is_tearing_down:
            self._check_change(path)

    def _check_source_and_target(self, source: Any, target: Any, *_: object) -> None:
        """Check both paths of a rename or a link as changed files."""
        self._check_change(source)
        self._check_change(target)

    def _check_change(self, path: Any, *_: object) -> None:
        """Report a change to a file as a side effect. `path` is a path or a file descriptor.

        Temporary files may be changed. So may the files of `logging` and of our servers, and the descriptors
        that pytest writes to.
        """
        if isinstance(path, int):
            if self._policy.is_temporary_descriptor(path) or is_called_by_runner(sys._getframe()):
                return
            name = f"descriptor {path}"
        else:
            name = os.fsdecode(path)
            if self._policy.is_temporary(name):
                return
        if not is_called_by("logging", "pyredis_cluster.server", "pyredis_cluster.deployment.ports"):
            reason = f"the tests change files that are not temporary, such as {os.path.basename(name)}"
            self._policy.report_effect(Obstacle(reason, _USE_TMP_PATH))

    def _check_signal(self, pid: int, signal_number: int) -> None:
        """Report a signal to another process. Signal 0 is allowed: it only checks that the process exists."""
        if signal_number != 0 and pid != os.getpid():
            self._check_group_signal()

    def _check_group_signal(self, *_: object) -> None:
        """Report a signal to other processes, unless it is sent during teardown."""
        if not self._policy.is_tearing_down:
            self._report_process_use()

    def _report_process_use(self, *_: object) -> None:
        self._policy.report_effect(PROCESSES)


def _find_raw_files(stream: object) -> Iterator[io.FileIO]:
    """Yield the files behind a stream, through any wrappers, such as for text, buffering or gzip.

    A wrapper may keep its data until it is closed, so the write to the file itself would be seen too late.
    """
    visited = set()
    unvisited = [stream]
    while unvisited:
        value: Any = unvisited.pop()
        if not issubclass(type(value), _WRAPPER_CLASSES) or id(value) in visited:
            continue
        visited.add(id(value))
        if isinstance(value, io.FileIO):
            yield value
        for part in gc.get_referents(value):
            unvisited += part.values() if type(part) is dict else [part]


def _is_log(path: Any) -> bool:
    """Return whether a file is named like `app.log` or `app.log.1`."""
    return not isinstance(path, int) and ".log" in PurePath(os.fsdecode(path)).suffixes


def _make_visible_to_profiler(write: Callable[[Any], int]) -> Callable[[Any], int]:
    """Wrap a file's `write` in a Python function, so that the profile function sees each call.

    Python does not report the calls that compiled code makes directly to a built-in method.
    """

    def write_from_python(data: Any) -> int:
        return write(data)

    return write_from_python
