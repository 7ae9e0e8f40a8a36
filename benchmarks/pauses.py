"""Compares the longest pauses of servers with a million keys: ``python -m benchmarks.pauses``.

One client sends the requests for 100 keys at a time without a break, while the server does something that
concerns all keys. The result is the longest wait for such a batch, and the most CPU time that the server's
main thread has used during one. Linux may count the latter in steps of 4 ms.
"""

from __future__ import annotations

import gc
import itertools
import os
import socket
import time
from collections.abc import Iterable, Iterator

import click

from benchmarks.side_by_side import Times, baseline_option, medians, print_table, runs_option
from pyredis_cluster.protocol.command_stream import encode_request, encode_requests
from tests.support.servers import Program, start_server

_BATCH = 100
_PING = encode_request(b"PING")
_LIMIT_S = 600
_READS = "MGET key:#"


def _batches(keys: int, *requests: str) -> Iterator[bytes]:
    """These requests for each of so many keys, whose number replaces `#`."""
    lines = [request.replace("#", f"#####{last:02}") for last in range(_BATCH) for request in requests]
    batch = encode_requests([line.encode().split() for line in lines])
    return (batch.replace(b"#####", b"%05d" % first) for first in range(keys // _BATCH))


def _once(request: str) -> list[bytes]:
    return [encode_request(*request.encode().split())]


class _Client:
    """A client that times its batches. It does not parse replies, so that it keeps the server busy."""

    def __init__(self, connection: socket.socket, schedstat_fd: int) -> None:
        self._connection = connection
        self._schedstat_fd = schedstat_fd
        self._replies = b""

    def longest(self, *parts: Iterable[bytes]) -> Times:
        """Send the batches of all parts, and return the longest time and CPU time between two replies."""
        most_s = most_cpu_s = 0.0
        before = self._clocks()
        for batch in itertools.chain(*parts):
            self._exchange(batch)
            now = self._clocks()
            most_s, most_cpu_s = max(most_s, now[0] - before[0]), max(most_cpu_s, now[1] - before[1])
            before = now
        return most_s, most_cpu_s

    def reads_until(self, request: str, reply: bytes) -> Iterator[bytes]:
        """Batches of reads, until the reply to `request` contains `reply`."""
        end_s = time.monotonic() + _LIMIT_S
        reads = list(_batches(20 * _BATCH, _READS))
        while time.monotonic() < end_s:
            yield from reads + _once(request)
            if reply in self._replies:
                return
        raise click.ClickException(f"{request} did not reply {reply!r} in time")

    def _clocks(self) -> Times:
        return time.perf_counter(), int(os.pread(self._schedstat_fd, 100, 0).split()[0]) / 1e9

    def _exchange(self, batch: bytes) -> None:
        self._connection.sendall(batch + _PING)
        self._replies = b"\n"
        while not self._replies.endswith(b"+PONG\r\n"):
            data = self._connection.recv(1 << 16)
            self._replies += data
            if not data or b"\n-" in self._replies:
                raise click.ClickException(f"unexpected replies: {self._replies[:200]!r}")


def _pauses(client: _Client, keys: int) -> Iterator[tuple[str, Times]]:
    longest = client.longest
    reads = list(_batches(keys // 5, _READS))
    yield "adding the keys", longest(_batches(keys, "SET key:# value"))
    yield "SET and GET", longest(_batches(keys // 2, "SET key:# other", "GET key:#"))
    yield "replacing a quarter by hashes", longest(_batches(keys // 4, "DEL key:#", "HSET key:# field value"))
    yield "start of BGSAVE", longest(_once("BGSAVE"))
    saving = client.reads_until("INFO persistence", b"rdb_bgsave_in_progress:0")
    yield "rest of BGSAVE", longest(saving, reads)
    yield "first SCAN", longest(_once("SCAN 0"), reads)
    yield "first RANDOMKEY", longest(_once("RANDOMKEY"), reads)
    yield "FLUSHALL ASYNC", longest(_once("FLUSHALL ASYNC"), 3 * reads)
    longest(_once("DEBUG SET-ACTIVE-EXPIRE 0"), _batches(keys, "SET key:# value EX 9000"))
    renewals = _batches(keys, "EXPIRE key:# 9001"), _batches(keys // 10, "EXPIRE key:# 9002")
    yield "renewing all expiry times", longest(*renewals, 3 * reads)
    longest(_batches(keys // 10, "SET brief:# value PX 1"))
    expiring = client.reads_until("INFO stats", b"expired_keys:%d" % (keys // 10))
    # Redis leaves some expired keys for later, so the number of batches is limited, too.
    yield (
        "a tenth expires at once",
        longest(_once("DEBUG SET-ACTIVE-EXPIRE 1"), itertools.islice(expiring, keys // _BATCH)),
    )


def measure(program: Program, keys: int) -> dict[str, Times]:
    """The longest pause of a new server in each situation. Turn the garbage collector off first."""
    with (
        start_server(program) as server,
        socket.create_connection(("127.0.0.1", server.port), _LIMIT_S) as connection,
        open(f"/proc/{server.pid}/schedstat", "rb") as schedstat,
    ):
        return dict(_pauses(_Client(connection, schedstat.fileno()), keys))


@click.command()
@baseline_option
@runs_option
@click.option("--keys", default=1_000_000, show_default=True, type=click.IntRange(10_000, 9_000_000))
def main(baseline: str, runs: int, keys: int) -> None:
    """Compare the longest pauses with those of a real server, and print the results as Markdown."""
    gc.disable()  # a pause of this process would count as one of the server
    print_table(baseline, medians(baseline, runs, lambda program: measure(program, keys)), in_ms=True)


if __name__ == "__main__":
    main()
