"""Runs each case at two sizes, on our server and on a real one, and compares how their CPU time grows."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

import click

from benchmarks.contenders import Contender, real_named
from benchmarks.growth.cases import CASES, Case, uncovered
from benchmarks.growth.population import Population, RefusedError
from benchmarks.growth.settings import SETTINGS
from tests.support.servers import Program, our_program

_TOLERANCE = 2.5
"""Our cost may grow this many times as much as the real server's. Caches of the CPU explain less."""
_LONG_REQUEST_TOLERANCE = 5
"""A request that takes several reads goes through a slower parser, which costs a constant factor."""
_RUN_S = 0.002
_MOST_REPEATS = 50
_TRIES = 8


def _cost_us(population: Population, case: Case) -> float:
    """The CPU time of one run of `case`. A first run, which may build an index, does not count."""
    repeats = int(_RUN_S / max(population.cpu_s(case, 1), _RUN_S / _MOST_REPEATS))
    if repeats <= 1:
        once_s = population.cpu_s(case, 1)
        if once_s > _RUN_S:
            return once_s * 1e6
    return population.cpu_s(case, max(repeats, 10)) * 1e6


def _compare(populations: Sequence[Population], case: Case) -> tuple[bool, list[float]]:
    """Whether the cost grows too fast, and the four costs. Noise only adds time, so the least ones count."""
    costs = [_cost_us(each, case) for each in populations]
    tolerance = _LONG_REQUEST_TOLERANCE if "..." in case.line else _TOLERANCE
    for _ in range(_TRIES):
        real_small, real_large, small, large = costs
        if large / small <= tolerance * max(real_large / real_small, 1):
            return False, costs
        costs = [min(cost, _cost_us(each, case)) for cost, each in zip(costs, populations, strict=True)]
    return True, costs


def _loading() -> list[str]:
    files = (
        sorted(Path(directory).glob("*.so")) if (directory := os.environ.get("PYREDIS_TEST_MODULES")) else []
    )
    if not files:
        raise click.ClickException("PYREDIS_TEST_MODULES must name a directory with the real modules")
    return [word for file in files for word in ("--loadmodule", str(file))]


def _population(program: Program, real: Program, names: Sequence[str], size: int) -> Population:
    settings = [SETTINGS[name] for name in names]
    # Periodic tasks take time for each client. With `hz 1` they rarely fall into a measurement.
    options = ["--hz", "1"] + [word for setting in settings for word in setting.options.split()]
    if "modules" in names:
        options += _loading() if program is real else ["--modules", "all"]
    replica = real if "replica" in names else None
    if replica and "modules" in names:
        replica = replace(real, argv=(*real.argv, *_loading()))
    return Population(
        Contender("", program, *options, cluster="cluster" in names, replica=replica), settings, size
    )


def _run(baseline: str, setting: str, sizes: Sequence[int], cases: Sequence[Case], *, shows_all: bool) -> int:
    """Print the table of one setting. Returns the number of cases whose cost grows too fast."""
    real = real_named(baseline)
    programs = real, our_program(baseline.removeprefix("redis-"))
    with ExitStack() as stack:
        populations = [
            stack.enter_context(_population(program, real, setting.split("+"), size))
            for program in programs
            for size in sizes
        ]
        if missing := uncovered(populations[-1].commands()):
            raise click.ClickException(f"cases.txt does not name {', '.join(missing)}")
        click.echo(f"\n| {setting} | {baseline} µs | ours µs | |\n|---|---:|---:|---|")
        found = refused = 0
        for case in cases:
            try:
                populations[0].cpu_s(case, 1)
            except RefusedError as error:
                refused += 1
                if shows_all:
                    click.echo(f"| `{case.line}` | | | refused: {str(error)[:60]} |")
                continue
            grows, costs = _compare(populations, case)
            found += grows
            if grows or shows_all:
                figures = "{:.0f} → {:.0f} | {:.0f} → {:.0f}".format(*costs)
                click.echo(f"| `{case.line}` | {figures} | {'grows faster' if grows else ''} |")
        click.echo(
            f"\n{found} of {len(cases) - refused} cases grow faster; {baseline} refuses {refused} more."
        )
    return found


@click.command()
@click.option("--baseline", default="redis-7.2", show_default=True, help="The real server, from 7.0 on.")
@click.option(
    "--setting",
    "settings",
    multiple=True,
    default=["plain"],
    show_default=True,
    help=f"One run for each. Join several with +. Of: {', '.join(SETTINGS)}.",
)
@click.option("--match", default="", help="Only the cases in which this regular expression is found.")
@click.option("--sizes", nargs=2, default=(2000, 40_000), show_default=True, type=click.IntRange(500))
@click.option("--all", "shows_all", is_flag=True, help="Also show the cases that are in order.")
def main(baseline: str, settings: list[str], match: str, sizes: tuple[int, int], shows_all: bool) -> None:
    """Print the cases whose cost grows faster than on a real server. Exits with 1 if there are any."""
    if unknown := {name for setting in settings for name in setting.split("+")} - SETTINGS.keys():
        raise click.UsageError(f"no such setting: {', '.join(sorted(unknown))}")
    cases = [case for case in CASES if re.search(match, case.line)]
    if not cases:
        raise click.UsageError(f"no case matches {match!r}")
    if sum(_run(baseline, setting, sizes, cases, shows_all=shows_all) for setting in settings):
        raise SystemExit(1)


if __name__ == "__main__":
    main()
