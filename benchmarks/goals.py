"""Measures all goals for speed in one table: ``python -m benchmarks.goals``. It takes about 20 minutes.

The figures come from the other benchmarks, which explain their methods.
"""

from __future__ import annotations

import gc
import statistics
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import click

from benchmarks import connections, idle_cluster, pauses, persistence, reshard, startup
from benchmarks.compare import REQUESTS_FACTOR
from benchmarks.contenders import Contender, program_named, real_named, startup_s
from benchmarks.report import machine
from benchmarks.side_by_side import Times, baseline_option, medians, runs_option
from benchmarks.workloads import WORKLOADS
from tests.support.servers import Program, our_program

_LEAST_SPEED = {16: 0.55, 64: 0.50}
"""For each depth of pipelines, the goal as a share of the real server's requests per second."""


def _row(title: str, theirs: str, ours: str, ratio: str, goal: str, is_met: bool) -> str:
    return f"| {title} | {theirs} | {ours} | {ratio} | {goal} | {'yes' if is_met else '**no**'} |"


def _within_ms(title: str, theirs_s: float | None, ours_s: float, most_ms: int) -> str:
    theirs = "–" if theirs_s is None else f"{1000 * theirs_s:.1f} ms"
    return _row(title, theirs, f"{1000 * ours_s:.1f} ms", "", f"≤ {most_ms} ms", 1000 * ours_s <= most_ms)


def _within_ratio(title: str, theirs_s: float, ours_s: float, most: float) -> str:
    ratio = ours_s / theirs_s
    return _row(title, f"{theirs_s:.2f} s", f"{ours_s:.2f} s", f"{ratio:.2f}", f"≤ {most}", ratio <= most)


class _Goals:
    """Each public method measures one group of goals, and yields their rows of the table."""

    def __init__(self, baseline: str, runs: int, earlier: Program | None) -> None:
        self._baseline = baseline
        self._real = real_named(baseline)
        self._earlier = earlier
        self._runs = runs

    def _medians(self, measure: Callable[[Program], dict[str, Times]]) -> list[tuple[str, float, float]]:
        found = medians(self._baseline, self._runs, measure)
        return [(title, theirs[0], ours[0]) for title, (theirs, ours) in found.items()]

    def start(self) -> Iterator[str]:
        for row in self._medians(lambda program: {"start to first PONG": (startup_s(program), 0)}):
            yield _within_ms(*row, 100)
        times = [startup.in_process()[startup.FIRST_CLUSTER] for _ in range(self._runs)]
        yield _within_ms(startup.FIRST_CLUSTER, None, statistics.median(times), 60)

    def requests(self) -> Iterator[str]:
        for depth, least in _LEAST_SPEED.items():
            for title, theirs, ours in self._medians(partial(_speeds, depth=depth)):
                ratio = ours / theirs
                yield _row(
                    title, f"{theirs:,.0f}/s", f"{ours:,.0f}/s", f"{ratio:.2f}", f"≥ {least}", ratio >= least
                )

    def connections(self) -> Iterator[str]:
        for row in self._medians(lambda program: connections.measure(program, 8000)):
            yield _within_ratio(*row, 2)

    def loading(self) -> Iterator[str]:
        dataset = persistence.MIXED

        def load(program: Program) -> dict[str, Times]:
            times = persistence.Times()
            persistence.measure(program, Path(directory), dataset.keys, times)
            return {f"loading {dataset.keys:,} {dataset.title}": (times.load_s[0], 0)}

        with tempfile.TemporaryDirectory() as directory:
            persistence.make_file(self._real, dataset, dataset.keys, Path(directory))
            for row in self._medians(load):
                yield _within_ratio(*row, 3)

    def pauses(self) -> Iterator[str]:
        gc.disable()  # a pause of this process would count as one of the server
        for title, theirs_s, ours_s in self._medians(lambda program: pauses.measure(program, 1_000_000)):
            yield _within_ms(f"longest pause: {title}", theirs_s, ours_s, 10)
        gc.enable()

    def idle(self) -> Iterator[str]:
        if self._earlier is None:
            click.echo("The idle cluster is left out, because its goal needs --earlier.", err=True)
            return
        versions = [our_program(), self._earlier]
        runs = [idle_cluster.six_nodes_ms(self._real, versions) for _ in range(self._runs)]
        theirs, ours, earlier = map(statistics.median, zip(*runs, strict=True))
        title = "idle cluster: CPU per node and second"
        yield _row(title, f"{theirs:.2f} ms", f"{ours:.2f} ms", "", f"≤ {earlier:.2f} ms", ours <= earlier)

    def reshard(self) -> Iterator[str]:
        for title, theirs_s, ours_s in self._medians(reshard.measure):
            if title.startswith("reshard"):
                yield _within_ratio(title, theirs_s, ours_s, 1.3)


def _speeds(program: Program, depth: int) -> dict[str, Times]:
    """The requests per second of SET and GET on a new server, and the microseconds of CPU for each."""
    contender = Contender(program.name, program)
    requests = 100_000 * REQUESTS_FACTOR[depth]
    speeds: dict[str, Times] = {}
    try:
        for each in (each for each in WORKLOADS if each.name in ("SET", "GET")):
            measured = contender.measure("redis-benchmark", each, depth, requests)
            speeds[f"{each.name} at `-P {depth}`"] = measured.requests_per_s, measured.cpu_us
    finally:
        contender.stop()
    return speeds


_GROUPS = ("start", "requests", "connections", "loading", "pauses", "idle", "reshard")


@click.command()
@baseline_option
@runs_option
@click.option("--earlier", help="A checkout of an earlier version. An idle cluster must cost no more.")
@click.argument("groups", nargs=-1, type=click.Choice(_GROUPS))
def main(baseline: str, runs: int, earlier: str | None, groups: tuple[str, ...]) -> None:
    """Measure these groups of goals, or all, beside a real server, and print the results as Markdown."""
    goals = _Goals(baseline, runs, program_named(earlier) if earlier else None)
    click.echo(
        f"{machine()}.\n\n|  | {baseline} | ours | ratio | goal | met |\n|---|---:|---:|---:|---:|---|"
    )
    for group in groups or _GROUPS:
        for row in getattr(goals, group)():
            click.echo(row)


if __name__ == "__main__":
    main()
