"""The command of `pyredis-cluster run`, as a child process that has the terminal and gets the signals."""

from __future__ import annotations

import asyncio
import contextlib
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Final

from pyredis_cluster.cli.exit_codes import NOT_EXECUTABLE, NOT_FOUND
from pyredis_cluster.cli.signals import ENDING, handle_ending_signals
from pyredis_cluster.cli.up.report import complain
from pyredis_cluster.server.process import exit_by_signal

_PASSED_ON: Final = (*ENDING, "SIGQUIT", "SIGUSR1", "SIGUSR2")
_OF_KEYS: Final = ("SIGINT", "SIGQUIT", "SIGBREAK")
"""Signals that a terminal sends to all its foreground processes when a key is pressed."""


class Command:
    """A program with its arguments. It can be run several times, also at once."""

    def __init__(self, words: Sequence[str]) -> None:
        self.words = list(words)
        self.interrupted_by = 0
        """The number of the last signal that has asked this process to end; 0 if none has."""
        self._processes: dict[subprocess.Popen[bytes], bool] = {}
        """The running processes, and whether each leads a process group."""

    def pass_on_signals(self, otherwise: Callable[[], object]) -> None:
        """From now on, forward signals to the running command.

        If none is running, call `otherwise` instead.
        """

        def received(name: str) -> None:
            number = signal.Signals[name]
            if name in ENDING or name in _OF_KEYS or not self._processes:
                self.interrupted_by = number
            if not self._processes:
                otherwise()
            for process, is_leader in self._processes.items():
                if is_leader:
                    _signal_group(process, number)
                elif not _is_sent_by_terminal(name):
                    process.send_signal(number)

        handle_ending_signals(received, _PASSED_ON)

    async def run(self, environment: Mapping[str, str], *, apart: bool = False, **streams: Any) -> int:
        """Run the command until it ends. Returns its exit code, or -N if signal N has ended it.

        `streams` are `stdin`, `stdout` and `stderr` of `subprocess.Popen`. If the program cannot be started,
        a message says why, and the exit code is that of a shell. With `apart`, the command has no terminal,
        and the processes that it starts end with it, except on Windows.
        """
        name, *arguments = self.words
        words = [_find_executable(name, environment), *arguments]
        is_leader = apart and sys.platform != "win32"
        try:
            process = subprocess.Popen(words, env=environment, start_new_session=is_leader, **streams)  # noqa: ASYNC220
        except OSError as error:
            complain(f"Cannot run {name}: {error.strerror}")
            return NOT_FOUND if isinstance(error, FileNotFoundError) else NOT_EXECUTABLE
        self._processes[process] = is_leader
        with ThreadPoolExecutor(1) as thread:  # The loop's own threads are too few for many processes.
            try:
                return await asyncio.wrap_future(thread.submit(process.wait))
            finally:
                process.kill()  # It still runs only if this call was cancelled.
                del self._processes[process]
                if is_leader:
                    _signal_group(process, signal.SIGKILL)


def _find_executable(name: str, environment: Mapping[str, str]) -> str:
    """Return the program to start.

    Windows itself finds only `.exe` files, but npm and mvn are `.cmd` files.
    """
    if sys.platform == "win32":
        path = shutil.which(name, path=environment.get("PATH"))
        if path is not None:
            return path
    return name


def _signal_group(leader: subprocess.Popen[bytes], number: int) -> None:
    if sys.platform != "win32":
        with contextlib.suppress(ProcessLookupError, PermissionError):  # All of its processes have ended.
            os.killpg(leader.pid, number)


def _is_sent_by_terminal(signal_name: str) -> bool:
    """Whether the command gets this signal from the terminal, so that passing it on would double it."""
    return signal_name in _OF_KEYS and _is_in_foreground()


def _is_in_foreground() -> bool:
    """Whether this process, and so the command, gets the signals of the terminal's keys."""
    if sys.platform == "win32":
        return True
    with contextlib.suppress(OSError), open("/dev/tty", "rb", buffering=0) as terminal:
        return os.tcgetpgrp(terminal.fileno()) == os.getpgrp()
    return False


def exit_like_command(exit_code: int) -> int:
    """Return the command's exit code, or if a signal killed the command, die from the same signal.

    A shell leaves a loop or a script only if Ctrl-C has killed a command in this way.
    """
    if exit_code >= 0:
        return exit_code
    # A core dump of this process would overwrite that of the command.
    exit_by_signal(-exit_code, may_dump_core=False)
    return 128 - exit_code
