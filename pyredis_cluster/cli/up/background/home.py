"""The files by which a cluster of `up --detach` is found again, and asked to end.

No process id is trusted and no signal is sent. The cluster's process holds the lock `running`, which the
system frees however that process ends. It looks for the file `stop`, which `down` creates. The lock `turn`
lets only one program at a time start or end the cluster. While the cluster runs, it restores those of its
files that are deleted or damaged.

The process deletes `ready.json` only when it ends cleanly. If that file outlives it, data may be lost. This
needs no space on the disk, and holds for the processes of earlier releases, too.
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
_RESTORING_S: Final = 1.0
_DELETING_S: Final = 1.0
_NAME: Final = re.compile(r"[a-z0-9][a-z0-9._-]{0,63}", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class DetachedCluster:
    """A detached cluster that is ready. `up` prints its `table`, or with --json its `json_line`."""

    name: str
    started_in: str
    pid: int
    table: str
    json_line: str

    @property
    def details(self) -> dict[str, Any]:
        """The fields of `json_line`."""
        return dict(json.loads(self.json_line))

    @property
    def directory(self) -> Path | None:
        """Its --dir, if it has one."""
        directory = self.details.get("directory")
        return None if directory is None else Path(self.started_in, directory)


@dataclass(frozen=True, slots=True)
class ClusterSelector:
    """Selects a detached cluster by name or by --dir. The default is that of the current directory."""

    name: str = ""
    directory: str = ""

    def __str__(self) -> str:
        """Return the words that follow `cluster` in a message."""
        if self.directory:
            return f"with --dir {self.directory}"
        return f"named {self.name}" if self.name else "that was started from this directory"

    def home(self) -> StateDirectory | None:
        """Return the state directory of the selected cluster, or None if no cluster uses the given --dir.

        Raises UpError and OSError.
        """
        if not self.directory:
            return StateDirectory.for_name(self.name)
        homes = [home for home in _all_homes() if home.has_directory(self.directory)]
        # A cluster that was killed has left its files, and another may have its directory by now.
        return max(homes, key=StateDirectory.is_occupied, default=None)


class StateDirectory:
    """The directory with the state of one detached cluster: its log, its locks and its `ready.json`.

    All methods may raise OSError.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self.log = path / "log"
        """The output of the cluster's process: the events of its nodes, and errors."""
        self.options = path / "options"
        """A digest of the options with which it was started."""
        self.stop = path / "stop"
        """`down` creates this file to stop the cluster, whose process then deletes it."""
        self.keeps_running = path / "goes-on"
        """The process creates this file if it keeps running because a node cannot save its data."""
        self._ready = path / "ready.json"
        self._running = path / "running"
        self._held: tuple[SystemLockedFile, os.stat_result] | None = None
        """In the cluster's own process: its lock, and the identity of the locked file."""
        self._contents: dict[Path, bytes] = {}
        """In the cluster's own process: the files that `restore` keeps."""

    @classmethod
    def for_name(cls, name: str) -> StateDirectory:
        """Return the home of the named cluster, or of the current directory's cluster. Raises UpError."""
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
        """Wait until no other program starts or ends this cluster, and keep them out during the block."""
        self.path.mkdir(mode=0o700, parents=True, exist_ok=True)
        with contextlib.closing(self._wait_for_lock("turn")):
            yield

    @contextlib.contextmanager
    def mark_running(self) -> Iterator[None]:
        """Hold the `running` lock during the block. Only the cluster's own process calls this.

        If the cluster stops without losing data, call `record_clean_end` before the block ends.
        """
        self._held = self._wait_for_lock("running"), self._running.stat()
        with contextlib.suppress(FileNotFoundError):
            self._contents[self.options] = self.options.read_bytes()
        try:
            yield
        finally:
            self._held[0].close()

    def record_clean_end(self) -> None:
        """Delete the cluster's files, unless another cluster has replaced it. Call this in its process."""
        end_s = time.monotonic() + _DELETING_S
        while self._holds_lock():
            self.clear()
            if not self._ready.exists() or time.monotonic() > end_s:
                return
            time.sleep(POLL_S)

    def _holds_lock(self) -> bool:
        """Whether this process holds the lock on the present file `running`."""
        try:
            return self._held is not None and os.path.samestat(self._held[1], self._running.stat())
        except FileNotFoundError:
            return False

    def restore(self) -> bool:
        """Recreate the cluster's lock and state files if someone has deleted or changed them.

        Only the cluster's own process calls this, within `mark_running`. Returns False if another cluster has
        taken the lock in the meantime.
        """
        assert self._held is not None
        if not self._holds_lock():
            self.path.mkdir(mode=0o700, parents=True, exist_ok=True)
            if (lock := self._lock("running")) is None:
                return False
            self._held[0].close()
            self._held = lock, self._running.stat()
        for path, content in self._contents.items():
            if not path.exists() or path.read_bytes() != content:
                write_privately(str(path), content.decode(errors="surrogateescape"))
        return True

    def wait_until_restored(self) -> None:
        """If the lock file is missing, give a cluster that may be running the time to restore it."""
        end_s = time.monotonic() + _RESTORING_S
        while not self._running.exists() and time.monotonic() < end_s:
            time.sleep(POLL_S)

    def _wait_for_lock(self, name: str) -> SystemLockedFile:
        while (lock := self._lock(name)) is None:
            time.sleep(POLL_S)
        return lock

    def _lock(self, name: str) -> SystemLockedFile | None:
        """Lock a file of this directory. Return None if another process holds the lock."""
        try:
            return SystemLockedFile(str(self.path / name), lambda function: function())
        except BlockingIOError:
            return None

    def is_occupied(self) -> bool:
        """Return whether the cluster's process is alive, as shown by its hold on the `running` lock."""
        if not self._running.exists():
            return False
        lock = self._lock("running")
        if lock is not None:
            lock.close()
        return lock is None

    def clear(self) -> None:
        """Delete the files that only make sense while the cluster runs."""
        for path in (self._ready, self.options, self.stop, self.keeps_running):
            with contextlib.suppress(OSError):  # Windows refuses while another program reads the file.
                path.unlink()

    def publish(self, cluster: DetachedCluster) -> None:
        """Tell other programs that the cluster is ready."""
        text = json.dumps(asdict(cluster))
        self._contents[self._ready] = text.encode()
        write_privately(str(self._ready), text)

    def find(self) -> DetachedCluster | None:
        """Return the cluster, if it runs and has become ready."""
        return self._read_ready_file() if self.is_occupied() else None

    def has_left_data_unsaved(self) -> bool:
        """Whether the last cluster had a --dir and did not stop cleanly."""
        cluster = None if self.is_occupied() else self._read_ready_file()
        return cluster is not None and cluster.details.get("directory") is not None

    def has_directory(self, directory: str) -> bool:
        """Return whether `directory` is the --dir of this cluster, which may be running or have crashed."""
        cluster = self._read_ready_file()
        if cluster is None or cluster.directory is None:
            return False
        return cluster.directory.resolve() == Path(directory).resolve()

    def find_without_lock(self) -> DetachedCluster | None:
        """Return the cluster if its lock file was deleted. It is unknown whether it still runs."""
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
    return [found for home in _all_homes() if (found := home.find())]


def _all_homes() -> list[StateDirectory]:
    return [StateDirectory(path) for path in sorted(_root_directory().glob("*")) if path.is_dir()]


def _root_directory() -> Path:
    return Path(
        os.environ.get(HOME_VARIABLE) or click.get_app_dir("pyredis-cluster", roaming=False)
    ).absolute()
