"""Measures how data affects the cost of the bug search: ``python -m benchmarks.search``. Linux only."""

from __future__ import annotations

import json
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

import click

from benchmarks.report import machine
from benchmarks.side_by_side import runs_option

_MOST_MB = 200
_MOST_RATIO = 2
_PYTEST = (
    "-m pytest -q -p no:cacheprovider -p pyredis_cluster.testing.plugin -o redis_server_env=REDIS_URL"
    " --redis-keep-data --redis-find-bugs-json=bugs.json --redis-fault-budget=1000"
    " --redis-fault-kinds=lost_request,lost_reply,restart,outage,expiry,concurrent_call,app_crash"
)
"""Faults that wait for a client's timeout are left out, because the waiting would hide the cost."""
_CONFTEST = """
import json, pathlib, resource, time

def pytest_runtest_logfinish():
    global suite_end_s
    suite_end_s = time.perf_counter()

def pytest_sessionfinish():
    figures = time.perf_counter() - suite_end_s, resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    pathlib.Path("figures.json").write_text(json.dumps(figures))
"""
_FUNCTIONS = """
def count_N(client):
    if client.incr("visits:N") == 1:
        client.expire("visits:N", 600)

def deposit_N(client):
    client.set("balance:N", int(client.get("balance:N") or 0) + 5)

def cache_N(client, page):
    if client.get("page") is None:
        client.set("page", page, ex=600)
    return len(client.get("page") or page)
"""
_HEAD = """
import os, redis, shop

client = redis.from_url(os.environ["REDIS_URL"])
PAGE = os.urandom({value_bytes})
for first in range(0, {key_count}, 1000):
    client.mset({{f"kept:{{number}}": number for number in range(first, first + 1000)}})
"""
_TESTS = """
def test_count_N():
    client.delete("visits:N")
    shop.count_N(client)

def test_deposit_N():
    shop.deposit_N(client)

def test_cache_N():
    client.delete("page")
    assert shop.cache_N(client, PAGE) == len(PAGE)
"""
_SUITES = {"small values": (10, 0), "one value of 10 MB": (10**7, 0), "100,000 untouched keys": (10, 100_000)}


class _Figures(NamedTuple):
    seconds: float
    peak_mb: float
    tried: float


def _search(python: str, copies: int, value_bytes: int, key_count: int) -> _Figures:
    """Search a suite in a new process. Raises ClickException if a test fails, or no bug is found."""
    functions, tests = (
        "".join(each.replace("_N", f"_{n}").replace(":N", f":{n}") for n in range(copies))
        for each in (_FUNCTIONS, _TESTS)
    )
    head = _HEAD.format(value_bytes=value_bytes, key_count=key_count)
    with tempfile.TemporaryDirectory() as home:
        for name, text in {
            "conftest.py": _CONFTEST,
            "shop.py": functions,
            "test_shop.py": head + tests,
        }.items():
            Path(home, name).write_text(text, "utf-8")
        variables = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        done = subprocess.run(
            [python, *_PYTEST.split()], cwd=home, env=variables, capture_output=True, text=True
        )
        if f"{3 * copies} passed" not in done.stdout or "lost_ttl" not in done.stdout:
            raise click.ClickException(done.stdout[-3000:] + done.stderr)
        seconds, peak_mb = json.loads(Path(home, "figures.json").read_bytes())
        return _Figures(seconds, peak_mb, json.loads(Path(home, "bugs.json").read_bytes())["tried"])


@click.command()
@runs_option
@click.option("--quick", is_flag=True, help="Search 3 tests instead of 12.")
@click.option(
    "--compare",
    metavar="PYTHON",
    type=click.Path(exists=True, dir_okay=False),
    help="Also measure the installation of this Python.",
)
def main(runs: int, quick: bool, compare: str | None) -> None:
    """Print the time and peak memory of three searches. Exit with 1 if the data makes one too expensive."""
    pythons = {"": sys.executable} | ({" (other)": os.path.abspath(compare)} if compare else {})
    cases = {
        name + label: (python, 1 if quick else 4, *sizes)
        for label, python in pythons.items()
        for name, sizes in _SUITES.items()
    }
    rounds = [{name: _search(*case) for name, case in cases.items()} for _ in range(runs)]
    medians = {
        name: _Figures(*map(statistics.median, zip(*(each[name] for each in rounds), strict=True)))
        for name in cases
    }
    click.echo(f"{machine()}\n\n| data | points tried | seconds | peak MB |\n|---|---:|---:|---:|")
    for name, figures in medians.items():
        click.echo(f"| {name} | {figures.tried:.0f} | {figures.seconds:.2f} | {figures.peak_mb:.0f} |")
    small, large, many = (medians[name] for name in _SUITES)
    if many.seconds > _MOST_RATIO * small.seconds:
        raise click.ClickException(f"untouched keys make the search more than {_MOST_RATIO} times as slow")
    if large.peak_mb >= _MOST_MB:
        raise click.ClickException(f"the large value needs {_MOST_MB} MB or more")


if __name__ == "__main__":
    main()
