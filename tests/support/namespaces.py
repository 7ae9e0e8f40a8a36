"""Two network namespaces, like a container and its host, with no route to anything else. Linux only."""

from __future__ import annotations

import contextlib
import shutil
import subprocess
from collections.abc import Iterator
from typing import NamedTuple

import pytest

from tests.support.program import LIMIT_S

HOST_ADDRESS = "192.0.2.1"
CONTAINER_ADDRESS = "192.0.2.2"


class Namespaces(NamedTuple):
    """The words that run a command in each namespace. All ports are free in both."""

    host: tuple[str, ...]
    container: tuple[str, ...]


@contextlib.contextmanager
def host_and_container() -> Iterator[Namespaces]:
    """Create the namespaces and connect them. Skips the test if the system does not allow that."""
    if not all(map(shutil.which, ("unshare", "nsenter", "ip"))):
        pytest.skip("needs unshare, nsenter and ip")
    with (
        _namespace("unshare", "--map-root-user", "--net") as host,
        _namespace(*_enter(host), "unshare", "--net") as container,
    ):
        _ip(host, f"link add name eth0 type veth peer name eth0 netns {container}")
        for process_id, address in ((host, HOST_ADDRESS), (container, CONTAINER_ADDRESS)):
            _ip(process_id, f"address add {address}/24 dev eth0")
            _ip(process_id, "link set eth0 up")
            _ip(process_id, "link set lo up")
        yield Namespaces(_enter(host), _enter(container))


@contextlib.contextmanager
def _namespace(*unshare: str) -> Iterator[int]:
    """Yield the id of a process that keeps a new namespace alive until its input is closed."""
    argv = [*unshare, "sh", "-c", "echo ready; exec cat"]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        if not process.stdout.readline():
            pytest.skip("cannot create a network namespace")
        yield process.pid


def _enter(process_id: int) -> tuple[str, ...]:
    return ("nsenter", f"--target={process_id}", "--user", "--net", "--preserve-credentials")


def _ip(process_id: int, command: str) -> None:
    subprocess.run([*_enter(process_id), "ip", *command.split()], check=True, timeout=LIMIT_S)
