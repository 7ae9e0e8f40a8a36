"""Writes with a replica under `up`: ``python -m benchmarks.replica``. Linux only.

Prints the CPU time of all servers for each SET, and the share of reads from the replica that miss the write
which the client has just made.
"""

from __future__ import annotations

import contextlib
import json
import statistics
import subprocess
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import click

from benchmarks.contenders import cpu_s, program_named
from benchmarks.side_by_side import runs_option
from tests.support.installed import put_tools_on_path
from tests.support.program import started
from tests.support.servers import OURS, Program
from tests.support.stale_reads import WRITES, measure_stale_share

HOSTINGS = {"one process": (), "--processes": ("--processes",)}
CLIENT_COUNTS = (1, 50)
READ_COUNT = 2000
_LIMIT_S = 300


@contextlib.contextmanager
def _up(program: Program, options: tuple[str, ...]) -> Iterator[list[dict[str, Any]]]:
    """Yield the descriptions of a primary and its replica."""
    words = ("up", "--port", "auto", "--json", "--standalone", "--replicas", "1", *options)
    with tempfile.TemporaryDirectory() as folder, started(program, *words, directory=Path(folder)) as process:
        process.wait_for("}\n")
        yield json.loads(process.text().splitlines()[-1])["nodes"]


def _measure_set_us(nodes: list[dict[str, Any]], clients: int, requests: int) -> float:
    pids = {node["pid"] for node in nodes}
    words = [
        "redis-benchmark",
        "-p",
        nodes[0]["port"],
        "-t",
        "set",
        "-r",
        10_000,
        "-c",
        clients,
        "-n",
        requests,
    ]
    before_s = sum(map(cpu_s, pids))
    subprocess.run(list(map(str, words)), capture_output=True, check=True, timeout=_LIMIT_S)
    return 1e6 * (sum(map(cpu_s, pids)) - before_s) / requests


def _measure(program: Program, requests: int) -> Iterator[tuple[str, float]]:
    for hosting, options in HOSTINGS.items():
        with _up(program, options) as nodes:
            _measure_set_us(nodes, 1, requests // 10)  # The servers import modules after their start.
            for clients in CLIENT_COUNTS:
                yield (
                    f"{hosting}, -c {clients}: µs for each SET",
                    _measure_set_us(nodes, clients, requests),
                )
            for write in WRITES:
                share = measure_stale_share(nodes[0]["port"], nodes[1]["port"], write, READ_COUNT)
                yield f"{hosting}: % stale after a {write}", 100 * share


@click.command()
@click.option("--checkout", help="The directory of another checkout to compare with.")
@click.option("--requests", default=20_000, show_default=True, type=click.IntRange(10))
@runs_option
def main(checkout: str | None, requests: int, runs: int) -> None:
    """Print the medians as Markdown."""
    put_tools_on_path()
    names = [checkout, OURS] if checkout else [OURS]
    figures: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    for run in range(runs):
        for name in reversed(names) if run % 2 else names:
            for title, figure in _measure(program_named(name), requests):
                figures[title][name].append(figure)
    click.echo(f"| | {' | '.join(names)} |\n|---|{'---:|' * len(names)}")
    for title, by_name in figures.items():
        click.echo(f"| {title} | {' | '.join(f'{statistics.median(by_name[name]):.1f}' for name in names)} |")


if __name__ == "__main__":
    main()
