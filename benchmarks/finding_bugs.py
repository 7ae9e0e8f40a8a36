"""Measures what the cluster check and a run with a fault cost: ``python -m benchmarks.finding_bugs``."""

from __future__ import annotations

import contextlib
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path
from typing import Any

import click
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from benchmarks.report import machine
from benchmarks.side_by_side import runs_option
from pyredis_cluster import Cluster, SentinelGroup, Server
from pyredis_cluster.finders.faults import KINDS
from pyredis_cluster.finders.plan.sampling import list_points
from pyredis_cluster.finders.points import Point
from pyredis_cluster.testing.finding.fault_block import inject_fault

_PYTEST = "-m pytest -q -p no:cacheprovider -p pytest_asyncio.plugin -p pyredis_cluster.testing.plugin"
_WITH_FINDINGS = """

@pytest.mark.parametrize("number", TESTS)
def test_findings(client, number):
    for at in range(7):
        client.set(f"cart:{at}", 1)
        client.get(f"cart:{at}")
        client.rename(f"cart:{at}", f"order:{at}")
        client.exists(f"cart:{at}")
"""
_SUITES = {"blocking": "blocking", "asyncio": "asyncio", "findings": "every fourth request a finding"}


def _suite_cpu_s(directory: str, name: str, *options: str) -> float:
    """The CPU seconds of a whole pytest process with 300 tests. Raises ClickException if they fail."""
    variables = {"SUITE_ON": "redis_server", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [
        sys.executable,
        *_PYTEST.split(),
        "--asyncio-mode=auto",
        f"test_suite.py::test_{name}",
        *options,
    ]
    before = os.times()
    done = subprocess.run(command, cwd=directory, env=os.environ | variables, capture_output=True, text=True)
    if "300 passed" not in done.stdout:
        raise click.ClickException(done.stdout[-3000:] + done.stderr)
    return sum(os.times()[2:4]) - sum(before[2:4])


def _measure_check(runs: int) -> None:
    click.echo("| CPU seconds of 300 tests | without the check | with it | ratio |\n|---|---:|---:|---:|")
    with tempfile.TemporaryDirectory() as directory:
        path = shutil.copy(Path(__file__).parent / "suite/cases.py", Path(directory, "test_suite.py"))
        Path(path).write_text(Path(path).read_text("utf-8") + _WITH_FINDINGS, "utf-8")
        for name, title in _SUITES.items():
            pairs = [
                (_suite_cpu_s(directory, name), _suite_cpu_s(directory, name, "--redis-cluster-check"))
                for _ in range(runs)
            ]
            off_s, on_s = map(statistics.median, zip(*pairs, strict=True))
            ratio = statistics.median(on / off for off, on in pairs)
            click.echo(f"| {title} | {off_s:.2f} | {on_s:.2f} | {ratio:.2f} |")


def _write_and_read(servers: Any) -> None:
    client = servers.client(retry=Retry(NoBackoff(), 3))
    with contextlib.suppress(redis.RedisError):
        client.set("key", "value")
        client.get("key")


def _run_s(servers: Any, point: Point | None) -> tuple[float, float]:
    """The seconds and CPU seconds of a run and of the reset after it."""
    began_s, began_cpu_s = time.perf_counter(), time.process_time()
    with inject_fault(point, 60):
        _write_and_read(servers)
    servers.reset()
    return time.perf_counter() - began_s, time.process_time() - began_cpu_s


def _measure_faults(runs: int) -> None:
    click.echo(
        "| seconds (CPU seconds) that a fault adds | cluster | sentinels | server |\n|---|---:|---:|---:|"
    )
    rows: dict[str, list[str]] = defaultdict(lambda: [""] * 3)
    forms: tuple[Any, ...] = Cluster(), SentinelGroup(), Server()
    for column, hosted in enumerate(forms):
        with hosted as servers:
            with inject_fault(None, None) as counted:
                _write_and_read(servers)
            for point, _ in list_points(counted.record().requests[:1], KINDS):
                pairs = [(_run_s(servers, None), _run_s(servers, point)) for _ in range(runs)]
                wall_s, cpu_s = (statistics.median(on[at] - off[at] for off, on in pairs) for at in (0, 1))
                rows[point.fault.name.lower()][column] = f"{wall_s:.3f} ({cpu_s:.3f})"
    for name, cells in rows.items():
        click.echo(f"| `{name}` | {' | '.join(cells)} |")


@click.command()
@runs_option
@click.option("--only", type=click.Choice(["check", "faults"]), help="Measure one of the two.")
def main(runs: int, only: str | None) -> None:
    """Print how much longer tests take with the cluster check, and with a fault. The runs take turns."""
    click.echo(machine())
    for name, measure in (("check", _measure_check), ("faults", _measure_faults)):
        if only in (None, name):
            click.echo()
            measure(runs)


if __name__ == "__main__":
    main()
