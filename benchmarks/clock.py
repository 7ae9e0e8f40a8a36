"""Measures the CPU time of `clock.advance`: ``python -m benchmarks.clock``.

With `--checkout DIR`, the package in that directory takes turns with this one.
"""

from __future__ import annotations

import os
import statistics
import subprocess
import sys
from pathlib import Path

import click

from benchmarks.side_by_side import runs_option

# A separate program, so that it can import any release of the package.
_PROGRAM = """
import time
from pyredis_cluster import Cluster, SentinelGroup

with {servers} as servers:
    client = servers.client()
    for number in range(200):
        client.set(f"session:{{number}}", "value", ex=600 + 30 * number)
    {before}
    start_s = time.process_time()
    servers.clock.advance({duration})
    print(time.process_time() - start_s)
    assert {check}
"""
_QUIET_HOUR = {"before": "", "duration": "hours=1", "check": "client.get('session:100') is None"}
_CRASH = {
    "before": "servers.node_for('session:0').kill()",
    "duration": "seconds=30",
    "check": "servers.node_for('session:0').is_up",
}
_PROGRAMS = {
    "a quiet hour of six nodes": _PROGRAM.format(servers="Cluster()", **_QUIET_HOUR),
    "a quiet hour with sentinels": _PROGRAM.format(servers="SentinelGroup()", **_QUIET_HOUR),
    "a crash and 30 s, with six nodes": _PROGRAM.format(servers="Cluster()", **_CRASH),
    "a crash and 30 s, with 30 nodes": _PROGRAM.format(servers="Cluster(primaries=15)", **_CRASH),
}


def _measure_cpu_s(program: str, checkout: Path) -> float:
    environment = {**os.environ, "PYTHONPATH": str(checkout.resolve())}
    command = [sys.executable, "-c", program]
    return float(subprocess.check_output(command, cwd=checkout, env=environment, timeout=300))


@click.command()
@click.option("--checkout", type=click.Path(exists=True, file_okay=False, path_type=Path))
@runs_option
def main(checkout: Path | None, runs: int) -> None:
    """Print the median CPU time of each move of the clock, as Markdown."""
    click.echo("| | CPU time | other checkout | ratio |\n|---|---:|---:|---:|")
    for title, program in _PROGRAMS.items():
        own_times_s, other_times_s = [], []
        for _ in range(runs):
            own_times_s.append(_measure_cpu_s(program, Path(__file__).parent.parent))
            if checkout is not None:
                other_times_s.append(_measure_cpu_s(program, checkout))
        own_s = statistics.median(own_times_s)
        comparison = "| |"
        if other_times_s:
            other_s = statistics.median(other_times_s)
            comparison = f"{other_s:.2f} s | {own_s / other_s:.2f} |"
        click.echo(f"| {title} | {own_s:.2f} s | {comparison}")


if __name__ == "__main__":
    main()
