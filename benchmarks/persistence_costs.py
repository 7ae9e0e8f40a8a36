"""Measures the CPU time of every operation that writes or reads a whole dataset, for `persistence`."""

from __future__ import annotations

import re
import shutil
import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import click

from tests.support.servers import Program, RunningServer, start_server
from tests.support.wire import Arg, Node, parse

_TIMEOUT_S = 300
_POLL_S = 0.1
_BATCH = 100
_CPU_FIELD = re.compile(rb"used_cpu_(?:sys|user)(?:_children)?:([\d.]+)")
_OPTIONS = ("--save", "", "--repl-diskless-sync-delay", "0", "--auto-aof-rewrite-percentage", "0")


def send(server: RunningServer, requests: Sequence[Sequence[Arg]]) -> list[Node]:
    """Send the requests in pipelines, and return the replies. Raises ClickException for an error reply."""
    replies: list[bytes] = []
    with server.connect(timeout_s=_TIMEOUT_S) as client:
        for start in range(0, len(requests), _BATCH):
            replies += client.pipeline(requests[start : start + _BATCH])
    for reply in replies:
        if reply.startswith(b"-"):
            raise click.ClickException(f"{server.name}: {reply!r}")
    return [parse(reply) for reply in replies]


def _ask(server: RunningServer, *request: Arg) -> Node:
    return send(server, [request])[0]


def _text(reply: Node) -> bytes:
    assert isinstance(reply.value, bytes)
    return reply.value


def _cpu_s(server: RunningServer) -> float:
    """The CPU time of a server, including its child processes that have ended."""
    return sum(map(float, _CPU_FIELD.findall(_text(_ask(server, "INFO", "cpu")))))


def _wait_for(server: RunningServer, section: str, line: bytes) -> None:
    """Wait until INFO has this line. It is polled rarely, because that costs the server CPU time."""
    for _ in range(int(_TIMEOUT_S / _POLL_S)):
        time.sleep(_POLL_S)
        if line in _text(_ask(server, "INFO", section)).splitlines():
            return
    raise click.ClickException(f"{server.name} does not report {line!r}:\n{server.log()}")


class Costs:
    """The CPU seconds of one server program: for each operation, an element for each run."""

    def __init__(self, program: Program) -> None:
        self._program = program
        self.cpu_s: dict[str, list[float]] = defaultdict(list)

    def measure(self, snapshot: Path, requests: Sequence[Sequence[Arg]]) -> None:
        """Run each operation once. The file `snapshot` has the data that `requests` write."""
        with self._start() as server:
            empty_start_s = _cpu_s(server)
            shutil.copy(snapshot, server.directory)
            self._restart("load", server, empty_start_s)
            with self._counted("SAVE", server):
                _ask(server, "SAVE")
            self._full_sync(server)
            keys = sorted(map(_text, _ask(server, "KEYS", "*").items))
            self._dump_and_restore(server, keys)
            self._migrate(server, keys)
        self._append_only(requests)

    def _start(self, *options: str) -> RunningServer:
        return start_server(self._program, *_OPTIONS, *options)

    @contextmanager
    def _counted(self, operation: str, *servers: RunningServer) -> Iterator[None]:
        before_s = sum(map(_cpu_s, servers))
        yield
        self.cpu_s[operation].append(sum(map(_cpu_s, servers)) - before_s)

    def _restart(self, operation: str, server: RunningServer, empty_start_s: float) -> None:
        server.kill()
        server.restart(limit_s=_TIMEOUT_S)
        _wait_for(server, "persistence", b"loading:0")
        self.cpu_s[operation].append(_cpu_s(server) - empty_start_s)

    def _full_sync(self, primary: RunningServer) -> None:
        with self._start() as replica, self._counted("full sync", primary, replica):
            _ask(replica, "REPLICAOF", "127.0.0.1", primary.port)
            _wait_for(replica, "replication", b"master_link_status:up")
            _wait_for(primary, "persistence", b"rdb_bgsave_in_progress:0")

    def _dump_and_restore(self, source: RunningServer, keys: list[bytes]) -> None:
        with self._counted("DUMP", source):
            dumps = send(source, [("DUMP", key) for key in keys])
        with self._start() as target, self._counted("RESTORE", target):
            send(target, [("RESTORE", key, 0, _text(dump)) for key, dump in zip(keys, dumps, strict=True)])

    def _migrate(self, source: RunningServer, keys: list[bytes]) -> None:
        with self._start() as target, self._counted("MIGRATE", source, target):
            head = ("MIGRATE", "127.0.0.1", target.port, "", 0, 1000 * _TIMEOUT_S, "KEYS")
            send(source, [(*head, *keys[start : start + _BATCH]) for start in range(0, len(keys), _BATCH)])

    def _append_only(self, requests: Sequence[Sequence[Arg]]) -> None:
        with self._start("--appendonly", "yes") as server:
            empty_start_s = _cpu_s(server)
            with self._counted("write with an AOF", server):
                send(server, requests)
            _ask(server, "CONFIG", "SET", "appendonly", "no")  # Flushes the file.
            self._restart("load the AOF's commands", server, empty_start_s)
            with self._counted("BGREWRITEAOF", server):
                _ask(server, "BGREWRITEAOF")
                _wait_for(server, "persistence", b"aof_rewrite_in_progress:0")
