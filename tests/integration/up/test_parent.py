"""`up --end-with-parent`: no cluster outlives the program that started it."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.program import LIMIT_S, connect, run, wait_until
from tests.support.servers import our_program

UP = ("up", "--port", "auto", "--primaries", "1", "--json", "--end-with-parent")
LAUNCHER = (sys.executable, "-c", "import subprocess, sys; sys.exit(subprocess.call(sys.argv[1:]))")
"""Passes its standard input on and waits, as `uvx` does."""
WORKER = (
    sys.executable,
    "-c",
    "import subprocess, sys; up = subprocess.Popen(sys.argv[1:], stdin=subprocess.PIPE); up.wait()",
)
"""Gives the command a pipe of its own, as a test file does."""

either_way = pytest.mark.parametrize("way", [(), ("--processes",)], ids=["one", "processes"])
posix_only = pytest.mark.skipif(os.name != "posix", reason="needs POSIX")


@contextlib.contextmanager
def spawned(
    *argv: str, directory: Path, stdin: Any = subprocess.PIPE
) -> Iterator[tuple[subprocess.Popen[bytes], list[dict[str, Any]]]]:
    """Run a command that starts `up`, with `directory` for temporary files. Yields it and the ready nodes."""
    environment = {**os.environ, "XDG_STATE_HOME": str(directory)}
    with subprocess.Popen(
        argv, stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE, cwd=directory, env=environment
    ) as process:
        nodes = []
        try:
            assert process.stdout is not None
            nodes = json.loads(process.stdout.readline())["nodes"]
            yield process, nodes
        except BaseException:
            for node in nodes:
                with contextlib.suppress(OSError):
                    os.kill(node["pid"], getattr(signal, "SIGKILL", signal.SIGTERM))
            raise
        finally:
            process.kill()


def up(*options: str) -> tuple[str, ...]:
    return (*our_program().argv, *UP, *options)


def call(node: dict[str, Any], *words: str) -> bytes:
    with contextlib.closing(connect(node["port"])) as client:
        return client.call(*words)


@either_way
@pytest.mark.parametrize("between", [(), LAUNCHER], ids=["directly", "launcher"])
def test_nodes_and_files_are_gone_after_the_parent_is_killed(
    tmp_path: Path, between: tuple[str, ...], way: tuple[str, ...]
) -> None:
    with spawned(*WORKER, *between, *up(*way), directory=tmp_path) as (worker, nodes):
        assert call(nodes[0], "SET", "k", "v") == b"+OK\r\n"
        worker.kill()
        # Every process has inherited standard error, so that ends only with the last of them.
        assert worker.communicate(timeout=LIMIT_S) == (b"", b"")
    assert list((tmp_path / "pyredis-cluster-nodes").iterdir()) == []


@posix_only
def test_up_stops_with_its_parent_although_the_pipe_stays_open(tmp_path: Path) -> None:
    ours, theirs = socket.socketpair()
    with ours, theirs, spawned(*LAUNCHER, *up(), directory=tmp_path, stdin=theirs) as (parent, _):
        parent.kill()
        parent.communicate(timeout=LIMIT_S)


@posix_only
def test_data_on_stdin_is_discarded(tmp_path: Path) -> None:
    ours, theirs = socket.socketpair()
    with ours, theirs, spawned(*up(), directory=tmp_path, stdin=theirs) as (process, nodes):
        ours.settimeout(LIMIT_S)
        ours.sendall(bytes(1_000_000))  # More than the socket holds, so `up` has read some of it.
        assert call(nodes[0], "PING") == b"+PONG\r\n"
        ours.close()
        assert process.wait(LIMIT_S) == 0


@either_way
def test_closing_the_pipe_saves_the_data(tmp_path: Path, way: tuple[str, ...]) -> None:
    with spawned(*up("--dir", "kept", *way), directory=tmp_path) as (process, nodes):
        call(nodes[0], "SET", "k", "saved")
        process.communicate(timeout=LIMIT_S)
        assert process.returncode == 0
    assert b"saved" in (tmp_path / "kept" / str(nodes[0]["port"]) / "dump.rdb").read_bytes()


@posix_only
@pytest.mark.parametrize("after_signal", [False, True], ids=["at once", "after SIGTERM"])
def test_node_that_cannot_save_still_stops_with_the_parent(tmp_path: Path, after_signal: bool) -> None:
    with spawned(*up("--dir", "kept", "--replicas", "0"), directory=tmp_path) as (process, nodes):
        snapshot = tmp_path / "kept" / str(nodes[0]["port"]) / "dump.rdb"
        snapshot.unlink(missing_ok=True)
        snapshot.mkdir()
        if after_signal:
            process.terminate()
            wait_until(lambda: process.stderr is not None and b"save" in process.stderr.readline())
        process.communicate(timeout=LIMIT_S)


@either_way
def test_up_exits_quietly_if_the_parent_has_already_exited(tmp_path: Path, way: tuple[str, ...]) -> None:
    assert run(our_program(), *UP, *way, directory=tmp_path) == (0, "")


@pytest.mark.parametrize(
    ("options", "error"),
    [((), "needs a pipe as standard input"), (("--detach",), "cannot be used with --detach")],
    ids=["no pipe", "detach"],
)
def test_end_with_parent_is_rejected_with_detach_or_without_a_pipe(
    options: tuple[str, ...], error: str
) -> None:
    done = subprocess.run(
        up(*options), stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=LIMIT_S
    )
    assert done.returncode == 2
    assert f"--end-with-parent {error}" in done.stderr
