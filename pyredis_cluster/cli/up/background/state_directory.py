"""The state directory of a detached cluster: the files through which other commands find and stop it.

Process ids are reused, so none is trusted and no signal is sent. Instead, the cluster's process holds a lock
on the file `running`, which the operating system releases however that process exits. To stop the cluster,
`down` creates the file `stop`, for which the process polls. A second lock, on the file `turn`, lets only one
program at a time start or stop the cluster. While the cluster runs, it restores its files if they are deleted
or damaged.

The process deletes `ready.json` only when it stops cleanly. So if that file outlives the process, data may
have been lost. Deleting a file works even on a full disk, and the processes of earlier releases do the same.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import re
import time
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Final

import click

from pyredis_cluster.cli.up.private_file import write_privately
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.server.storage.locked_file import SystemLockedFile

HOME_VARIABLE: Final = "PYREDIS_CLUSTER_HOME"
POLL_S: Final = 0.05
_RESTORE_TIMEOUT_S: Final = 1.0
_DELETE_TIMEOUT_S: Final = 1.0
_NAME: Final = re.compile(r"[a-z0-9][a-z0-9._-]{0,63}", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class DetachedCluster:
    """Describes a cluster that `up --detach` has started. This is the content of `ready.json`.

    `started_in` is the working directory of that command. `table` is the text that `up` prints about the
    cluster, and `json_line` is the text that it prints with --json.
    """

    name: str
    started_in: str
    pid: int
    table: str
    json_line: str

    @property
    def details(self) -> dict[str, Any]:
        """The parsed `json_line`: the addresses, the login, and other details of the nodes."""
        return dict(json.loads(self.json_line))

    @property
    def directory(self) -> Path | None:
        """The absolute path of the cluster's --dir, or None if it was started without one."""
        directory = self.details.get("directory")
        return None if directory is None else Path(self.started_in, directory)


@dataclass(frozen=True, slots=True)
class ClusterSelector:
    """Selects a detached cluster by its name or its --dir.

    With neither, it selects the unnamed cluster that was started from the current directory.
    """

    name: str = ""
    directory: str = ""

    def __str__(self) -> str:
        """Return the words that follow "cluster" in a message, such as "named shop"."""
        if self.directory:
            return f"with --dir {self.directory}"
        return f"named {self.name}" if self.name else "that was started from this directory"

    def home(self) -> StateDirectory | None:
        """Return the state directory of the selected cluster, or None if no cluster uses the given --dir.

        Raises UpError and OSError.
        """
        if not self.directory:
            return StateDirectory.for_name(self.name)
        matches = [
            state_dir for state_dir in _all_state_directories() if state_dir.has_directory(self.directory)
        ]
        # Prefer a running cluster: the state files of a killed cluster may still name the same --dir.
        return max(matches, key=StateDirectory.is_occupied, default=None)


class StateDirectory:
    """The directory with the state of one detached cluster: its log, its locks and its `ready.json`.

    All methods may raise OSError.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self.log = path / "log"
        """The output of the cluster's process: the events of its nodes, and errors."""
        self.options = path / "options"
        """A hash of the options with which the cluster was started."""
        self.stop = path / "stop"
        """`down` creates this file to stop the cluster, whose process then deletes it."""
        self.keeps_running = path / "goes-on"
        """The process creates this file if it keeps running because a node cannot save its data."""
        self._ready = path / "ready.json"
        self._running = path / "running"
        self._running_lock: tuple[SystemLockedFile, os.stat_result] | None = None
        """The `running` lock and the identity of the locked file. Set only in the cluster's own process."""
        self._contents_to_restore: dict[Path, bytes] = {}
        """The content of each file that `restore` recreates. Filled only in the cluster's own process."""

    @classmethod
    def for_name(cls, name: str) -> StateDirectory:
        """Return the state directory of the cluster with this name. Raises UpError for an invalid name.

        An empty name means the unnamed cluster that was started from the current directory.
        """
        if not name:
            directory = os.path.normcase(os.path.realpath(os.getcwd()))
            return cls(_root_directory() / f"of-{hashlib.sha256(os.fsencode(directory)).hexdigest()[:16]}")
        if not is_valid_name(name):
            raise UpError(
                f"{name!r} is not a valid cluster name: use up to 64 letters, digits, `.`, `_` and `-`."
            )
        return cls(_root_directory() / f"named-{name}")

    @contextlib.contextmanager
    def exclusive_access(self) -> Iterator[None]:
        """Wait until no other program starts or stops this cluster, and lock them out during the block."""
        self.path.mkdir(mode=0o700, parents=True, exist_ok=True)
        with contextlib.closing(self._wait_for_lock("turn")):
            yield

    @contextlib.contextmanager
    def mark_running(self) -> Iterator[None]:
        """Hold the `running` lock during the block. Only the cluster's own process calls this.

        If the cluster stops without losing data, call `record_clean_end` before the block ends.
        """
        self._running_lock = self._wait_for_lock("running"), self._running.stat()
        with contextlib.suppress(FileNotFoundError):
            self._contents_to_restore[self.options] = self.options.read_bytes()
        try:
            yield
        finally:
            self._running_lock[0].close()

    def record_clean_end(self) -> None:
        """Delete the state files, which tells `down` that no data was lost.

        Only the cluster's own process calls this. Does nothing if another cluster has taken over the
        directory. Retries for a second, because Windows cannot delete a file while another program reads it.
        """
        deadline_s = time.monotonic() + _DELETE_TIMEOUT_S
        while self._holds_lock():
            self.clear()
            if not self._ready.exists() or time.monotonic() > deadline_s:
                return
            time.sleep(POLL_S)

    def _holds_lock(self) -> bool:
        """Whether this process holds the `running` lock, and the file has not been deleted or replaced."""
        if self._running_lock is None:
            return False
        _lock, locked_file_stat = self._running_lock
        try:
            return os.path.samestat(locked_file_stat, self._running.stat())
        except FileNotFoundError:
            return False

    def restore(self) -> bool:
        """Recreate the cluster's lock and state files if someone has deleted or changed them.

        Only the cluster's own process calls this, within `mark_running`. Returns False if another cluster has
        taken the lock in the meantime.
        """
        assert self._running_lock is not None
        if not self._holds_lock():
            self.path.mkdir(mode=0o700, parents=True, exist_ok=True)
            if (lock := self._try_lock("running")) is None:
                return False
            self._running_lock[0].close()
            self._running_lock = lock, self._running.stat()
        for path, content in self._contents_to_restore.items():
            if not path.exists() or path.read_bytes() != content:
                write_privately(str(path), content.decode(errors="surrogateescape"))
        return True

    def wait_until_restored(self) -> None:
        """If the lock file is missing, give a cluster that may be running the time to restore it."""
        deadline_s = time.monotonic() + _RESTORE_TIMEOUT_S
        while not self._running.exists() and time.monotonic() < deadline_s:
            time.sleep(POLL_S)

    def _wait_for_lock(self, name: str) -> SystemLockedFile:
        while (lock := self._try_lock(name)) is None:
            time.sleep(POLL_S)
        return lock

    def _try_lock(self, name: str) -> SystemLockedFile | None:
        """Lock a file of this directory. Return None if another process holds the lock."""
        try:
            return SystemLockedFile(str(self.path / name), lambda function: function())
        except BlockingIOError:
            return None

    def is_occupied(self) -> bool:
        """Return whether the cluster's process is alive, that is, whether the `running` file is locked."""
        if not self._running.exists():
            return False
        lock = self._try_lock("running")
        if lock is not None:
            lock.close()
        return lock is None

    def clear(self) -> None:
        """Delete the files that describe or control a running cluster. The log and the lock files stay."""
        for path in (self._ready, self.options, self.stop, self.keeps_running):
            with contextlib.suppress(OSError):  # Windows refuses while another program reads the file.
                path.unlink()

    def publish(self, cluster: DetachedCluster) -> None:
        """Write `ready.json`, which tells other programs that the cluster has started and how to reach it."""
        text = json.dumps(asdict(cluster))
        self._contents_to_restore[self._ready] = text.encode()
        write_privately(str(self._ready), text)

    def find(self) -> DetachedCluster | None:
        """Return the description of the cluster, or None if it is not running or is still starting."""
        return self._read_ready_file() if self.is_occupied() else None

    def has_left_data_unsaved(self) -> bool:
        """Whether data may have been lost: the last cluster had a --dir, and did not stop cleanly."""
        cluster = None if self.is_occupied() else self._read_ready_file()
        return cluster is not None and cluster.details.get("directory") is not None

    def has_directory(self, directory: str) -> bool:
        """Return whether `directory` is the --dir of this cluster, which may be running or have crashed."""
        cluster = self._read_ready_file()
        if cluster is None or cluster.directory is None:
            return False
        return cluster.directory.resolve() == Path(directory).resolve()

    def find_without_lock(self) -> DetachedCluster | None:
        """Return the description of the cluster if its lock file was deleted, and otherwise None.

        Without the lock file, it is unknown whether the cluster is still running.
        """
        return None if self._running.exists() else self._read_ready_file()

    def _read_ready_file(self) -> DetachedCluster | None:
        """Return the cluster that `ready.json` describes, or None if the file is missing or damaged."""
        try:
            return DetachedCluster(**json.loads(self._ready.read_bytes()))
        except (FileNotFoundError, ValueError, TypeError):
            return None


def is_valid_name(name: str) -> bool:
    """Whether a detached cluster can have this name."""
    return _NAME.fullmatch(name) is not None


def list_detached_clusters() -> list[DetachedCluster]:
    """Return all running detached clusters of this user. Raises OSError."""
    return [cluster for state_dir in _all_state_directories() if (cluster := state_dir.find())]


def _all_state_directories() -> list[StateDirectory]:
    return [StateDirectory(path) for path in sorted(_root_directory().glob("*")) if path.is_dir()]


def _root_directory() -> Path:
    """Return the directory that contains the state directories of all detached clusters of this user."""
    return Path(
        os.environ.get(HOME_VARIABLE) or click.get_app_dir("pyredis-cluster", roaming=False)
    ).absolute()
