"""Options and alternating runs for benchmarks that compare this package with one real server."""

from __future__ import annotations

import statistics
from collections.abc import Callable, Sequence

import click

from benchmarks.contenders import real_named
from tests.support.servers import Program, our_program

baseline_option = click.option("--baseline", default="redis-7.0", show_default=True, help="The real server.")
runs_option = click.option(
    "--runs", default=5, show_default=True, type=click.IntRange(1), help="Medians count."
)

Times = tuple[float, float]
"""The seconds that a client has waited, and the CPU seconds of all servers."""


def medians(
    baseline: str, runs: int, measure: Callable[[Program], dict[str, Times]]
) -> dict[str, tuple[Times, Times]]:
    """For each title that `measure` returns, the median times of the real server and of ours."""
    real = real_named(baseline)
    theirs: list[dict[str, Times]] = []
    ours: list[dict[str, Times]] = []
    order = [(real, theirs), (our_program(), ours)]
    for _ in range(runs):
        for program, results in order:
            results.append(measure(program))
        order.reverse()  # in case it is an advantage to run later
    return {title: (_median(theirs, title), _median(ours, title)) for title in ours[0]}


def _median(results: Sequence[dict[str, Times]], title: str) -> Times:
    waited, used = zip(*(result[title] for result in results), strict=True)
    return statistics.median(waited), statistics.median(used)


def print_table(baseline: str, rows: dict[str, tuple[Times, Times]], *, in_ms: bool = False) -> None:
    """Print the result of `medians` as Markdown."""
    unit, factor, digits = ("ms", 1000, 1) if in_ms else ("s", 1, 2)
    click.echo(f"|  | {baseline} {unit} | ours {unit} | ratio | {baseline} CPU {unit} | ours CPU {unit} |")
    click.echo(f"|---|{'---:|' * 5}")
    for title, (theirs, ours) in rows.items():
        cells = [f"{factor * each:.{digits}f}" for each in (theirs[0], ours[0], theirs[1], ours[1])]
        cells.insert(2, f"{ours[0] / theirs[0]:.2f}")
        click.echo(f"| {title} | {' | '.join(cells)} |")
