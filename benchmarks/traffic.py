"""What the traffic record costs `up`: ``python -m benchmarks.traffic``.

`up` records no requests of our own tools. So the same process gets each mix in turn from a client with their
name, and from one without. A single server is the worst case, as it has no replication to pay for.
"""

from __future__ import annotations

import contextlib
import json
import statistics
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import click

from benchmarks.contenders import resident_bytes
from benchmarks.mixes import MIXES, cpu_us
from benchmarks.report import machine
from benchmarks.side_by_side import runs_option
from pyredis_cluster.version import TOOL_NAME
from tests.support.program import started, wait_until
from tests.support.servers import our_program
from tests.support.wire import RawClient

_MEMORY_SAMPLES = 10


@contextlib.contextmanager
def _standalone_up() -> Iterator[tuple[int, int]]:
    """Yield the process id and the port."""
    words = ("up", "--standalone", "--port", "auto", "--json")
    with (
        tempfile.TemporaryDirectory() as folder,
        started(our_program(), *words, directory=Path(folder)) as up,
    ):
        wait_until(lambda: "}\n" in up.text())
        yield up.process.pid, json.loads(up.text().partition("\n")[0])["nodes"][0]["port"]


def _print_cpu_times(pid: int, port: int, runs: int, requests: int) -> None:
    click.echo(f"| mix | -P | not recorded µs | recorded µs | ratio |\n|---|{'---:|' * 4}")
    for pipeline in (1, 16):
        ratios = []
        for name, mix in MIXES.items():
            rounds = [
                [cpu_us(pid, port, mix, pipeline, requests, client) for client in (TOOL_NAME, b"application")]
                for _ in range(runs)
            ]
            without, recorded = map(statistics.median, zip(*rounds, strict=True))
            ratios.append(statistics.median(second / first for first, second in rounds))
            click.echo(f"| {name} | {pipeline} | {without:.2f} | {recorded:.2f} | {ratios[-1]:.2f} |")
        click.echo(f"| geometric mean | {pipeline} | | | {statistics.geometric_mean(ratios):.2f} |")


def _print_memory(pid: int, port: int, seconds: float) -> None:
    click.echo("\n| seconds | requests with values of 1 MB | resident MB |\n|---:|---:|---:|")
    value, count, start_s = b"x" * (1 << 20), 0, time.monotonic()
    with RawClient(port) as client:
        for sample in range(1, _MEMORY_SAMPLES + 1):
            while (elapsed_s := time.monotonic() - start_s) < seconds * sample / _MEMORY_SAMPLES:
                client.call("SET", f"large:{count % 20}", value)
                client.call("GET", f"large:{count % 20}")
                count += 2
            click.echo(f"| {elapsed_s:.0f} | {count:,} | {resident_bytes(pid) / (1 << 20):.0f} |")


@click.command()
@runs_option
@click.option("--requests", default=20_000, show_default=True, type=click.IntRange(16), help="For each run.")
@click.option("--seconds", default=600.0, show_default=True, help="How long to send large values.")
def main(runs: int, requests: int, seconds: float) -> None:
    """Print the CPU time of six mixes with and without the record, and the memory with large values."""
    click.echo(f"{machine()}\n")
    with _standalone_up() as (pid, port):
        _print_cpu_times(pid, port, runs, requests)
        _print_memory(pid, port, seconds)


if __name__ == "__main__":
    main()
