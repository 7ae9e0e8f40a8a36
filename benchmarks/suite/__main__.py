"""Times a whole pytest process that runs `cases.py`: ``python -m benchmarks.suite``.

Our fixtures are installed from a wheel, and start inside the measured time. The alternatives have an
environment without them, and their real servers run already. Each round runs all of them in a new order.
"""

from __future__ import annotations

import itertools
import random
import statistics
import tempfile
from collections import defaultdict
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import click

from benchmarks.contenders import real_named
from benchmarks.report import machine
from benchmarks.side_by_side import runs_option
from benchmarks.suite.environments import Environment
from tests.support.cluster_programs import form
from tests.support.servers import start_server

_WITH_ONE_CLIENT = (
    "real server, one client",
    "redis_server_env",
    "run --standalone",
    "real cluster, one client",
    "redis_cluster_env",
    "run",
)
_ALTERNATIVES = (
    "fakeredis",
    "real server",
    "redis_server",
    "redis_server.url",
    "real cluster",
    "redis_cluster",
    "redis_sentinel",
    "redis_replace_fakeredis",
    *_WITH_ONE_CLIENT,
)
_SUITES = {
    "one test": ("test_blocking", {"SUITE_TESTS": "1"}),
    "300 blocking tests": ("test_blocking", {}),
    "300 tests with asyncio": ("test_asyncio", {}),
    "3000 tests in a large process": ("test_blocking", {"SUITE_FACTOR": "10", "SUITE_OBJECTS": "2000000"}),
    "3000 tests without Redis": ("test_unrelated", {"SUITE_FACTOR": "10"}),
}
_TURNS = ("first run", "later run")
_CASES = Path(__file__).with_name("cases.py")
_PROJECT = Path(__file__).parents[2]


@contextmanager
def _real_ports(baseline: str) -> Iterator[dict[str, int]]:
    program = real_named(baseline)
    options = "--repl-diskless-sync-delay", "0"
    with ExitStack() as stack:
        server = stack.enter_context(start_server(program))
        nodes = [stack.enter_context(start_server(program, *options, cluster=True)) for _ in range(6)]
        form(nodes[:3], nodes[3:])
        yield {"real server": server.port, "real cluster": nodes[0].port}


def _shuffle_rounds(cases: list[tuple[str, str]], count: int) -> Iterator[tuple[str, str]]:
    """Yield all cases `count` times, each time in another order, so that none always follows the same one."""
    for seed in range(count):
        yield from random.Random(seed).sample(cases, len(cases))


def _pytest_options(alternative: str) -> str:
    if alternative.endswith("_env"):
        return f"-o {alternative}=REDIS_URL"
    if alternative == "redis_replace_fakeredis":
        return "--redis-replace-fakeredis"
    return ""


@click.command()
@runs_option
@click.option("--baseline", default="redis-7.2", show_default=True, help="The real server.")
@click.option("--on", multiple=True, type=click.Choice(_ALTERNATIVES[1:]), help="Only these, and fakeredis.")
@click.option("--suite", "chosen", multiple=True, type=click.Choice(list(_SUITES)), help="Only these suites.")
@click.option(
    "--compile/--no-compile", "compiled", default=True, help="Install bytecode like pip, or none like uv."
)
@click.option(
    "--against",
    type=click.Path(exists=True, file_okay=False, resolve_path=True),
    help="Also measure this checkout, in columns marked (other).",
)
def main(
    runs: int,
    baseline: str,
    on: tuple[str, ...],
    chosen: tuple[str, ...],
    compiled: bool,
    against: str | None,
) -> None:
    """Print how long tests take on our fixtures, on fakeredis, and on real servers."""
    names = ("fakeredis", *on) if on else _ALTERNATIVES
    suites = chosen or tuple(_SUITES)
    times: dict[Any, list[float]] = defaultdict(list)
    with tempfile.TemporaryDirectory() as directory, _real_ports(baseline) as ports:

        def install(name: str, *packages: str) -> Environment:
            return Environment(
                Path(directory, name), [*packages, "pytest-asyncio"], _CASES, compiled=compiled
            )

        theirs, ours = install("theirs", "fakeredis", "hiredis"), {"": install("ours", str(_PROJECT))}
        if against:
            ours[" (other)"] = install("other", against)
        columns = {
            name + mark: (name, environment)
            for name in names
            for mark, environment in (ours if name.startswith(("redis_", "run")) else {"": theirs}).items()
        }
        versions = [f"{package} {theirs.version_of(package)}" for package in ("pytest", "redis", "fakeredis")]
        for suite, column in _shuffle_rounds(list(itertools.product(suites, columns)), runs):
            (name, environment), (test, variables) = columns[column], _SUITES[suite]
            variables = variables | {
                "SUITE_ON": name,
                "SUITE_PORT": str(ports.get(name.partition(",")[0], 0)),
            }
            variables["PYTEST_ADDOPTS"] = _pytest_options(name)
            under = name.split() if name.startswith("run") else []
            environment.forget_runs()
            for turn in _TURNS:
                times[turn, suite, column].append(environment.pytest_s(test, variables, under))
    click.echo(f"{machine()}, {', '.join(versions)}, {baseline}")
    for turn in _TURNS:
        medians = {
            suite: {name: statistics.median(times[turn, suite, name]) for name in columns} for suite in suites
        }
        click.echo(f"\n| {turn}: seconds (× fakeredis) | {' | '.join(columns)} |")
        click.echo(f"|---|{'---:|' * len(columns)}")
        for suite, row in medians.items():
            cells = (f"{seconds:.2f} ({seconds / row['fakeredis']:.2f})" for seconds in row.values())
            click.echo(f"| {suite} | {' | '.join(cells)} |")


if __name__ == "__main__":
    main()
