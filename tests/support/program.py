"""Runs a server program with any arguments and captures its output."""

from __future__ import annotations

import contextlib
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import pytest

from pyredis_cluster.cli.signals import SAME_INTERRUPT_S
from pyredis_cluster.cli.up.request.free_ports import reserve_free_ports
from pyredis_cluster.deployment.options.shape import Shape
from tests.support.servers import Program
from tests.support.wire import ConnectionClosedError, RawClient

LIMIT_S = 90.0 if sys.platform == "win32" else 30.0
"""Under Wine on a busy machine, a cluster of three processes takes over 30 s to start."""
END = signal.SIGINT if sys.platform == "win32" else signal.SIGTERM
"""The signal that asks a program to end."""

LASTING_PORTS = contextlib.ExitStack()
"""The reservations of `with_lasting_ports`. They end after each test file."""

_LINE = re.compile(r"(\d+):([CMSX]) (\d\d \w{3} \d{4} \d\d:\d\d:\d\d\.\d{3}) ([.*#-]) (.*)")

_PRESS_CTRL_C = """
import ctypes, sys
kernel = ctypes.windll.kernel32
kernel.FreeConsole()
assert kernel.AttachConsole(int(sys.argv[1])) and kernel.SetConsoleCtrlHandler(None, True)
assert kernel.GenerateConsoleCtrlEvent(0, 0)
"""
"""A program for Windows that presses Ctrl-C in the console of another process."""


class Running:
    """A process whose standard output and error go to a file."""

    def __init__(self, process: subprocess.Popen[bytes], output: Path) -> None:
        self.process = process
        self.output = output

    def text(self) -> str:
        """The output of the process so far."""
        return self.output.read_text(errors="replace")

    def wait_for(self, text: str) -> None:
        """Wait until `text` was printed. Raises AssertionError."""
        wait_until(lambda: text in self.text() or self.process.poll() is not None)
        assert text in self.text(), self.text()

    def wait(self) -> int:
        """Wait for the end of the process and return its exit code. Raises subprocess.TimeoutExpired."""
        return self.process.wait(LIMIT_S)

    def signal(self, number: signal.Signals) -> None:
        """Send a signal to the process. Windows has only SIGINT: there, other signals skip the test."""
        if sys.platform != "win32":
            self.process.send_signal(number)
        elif number == signal.SIGINT:
            argv = [sys.executable, "-S", "-c", _PRESS_CTRL_C, str(self.process.pid)]
            subprocess.run(argv, check=True, capture_output=True, timeout=LIMIT_S)
        else:
            pytest.skip(f"Windows cannot send {number.name}")

    def signal_again(self, number: int) -> None:
        """Send another signal, late enough that `up` does not take it for the same Ctrl-C."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(SAME_INTERRUPT_S)
        self.signal(signal.Signals(number))


def wait_until(holds: Callable[[], bool], limit_s: float = LIMIT_S) -> None:
    """Wait until `holds()` is true. Raises AssertionError after the time limit."""
    deadline = time.monotonic() + limit_s
    while not holds():
        assert time.monotonic() < deadline, "waited in vain"
        time.sleep(0.002)


def with_lasting_ports(arguments: tuple[str, ...], directory: Path) -> list[str]:
    """Replace `--port auto` for a new `--dir` by ports that stay reserved.

    The directory remembers its ports. Between two starts, `--port auto` of another test would take them.
    """
    words = list(arguments)
    kept = directory / words[words.index("--dir") + 1] if "--dir" in words[:-1] else None
    if "auto" in words and kept is not None and not kept.exists():
        reservation = reserve_free_ports(Shape(3, 2, 0, 0), at_random=True)
        LASTING_PORTS.callback(reservation.close)
        words[words.index("auto")] = str(min(reservation.ports))
    return words


@contextlib.contextmanager
def started(
    program: Program,
    *arguments: str,
    directory: Path,
    stdin: bytes = b"",
    environment: dict[str, str] | None = None,
    apart: bool = False,
) -> Iterator[Running]:
    """Run the program with these arguments, and kill it at the end of the with-block.

    With `apart`, it gets a session of its own, without a terminal.
    """
    output = directory / f"output-{time.monotonic_ns()}.txt"
    argv = [*program.argv, *with_lasting_ports(arguments, directory)]
    if sys.platform == "win32" and argv[0] == sys.executable:
        # The python.exe of a virtual environment would only start the process that the test wants to see.
        argv[0] = sys._base_executable
        environment = {"__PYVENV_LAUNCHER__": sys.executable, **(environment or {})}
    with open(output, "wb") as file:
        process = subprocess.Popen(
            argv,
            stdin=subprocess.PIPE,
            stdout=file,
            stderr=subprocess.STDOUT,
            cwd=directory,
            start_new_session=apart,
            env={**os.environ, **(environment or {})},
            creationflags=getattr(subprocess, "CREATE_NO_WINDOW", 0),  # a console of its own, for Ctrl-C
        )
    try:
        assert process.stdin is not None
        with contextlib.suppress(BrokenPipeError):
            process.stdin.write(stdin)
            process.stdin.close()
        yield Running(process, output)
    finally:
        process.kill()
        process.wait(LIMIT_S)


def run(
    program: Program,
    *arguments: str,
    directory: Path,
    stdin: bytes = b"",
    environment: dict[str, str] | None = None,
) -> tuple[int, str]:
    """Run the program until it ends. Returns its exit code and output.

    The lines on the progress of the start are left out, because only a busy machine has them.
    """
    with started(program, *arguments, directory=directory, stdin=stdin, environment=environment) as process:
        return process.wait(), re.sub(r"(?m)^Starting: .*\n", "", process.text())


def connect(port: int, *, host: str = "127.0.0.1") -> RawClient:
    """Connect to a server that is starting. Raises AssertionError if it is not ready in time."""
    deadline = time.monotonic() + LIMIT_S
    while True:
        client = None
        with contextlib.suppress(OSError, ConnectionClosedError):
            client = RawClient(port, host=host)
            if client.call("PING").startswith((b"+PONG", b"-NOAUTH")):
                return client
        if client is not None:
            client.close()
        assert time.monotonic() < deadline, f"nothing serves port {port}"
        time.sleep(0.005)


def log_lines(text: str) -> list[tuple[str, str, str]]:
    """The lines of a log as (role, level, message). Lines in another format become ("", "", line)."""
    lines = []
    for line in text.splitlines():
        match = _LINE.fullmatch(line)
        lines.append((match[2], match[4], match[5]) if match else ("", "", line))
    return lines


def messages(text: str, words: Sequence[str] = ()) -> list[str]:
    """The messages of a log. With `words`, only those that contain one of them."""
    found = [message for _, _, message in log_lines(text)]
    return [message for message in found if not words or any(word in message for word in words)]
