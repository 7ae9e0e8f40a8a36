"""Measures memory and read time of a long stream: ``python -m benchmarks.long_stream``.

The results are compared with those of a real server and of a short stream.
"""

from __future__ import annotations

import statistics
import time
from dataclasses import dataclass

import click

from benchmarks.contenders import real_named, resident_bytes
from tests.support.servers import OURS, Program, our_program, start_server
from tests.support.wire import RawClient

_SHORT_LENGTH = 1000
_BATCH = 1000
_READS = 2000
_TIMEOUT_S = 300.0


@dataclass(frozen=True)
class Figures:
    """The results of one server: how much memory a long stream takes, and how fast its end is read."""

    grown_bytes: int
    """How much the resident memory grew while the long stream was filled."""
    short_us: float
    long_us: float
    """The median time to read the ten newest entries. `short_us` is the same for the short stream."""


def _fill(client: RawClient, key: str, length: int) -> None:
    for start in range(0, length, _BATCH):
        numbers = range(start, min(start + _BATCH, length))
        client.pipeline([("XADD", key, "*", "sensor", number % 100, "value", number) for number in numbers])


def _read_us(client: RawClient, key: str) -> float:
    times_s = []
    for _ in range(_READS):
        started_s = time.perf_counter()
        client.call("XREVRANGE", key, "+", "-", "COUNT", 10)
        times_s.append(time.perf_counter() - started_s)
    return statistics.median(times_s) * 1e6


def _measure(program: Program, entries: int) -> Figures:
    with start_server(program) as server, server.connect(timeout_s=_TIMEOUT_S) as client:
        _fill(client, "short", _SHORT_LENGTH)
        before = resident_bytes(server.pid)
        _fill(client, "long", entries)
        grown = resident_bytes(server.pid) - before
        return Figures(grown, _read_us(client, "short"), _read_us(client, "long"))


@click.command()
@click.option("--baseline", default="redis-7.2", show_default=True, help="The real server.")
@click.option("--entries", default=1_000_000, show_default=True, type=click.IntRange(_SHORT_LENGTH))
def main(baseline: str, entries: int) -> None:
    """Measure the memory and read time of a long stream, and print the results as Markdown."""
    real = real_named(baseline)
    first, second = _measure(real, entries), _measure(our_program(), entries)
    click.echo(f"|  | {baseline} | {OURS} | ratio |\n|---|---:|---:|---:|")
    for title, unit, one, other in (
        (f"memory of {entries:,} entries", "MB", first.grown_bytes / 1e6, second.grown_bytes / 1e6),
        (f"ten newest entries of {_SHORT_LENGTH:,}", "µs", first.short_us, second.short_us),
        (f"ten newest entries of {entries:,}", "µs", first.long_us, second.long_us),
    ):
        click.echo(f"| {title} | {one:.0f} {unit} | {other:.0f} {unit} | {other / one:.1f} |")


if __name__ == "__main__":
    main()
