"""Starts other programs as processes."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Sequence

from pyredis_cluster.interpreter.threads import start_thread
from pyredis_cluster.system import Process, Programs


class SystemPrograms(Programs):
    """Starts the scripts of a sentinel as processes."""

    def is_executable(self, path: str) -> bool:
        return os.access(path, os.X_OK)

    def start(self, path: str, arguments: Sequence[str], directory: str) -> SystemProcess:
        return SystemProcess(path, arguments, directory)


class SystemProcess(Process):
    """A running script. Raises OSError if it cannot be started."""

    def __init__(self, path: str, arguments: Sequence[str], directory: str) -> None:
        self._process = subprocess.Popen(list(arguments), executable=path, cwd=directory)
        self.pid = self._process.pid

    def poll(self) -> int | None:
        return self._process.poll()

    def kill(self) -> None:
        self._process.kill()

    def abandon(self) -> None:
        """Let the process continue. A thread waits for its end, so that it does not remain as a zombie."""
        start_thread(self._process.wait, "pyredis-cluster script")
