"""Simulates the external scripts that a sentinel starts. Nothing runs, and the test sets each exit code."""

from __future__ import annotations

import errno
from collections.abc import Sequence

_FIRST_PID = 10_000
_KILLED = -9
"""The exit code of a process that got SIGKILL."""


class SimulatedProcess:
    """A simulated process, which counts as running until `end` or `kill` is called."""

    def __init__(self, pid: int, arguments: Sequence[str]) -> None:
        self.pid = pid
        self.arguments = list(arguments)
        self._code: int | None = None

    def poll(self) -> int | None:
        """Return the exit code, or minus the signal that killed the program; None while it runs."""
        return self._code

    def end(self, code: int) -> None:
        """Make the process exit with `code`. A negative code means that it was killed by that signal."""
        self._code = code

    def kill(self) -> None:
        """Kill the process, so that `poll` returns -9."""
        self.end(_KILLED)

    def abandon(self) -> None:
        """Do nothing. The sentinel no longer waits for the process, which runs until the test calls `end`."""


class SimulatedPrograms:
    """Starts simulated programs for any file name. While `error` is set, `start` raises it."""

    def __init__(self) -> None:
        self.error: OSError | None = None
        self.started: list[SimulatedProcess] = []
        """All programs that were started, in order."""

    def is_executable(self, path: str) -> bool:
        """Return True for every file name."""
        return True

    def start(self, path: str, arguments: Sequence[str], directory: str) -> SimulatedProcess:
        """Add a simulated process to `started`, and return it. `arguments` begins with the program's name.

        Raises `error` while it is set.
        """
        if self.error is not None:
            raise self.error
        process = SimulatedProcess(_FIRST_PID + len(self.started), arguments)
        self.started.append(process)
        return process


class NoPrograms:
    """Simulates a machine that has no executable files, so that starting any program fails."""

    def is_executable(self, path: str) -> bool:
        """Return False for every file name."""
        return False

    def start(self, path: str, arguments: Sequence[str], directory: str) -> SimulatedProcess:
        """Raise FileNotFoundError, as for a program that does not exist."""
        raise FileNotFoundError(errno.ENOENT, "No such file or directory")
