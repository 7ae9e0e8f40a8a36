"""Measures each way to start from a dump, for `large_dump`. Linux only.

Each measurement starts a new process, and raises ClickException if a key is missing.
"""

from __future__ import annotations

import itertools
import json
import os
import shutil
import signal
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import click

from benchmarks.contenders import cpu_s, resident_bytes
from benchmarks.large_dump_data import DataSet, Request
from tests.support.ports import free_port, release_port
from tests.support.program import Running, started, wait_until
from tests.support.servers import Program, start_server
from tests.support.wire import RawClient

_LIMIT_S = 1800.0
_BATCH = 200
_EMPTY_REPLIES = (b"$-1\r\n", b"*0\r\n")


@dataclass(frozen=True)
class Dump:
    """An RDB file, its data, and the real server that wrote it."""

    path: Path
    data: DataSet
    writer: Program


@dataclass(frozen=True)
class Cost:
    """The CPU time and the resident memory of a process and all its descendants."""

    cpu_s: float
    resident_mb: float


def write_dump(dump: Dump) -> None:
    """Fill the real server with the data, and create the file."""
    with start_server(dump.writer) as server:
        _send(server.port, dump.data.writes())
        _send(server.port, iter([("SAVE",)]))
        # An interrupted copy must not look like a kept dump.
        partial = dump.path.with_suffix(".partial")
        shutil.copy(server.directory / "dump.rdb", partial)
        partial.replace(dump.path)


def _send(port: int, requests: Iterator[Request]) -> None:
    """Send the requests in pipelines. Raises ClickException if a reply is empty or an error."""
    with RawClient(port, timeout_s=_LIMIT_S) as client:
        while batch := list(itertools.islice(requests, _BATCH)):
            for request, reply in zip(batch, client.pipeline(batch), strict=True):
                if reply.startswith(b"-") or reply in _EMPTY_REPLIES:
                    raise click.ClickException(f"The reply to {request[:2]} is {reply!r}.")


def _cost_of(pid: int) -> Cost:
    # `cutime` and `cstime` of proc(5) are the CPU time of the children that have ended.
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    total_s = cpu_s(pid) + (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")
    total_mb = resident_bytes(pid) / 1e6
    for children in Path(f"/proc/{pid}/task").glob("*/children"):
        for child in children.read_text().split():
            cost = _cost_of(int(child))
            total_s += cost.cpu_s
            total_mb += cost.resident_mb
    return Cost(total_s, total_mb)


def _check_keys(ports: list[int], expected: int) -> None:
    found = 0
    for port in ports:
        with RawClient(port, timeout_s=_LIMIT_S) as client:
            found += int(client.call("DBSIZE").removeprefix(b":"))
    if found != expected:
        raise click.ClickException(f"The servers on {ports} have {found:,} keys instead of {expected:,}.")


def _wait_for_line(running: Running, text: str) -> str:
    """The first complete line of the output that contains `text`."""

    def find_lines() -> list[str]:
        return [line for line in running.text().split("\n")[:-1] if text in line]

    wait_until(lambda: bool(find_lines()) or running.process.poll() is not None, _LIMIT_S)
    if running.process.poll() is not None:
        raise click.ClickException(f"{running.process.args!r} has stopped:\n{running.text()}")
    return find_lines()[0]


@contextmanager
def _port_and_folder() -> Iterator[tuple[int, Path]]:
    port = free_port()
    try:
        with tempfile.TemporaryDirectory() as folder:
            yield port, Path(folder)
    finally:
        release_port(port)


@contextmanager
def _server(program: Program, file: Path | None, key_count: int) -> Iterator[tuple[int, int, Path]]:
    """Yield the pid, the port and the RDB file of a plain server that has loaded a copy of `file`, if any."""
    with _port_and_folder() as (port, folder):
        if file is not None:
            shutil.copy(file, folder / "dump.rdb")
        options = ("--port", str(port), "--save", "", "--bind", "127.0.0.1")
        with started(program, *options, directory=folder) as running:
            # Polling with requests would cost the server CPU time.
            _wait_for_line(running, "Ready to accept connections")
            _check_keys([port], key_count)
            yield running.process.pid, port, folder / "dump.rdb"


@contextmanager
def _up(program: Program, dump: Dump, folder: Path, *options: str) -> Iterator[Running]:
    """Yield `up` when it is ready. Its primaries must then have all keys, and so must its replicas."""
    with started(program, "up", "--json", *options, directory=folder) as running:
        nodes: list[dict[str, Any]] = json.loads(_wait_for_line(running, '"nodes"'))["nodes"]
        for role in {node["role"] for node in nodes}:
            _check_keys([node["port"] for node in nodes if node["role"] == role], dump.data.key_count)
        yield running


def plain_start(program: Program, dump: Dump) -> Cost:
    """The start of a plain server."""
    with _server(program, dump.path, dump.data.key_count) as (pid, _, _):
        return _cost_of(pid)


def start_and_read(program: Program, dump: Dump) -> Cost:
    """The start of a plain server, and a read of every key."""
    with _server(program, dump.path, dump.data.key_count) as (pid, port, _):
        _send(port, dump.data.reads())
        return _cost_of(pid)


def write(program: Program, dump: Dump) -> Cost:
    """The start of an empty server, and the commands that write the data."""
    with _server(program, None, key_count=0) as (pid, port, _):
        _send(port, dump.data.writes())
        return _cost_of(pid)


def save(program: Program, dump: Dump) -> Cost:
    """SAVE after a plain start, without that start. The real server must find all keys in the new file."""
    with _server(program, dump.path, dump.data.key_count) as (pid, port, file):
        file.unlink()
        before = _cost_of(pid)
        _send(port, iter([("SAVE",)]))
        after = _cost_of(pid)
        with _server(dump.writer, file, dump.data.key_count):
            return Cost(after.cpu_s - before.cpu_s, after.resident_mb)


def standalone_load(program: Program, dump: Dump) -> Cost:
    """`up --standalone --load`."""
    with _port_and_folder() as (port, folder):
        options = ("--standalone", "--port", str(port), "--load", str(dump.path))
        with _up(program, dump, folder, *options) as running:
            return _cost_of(running.process.pid)


def cluster_load(program: Program, dump: Dump) -> Cost:
    """`up --load` with three primaries and three replicas."""
    options = ("--port", "auto", "--load", str(dump.path))
    with tempfile.TemporaryDirectory() as folder, _up(program, dump, Path(folder), *options) as running:
        return _cost_of(running.process.pid)


def restart(program: Program, dump: Dump) -> Cost:
    """The second start of `up --standalone --dir`, from the files that the first one has saved."""
    with _port_and_folder() as (port, folder):
        options = ("--standalone", "--port", str(port), "--dir", "data")
        with _up(program, dump, folder, *options, "--load", str(dump.path)) as running:
            running.signal(signal.SIGTERM)
            running.process.wait(_LIMIT_S)
        with _up(program, dump, folder, *options) as running:
            return _cost_of(running.process.pid)
