"""Compares how long many clients take to connect: ``python -m benchmarks.connections``.

Each client connects, sends PING, reads the reply, and stays connected.
"""

from __future__ import annotations

import contextlib
import resource
import socket
import struct
import time

import click

from benchmarks.contenders import cpu_s
from benchmarks.side_by_side import Times, baseline_option, medians, print_table, runs_option
from tests.support.servers import Program, start_server
from tests.support.wire import encode

_PING = encode(["PING"])
_RESET_AT_CLOSE = struct.pack("ii", 1, 0)
"""Closed connections would keep their ports for a minute, which slows down the next runs."""
_GROUPS = {"one after the other": 1, "100 at a time": 100}


def _connect(program: Program, clients: int, group_size: int) -> Times:
    with start_server(program) as server, contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket()) for _ in range(clients)]
        for each in sockets:
            each.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_AT_CLOSE)
        before_s, started_s = cpu_s(server.pid), time.perf_counter()
        for start in range(0, clients, group_size):
            group = sockets[start : start + group_size]
            for each in group:
                each.connect(("127.0.0.1", server.port))
                each.send(_PING)
            for each in group:
                if (reply := each.recv(100)) != b"+PONG\r\n":
                    raise click.ClickException(f"{program.name}: {reply!r}")
        return time.perf_counter() - started_s, cpu_s(server.pid) - before_s


def measure(program: Program, clients: int) -> dict[str, Times]:
    """The times that so many clients take to connect to a new server, in each way."""
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    return {f"{clients:,} clients, {how}": _connect(program, clients, size) for how, size in _GROUPS.items()}


@click.command()
@baseline_option
@runs_option
@click.option("--clients", default=8000, show_default=True, type=click.IntRange(1, 9999))
def main(baseline: str, runs: int, clients: int) -> None:
    """Compare connecting with a real server, and print the results as Markdown."""
    print_table(baseline, medians(baseline, runs, lambda program: measure(program, clients)))


if __name__ == "__main__":
    main()
