"""Runs commands with a time limit, and reserves ports and directories for servers."""

from __future__ import annotations

import contextlib
import os
import random
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from pyredis_cluster.deployment.ports import PORTS, PortReservation

_ATTEMPTS = 200


def run_command(command: list[str], directory: Path, limit_s: float, *, nice: bool = False) -> str:
    """Run a command and return its output.

    If it is `nice`, it has a low priority, and stays in this session, since Linux can give each session the
    same share of the processors whatever its priority.

    Raises CalledProcessError, or TimeoutExpired after all processes of the command were killed.
    """
    with subprocess.Popen(
        ["nice", "-n", "5", *command] if nice else command,
        cwd=directory,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=not nice,
        process_group=0 if nice else None,
    ) as process:
        try:
            output, _ = process.communicate(timeout=limit_s)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            output, _ = process.communicate()
            raise subprocess.TimeoutExpired(command, limit_s, output) from None
    if process.returncode != 0:
        raise subprocess.CalledProcessError(process.returncode, command, output)
    return output


@contextlib.contextmanager
def place(count: int) -> Iterator[tuple[int, Path]]:
    """Reserve `count` consecutive ports and create a directory. Yields the first port and the directory.

    Raises RuntimeError if no ports are free.
    """
    with (
        contextlib.closing(_reserved(count)) as reservation,
        tempfile.TemporaryDirectory(prefix="cluster-") as directory,
    ):
        yield reservation.ports[0], Path(directory)


def _reserved(count: int) -> PortReservation:
    for _ in range(_ATTEMPTS):
        first = random.choice(PORTS)
        with contextlib.suppress(RuntimeError):
            return PortReservation(count, with_bus=True, among=range(first, first + count), in_order=True)
    raise RuntimeError(f"no {count} consecutive ports are free")
