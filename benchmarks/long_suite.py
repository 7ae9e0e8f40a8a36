"""Measures the memory of a long suite of failover tests: ``python -m benchmarks.long_suite``. Linux only."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

import click

from benchmarks.report import machine

_MOST_MB = 200
_PYTEST = "-m pytest -qx -p no:cacheprovider -p pyredis_cluster.testing.plugin -p pytest_asyncio.plugin"
_HEAD = """
import resource, pytest

pytestmark = pytest.mark.parametrize("number", range({test_count}))
VALUE = b"x" * 2**20

@pytest.fixture(autouse=True)
def record_peak():
    yield
    with open("peaks", "a") as file:
        print(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024, file=file)
"""
_SUITES = {
    "blocking": """
def test_kill(redis_cluster, number):
    redis_cluster.client().set("report", VALUE)
    redis_cluster.replicas[0].kill()
""",
    "garbage": """
def test_kill(redis_cluster, number):
    cycle = [b"x" * 2**20]
    cycle.append(cycle)
    redis_cluster.client().set("report", VALUE)
    redis_cluster.replicas[0].kill()
""",
    "async": """
@pytest.mark.asyncio
async def test_kill(async_redis_cluster, number):
    await async_redis_cluster.client().set("report", VALUE)
    async_redis_cluster.replicas[0].kill()
""",
}


class _Figures(NamedTuple):
    seconds: float
    peaks_mb: list[int]
    """The peak resident size of the process after each test."""


def _run_suite(python: str, tests: str, test_count: int) -> _Figures:
    """Run a suite in a new process. Raises ClickException if a test fails."""
    with tempfile.TemporaryDirectory() as home:
        Path(home, "test_failover.py").write_text(_HEAD.format(test_count=test_count) + tests, "utf-8")
        variables = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        start_s = time.perf_counter()
        done = subprocess.run(
            [python, *_PYTEST.split()], cwd=home, env=variables, capture_output=True, text=True
        )
        seconds = time.perf_counter() - start_s
        if done.returncode:
            raise click.ClickException(done.stdout[-3000:] + done.stderr)
        return _Figures(seconds, [int(line) for line in Path(home, "peaks").read_bytes().split()])


@click.command()
@click.option("--tests", type=click.IntRange(min=10), default=1000, help="The number of tests in each suite.")
@click.option(
    "--suite", "suites", type=click.Choice(list(_SUITES)), multiple=True, help="Run only this suite."
)
@click.option(
    "--python",
    type=click.Path(exists=True, dir_okay=False),
    default=sys.executable,
    help="Measure the installation of this Python.",
)
def main(tests: int, suites: tuple[str, ...], python: str) -> None:
    """Print the peak memory of suites whose tests kill a node. Exit with 1 if one needs 200 MB or more."""
    counts = (tests // 10, tests // 2, tests)
    headings = " | ".join(f"peak MB after {count:,} tests" for count in counts)
    click.echo(f"{machine()}\n\n| suite | {headings} | seconds |\n|---|---:|---:|---:|---:|")
    too_large = []
    for name in suites or _SUITES:
        seconds, peaks_mb = _run_suite(os.path.abspath(python), _SUITES[name], tests)
        cells = " | ".join(str(peaks_mb[count - 1]) for count in counts)
        click.echo(f"| {name} | {cells} | {seconds:.0f} |")
        if peaks_mb[-1] >= _MOST_MB:
            too_large.append(name)
    if too_large:
        raise click.ClickException(f"these suites need {_MOST_MB} MB or more: {', '.join(too_large)}")


if __name__ == "__main__":
    main()
