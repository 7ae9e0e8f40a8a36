"""Plays files of Redis's own test suite; see the package."""

from __future__ import annotations

import os
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import click

from tests.redis_suite.suite import Result, Suite
from tests.redis_suite.tables import read_exceptions, read_selection
from tests.support.installed import put_tools_on_path
from tests.support.repeated import list_repeated

_MOST_REPEATED = 3
_WITH_TIMERS = (
    *("cluster/", "sentinel/", "integration/"),
    *("unit/functions", "unit/info", "unit/introspection", "unit/lazyfree", "unit/pause", "unit/scripting"),
    *("unit/slowlog", "unit/wait"),
)
"""Files whose tests race with the suite's own timers. Others try random data, and are never repeated."""
_LEFT_OUT = ("corrupt-dump", "corrupt-dump-fuzzer")


@click.command()
@click.argument("files", nargs=-1)
@click.option(
    "--source",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    required=True,
    help="Directory with the source of Redis 7.0 or 7.2, of which only tests/ is used.",
)
@click.option(
    "--redis-version", default="7.2", show_default=True, help="Version that our server behaves like."
)
@click.option("--jobs", default=2, show_default=True, help="How many files are played at the same time.")
def main(files: tuple[str, ...], source: Path, redis_version: str, jobs: int) -> None:
    """Play FILES (unit/wait, cluster/02-failover, …), by default those in selection.txt.

    Fails if a test fails that exceptions.txt doesn't have, or if one passes that it has. If at most three
    files fail, all of them race with timers and none hangs, they are played once more, one after the other.
    """
    files = files or tuple(read_selection())
    for file in files:
        if Path(file).stem in _LEFT_OUT:
            raise click.UsageError(f"{file} is left out: this project uses no outside fuzz or crash sets.")
    put_tools_on_path(f"redis-{redis_version}")
    # Some tests end a command line with an option that lacks its value, and would get ours as the value.
    suite = Suite(source, "" if redis_version == "7.2" else f"--redis-version {redis_version}")

    def stop(*_: object) -> None:
        suite.kill()
        os._exit(1)

    signal.signal(signal.SIGTERM, stop)
    with ThreadPoolExecutor(jobs) as pool:
        results = pool.map(suite.play, files)
        failed = [result for result in results if not report(result)]
    if len(failed) <= _MOST_REPEATED and all(
        result.file.startswith(_WITH_TIMERS) and not result.hangs for result in failed
    ):
        for result in failed:
            list_repeated(f"Redis's own suite, {result.file}")
        failed = [result for result in failed if not report(suite.play(result.file))]
    raise SystemExit(1 if failed else 0)


def report(result: Result) -> bool:
    """Print the result of a file. Returns whether the failed tests are those that exceptions.txt has."""
    known = {one.test: one for one in read_exceptions() if one.file == result.file}
    unexpected = {test: text for test, text in result.failed.items() if test not in known}
    # Some files play a test twice. If it failed once, exceptions.txt still needs it.
    needless = [
        test
        for test in result.passed
        if test in known and not known[test].may_pass and test not in result.failed
    ]
    expected_count = len(result.failed) - len(unexpected)
    click.echo(
        f"{result.file}: {len(result.passed)} passed, {expected_count} failed as known, "
        f"{len(unexpected)} failed ({result.seconds:.0f} s)"
    )
    for test, text in unexpected.items():
        click.echo(f"  FAILED {test}\n    " + text.replace("\n", "\n    "))
    for test in needless:
        click.echo(f"  PASSED {test}, although exceptions.txt has it")
    return not unexpected and not needless


if __name__ == "__main__":
    main()
