"""Programs that are only simulated: a test decides how the scripts of a sentinel end."""

from __future__ import annotations

import errno
from collections.abc import Sequence

_FIRST_PID = 10_000
_KILLED = -9


class SimulatedProcess:
    """A simulated program, which runs until `end` or `kill`."""

    def __init__(self, pid: int, arguments: Sequence[str]) -> None:
        self.pid = pid
        self.arguments = list(arguments)
        self._code: int | None = None

    def poll(self) -> int | None:
        """Return the exit code, or minus the signal that killed the program; None while it runs."""
        return self._code

    def end(self, code: int) -> None:
        """End the program with an exit code, or with the negative number of a signal."""
        self._code = code

    def kill(self) -> None:
        """Kill the process. `poll` reports its end."""
        self.end(_KILLED)

    def abandon(self) -> None:
        """Do nothing: the process goes on until the test ends it."""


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
    """Stands for a machine without programs: every start fails."""

    def is_executable(self, path: str) -> bool:
        """Return False for every file name."""
        return False

    def start(self, path: str, arguments: Sequence[str], directory: str) -> SimulatedProcess:
        """Raise FileNotFoundError, as for a program that does not exist."""
        raise FileNotFoundError(errno.ENOENT, "No such file or directory")
