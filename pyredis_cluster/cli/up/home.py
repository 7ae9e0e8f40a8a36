"""The files by which a cluster of `up --detach` is found again, and asked to end.

No process id is trusted and no signal is sent. The cluster's process holds the lock `running`, which the
system frees however that process ends. It looks for the file `stop`, which `down` creates. The lock `turn`
lets only one program at a time start or end the cluster.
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

from pyredis_cluster.cli.up.shape import UpError, write_privately
from pyredis_cluster.server.storage.locked_file import SystemLockedFile

HOME_VARIABLE: Final = "PYREDIS_CLUSTER_HOME"
POLL_S: Final = 0.05
_NAME: Final = re.compile(r"[a-z0-9][a-z0-9._-]{0,63}", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Detached:
    """A detached cluster that is ready. `up` prints its `table`, or with --json its `json_line`."""

    name: str
    started_in: str
    pid: int
    table: str
    json_line: str

    @property
    def told(self) -> dict[str, Any]:
        """The fields of `json_line`."""
        return dict(json.loads(self.json_line))


class Home:
    """The directory with the files of one detached cluster. All methods raise OSError."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.log = path / "log"
        """What the cluster's process prints: the story of its nodes, and errors."""
        self.options = path / "options"
        """A digest of the options with which it was started."""
        self.stop = path / "stop"
        """Asks it to end. It deletes this file when it has seen it."""
        self.goes_on = path / "goes-on"
        """Tells that it has not ended, because a node cannot save its data."""
        self._ready = path / "ready.json"

    @classmethod
    def of(cls, name: str) -> Home:
        """The home of the cluster with this name, or else of the current directory's. Raises UpError."""
        if not name:
            directory = os.path.normcase(os.path.realpath(os.getcwd()))
            return cls(_root() / f"of-{hashlib.sha256(os.fsencode(directory)).hexdigest()[:16]}")
        if not _NAME.fullmatch(name):
            raise UpError(
                f"{name!r} is no name for a cluster: use up to 64 letters, digits, `.`, `_` and `-`."
            )
        return cls(_root() / f"named-{name}")

    @contextlib.contextmanager
    def turn(self) -> Iterator[None]:
        """Wait until no other program starts or ends this cluster, and keep them out during the block."""
        self.path.mkdir(mode=0o700, parents=True, exist_ok=True)
        with contextlib.closing(self._wait_for_lock("turn")):
            yield

    @contextlib.contextmanager
    def occupied(self) -> Iterator[None]:
        """Mark the cluster as running during the block. This is for its own process."""
        with contextlib.closing(self._wait_for_lock("running")):
            try:
                yield
            finally:
                self.clear()

    def _wait_for_lock(self, name: str) -> SystemLockedFile:
        while (lock := self._lock(name)) is None:
            time.sleep(POLL_S)
        return lock

    def _lock(self, name: str) -> SystemLockedFile | None:
        try:
            return SystemLockedFile(str(self.path / name), lambda function: function())
        except BlockingIOError:
            return None

    def is_occupied(self) -> bool:
        """Whether the process of the cluster exists."""
        if not self.path.is_dir():
            return False
        lock = self._lock("running")
        if lock is not None:
            lock.close()
        return lock is None

    def clear(self) -> None:
        """Delete the files that only make sense while the cluster runs."""
        for path in (self._ready, self.options, self.stop, self.goes_on):
            with contextlib.suppress(OSError):  # Windows refuses while another program reads the file.
                path.unlink()

    def publish(self, cluster: Detached) -> None:
        """Tell other programs that the cluster is ready."""
        write_privately(str(self._ready), json.dumps(asdict(cluster)))

    def find(self) -> Detached | None:
        """The cluster, if it runs and has become ready."""
        try:
            return Detached(**json.loads(self._ready.read_bytes())) if self.is_occupied() else None
        except FileNotFoundError:
            return None


def all_detached() -> list[Detached]:
    """All detached clusters of this user. Raises OSError."""
    return [found for path in sorted(_root().glob("*")) if (found := Home(path).find())]


def _root() -> Path:
    return Path(
        os.environ.get(HOME_VARIABLE) or click.get_app_dir("pyredis-cluster", roaming=False)
    ).absolute()
