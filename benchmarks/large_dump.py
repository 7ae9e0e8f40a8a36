"""Compares starts from a large dump with a real server: ``python -m benchmarks.large_dump``. Linux only.

The real server writes the dump. CPU time counts all processes, from their start until they are ready to
serve. The rows of `up` are compared with the plain start of one real server.
"""

from __future__ import annotations

import statistics
import tempfile
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

import click

from benchmarks import large_dump_costs as costs
from benchmarks.contenders import program_named, real_named
from benchmarks.large_dump_costs import Cost, Dump
from benchmarks.large_dump_data import NAMES, DataSet
from benchmarks.report import machine
from tests.support.servers import OURS, Program

Measure = Callable[[Program, Dump], Cost]
Results = dict[tuple[Measure, Program], list[Cost]]
"""For each measurement and program, the cost of each run."""


@dataclass(frozen=True)
class Row:
    """A measurement of ours, the one of the real server to compare with, and the highest wanted ratios."""

    title: str
    ours: Measure
    real: Measure
    cpu_goal: float | None = None
    memory_goal: float | None = None
    shows_memory: bool = True


ROWS = {
    "start": Row("plain start", costs.plain_start, costs.plain_start, 3, 1.5),
    "standalone": Row("`up --standalone --load`", costs.standalone_load, costs.plain_start, 4, 1.5),
    "cluster": Row("`up --load`, six nodes", costs.cluster_load, costs.plain_start, 8, 2.5),
    "save": Row("SAVE after the plain start", costs.save, costs.save, 3, shows_memory=False),
    "restart": Row("restart of `up --standalone --dir`", costs.restart, costs.plain_start),
    "read": Row("plain start and a read of all keys", costs.start_and_read, costs.start_and_read),
    "write": Row("the same data, written by commands", costs.write, costs.write),
}


def _measure(dump: Dump, rows: Sequence[Row], programs: Sequence[Program], runs: int) -> Results:
    order: list[tuple[Measure, Program]] = []
    for row in rows:
        if (row.real, dump.writer) not in order:
            order.append((row.real, dump.writer))
        order += [(row.ours, program) for program in programs]
    results: Results = defaultdict(list)
    for _ in range(runs):
        for measure, program in order:
            results[measure, program].append(measure(program, dump))
        order.reverse()  # in case it is an advantage to run later
    return results


def _cells(figures: Sequence[float], goal: float | None, digits: int) -> list[str]:
    """The cells for the figures of the real server, of ours, and optionally of another checkout."""
    real, ours, *others = figures
    goal_text = "–"
    if goal is not None:
        goal_text = f"{goal:g}, met" if ours / real <= goal else f"{goal:g}, missed"
    cells = [f"{real:.{digits}f}", f"{ours:.{digits}f}", f"{ours / real:.2f}", goal_text]
    for other in others:
        cells += [f"{other:.{digits}f}", f"{ours / other:.2f}"]
    return cells


def _print_tables(dump: Dump, rows: Sequence[Row], programs: Sequence[Program], results: Results) -> None:
    cpu_lines = []
    memory_lines = []
    for row in rows:
        columns = [results[row.real, dump.writer], *[results[row.ours, program] for program in programs]]
        seconds = [statistics.median(cost.cpu_s for cost in column) for column in columns]
        cpu_lines.append([row.title, *_cells(seconds, row.cpu_goal, 2)])
        if row.shows_memory:
            megabytes = [statistics.median(cost.resident_mb for cost in column) for column in columns]
            memory_lines.append([row.title, *_cells(megabytes, row.memory_goal, 0)])
    head = [dump.writer.name, OURS, "ratio", "goal"]
    if len(programs) > 1:
        head += ["checkout", "ours / checkout"]
    click.echo(f"\n{dump.data.name}: {dump.data.key_count:,} keys, {dump.path.stat().st_size / 1e6:.1f} MB")
    for unit, lines in (("CPU seconds", cpu_lines), ("resident MB", memory_lines)):
        if lines:
            click.echo(f"\n| {unit} | {' | '.join(head)} |\n|---|{'---:|' * len(head)}")
        for line in lines:
            click.echo(f"| {' | '.join(line)} |")


@click.command(context_settings={"show_default": True})
@click.option("--baseline", default="redis-7.2", help="The real server. Redis 7.2 must accept its dumps.")
@click.option("--checkout", help="The directory of another checkout to compare with.")
@click.option("--data", type=click.Choice(NAMES), multiple=True, default=NAMES, help="May be repeated.")
@click.option(
    "--row", type=click.Choice(list(ROWS)), multiple=True, default=list(ROWS), help="May be repeated."
)
@click.option(
    "--scale", default=1.0, type=click.FloatRange(0, min_open=True), help="A factor for the number of keys."
)
@click.option("--runs", default=3, type=click.IntRange(1), help="Medians count.")
@click.option(
    "--keep",
    type=click.Path(file_okay=False, resolve_path=True, path_type=Path),
    help="Keep the dumps in this directory, and reuse those that it has.",
)
def main(
    *,
    baseline: str,
    checkout: str | None,
    data: tuple[str, ...],
    row: tuple[str, ...],
    scale: float,
    runs: int,
    keep: Path | None,
) -> None:
    """Print the medians of CPU time and memory, and their ratios to a real server, as Markdown."""
    real = real_named(baseline)
    programs = [program_named(OURS)]
    if checkout:
        programs.append(program_named(checkout))
    rows = [ROWS[name] for name in row]
    click.echo(f"{machine()}.")
    with tempfile.TemporaryDirectory() as temporary:
        folder = keep or Path(temporary)
        folder.mkdir(parents=True, exist_ok=True)
        for name in data:
            dump = Dump(folder / f"{name}-x{scale:g}-{baseline}.rdb", DataSet(name, scale), real)
            if not dump.path.exists():
                costs.write_dump(dump)
            _print_tables(dump, rows, programs, _measure(dump, rows, programs, runs))


if __name__ == "__main__":
    main()
