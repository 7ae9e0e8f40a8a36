"""Plays files of the test suite of Redis or Valkey; see the package."""

from __future__ import annotations

import os
import signal
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import click

from tests.redis_suite.suite import Result, Suite
from tests.redis_suite.tables import Known, read_exceptions, read_selection
from tests.support.installed import put_tools_on_path
from tests.support.repeated import list_repeated

_MOST_REPEATED = 3
_WITH_TIMERS = (
    *("cluster/", "sentinel/", "integration/", "unit/cluster/"),
    *("unit/functions", "unit/info", "unit/introspection", "unit/lazyfree", "unit/pause", "unit/scripting"),
    *("unit/hashexpire", "unit/slowlog", "unit/wait"),
)
"""Files whose tests race with the suite's own timers. Others try random data, and are never repeated."""
_PLAYED_ALONE = ("sentinel/", "unit/cluster/failover2")
"""Files that need all of a small machine.

The ten servers of a sentinel file poll each other up to ten times a second, and an answer that is two seconds
late starts a failover. `failover2` forms a cluster of 47 nodes.
"""
_LEFT_OUT = (
    *("corrupt-dump", "corrupt-dump-fuzzer", "rdb-slot-import"),
    *("fuzzer", "packet", "cluster-aux-field-validation"),
)


@click.command(context_settings={"show_default": True})
@click.argument("files", nargs=-1)
@click.option(
    "--source",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    required=True,
    help="Directory with the source of Redis 7.0 or 7.2, or of Valkey, of which only tests/ is used.",
)
@click.option("--redis-version", default="7.2", help="Version that our server behaves like.")
@click.option("--valkey-version", help="The same for Valkey's suite.")
@click.option("--real", is_flag=True, help="Play against the real server instead, without exceptions.")
@click.option("--jobs", default=2, help="How many files are played at the same time. Some are played alone.")
def main(
    files: tuple[str, ...],
    source: Path,
    redis_version: str,
    valkey_version: str | None,
    real: bool,
    jobs: int,
) -> None:
    """Play FILES (unit/wait, cluster/02-failover, …), by default those of the selection.

    Fails if a test fails that is not among the exceptions, or if one of them passes. If at most three files
    fail, all of them race with timers and none hangs, they are played once more, one after the other.
    """
    product = "valkey" if valkey_version else "redis"
    server = f"{product}-{valkey_version or redis_version}"
    files = files or tuple(read_selection(product, valkey_version or redis_version))
    for file in files:
        if Path(file).stem in _LEFT_OUT:
            raise click.UsageError(f"{file} is left out: this project uses no outside fuzz or crash sets.")
    put_tools_on_path(server)
    with tempfile.TemporaryDirectory(prefix="bytecode-") as bytecode:
        suite = Suite(source, server, Path(bytecode), is_real=real)

        def stop(*_: object) -> None:
            suite.kill()
            os._exit(1)

        signal.signal(signal.SIGTERM, stop)
        is_as_expected = play_all(suite, files, [] if real else read_exceptions(product), jobs)
    raise SystemExit(0 if is_as_expected else 1)


def play_all(suite: Suite, files: tuple[str, ...], exceptions: list[Known], jobs: int) -> bool:
    """Play and report the files. Returns whether the failed tests are the `exceptions`."""
    results, failed = {}, []
    for result in _play_once(suite, files, jobs):
        results[result.file] = result
        if not report(result, exceptions):
            failed.append(result)
    if len(failed) <= _MOST_REPEATED and all(
        result.file.startswith(_WITH_TIMERS) and not result.hangs for result in failed
    ):
        for result in failed:
            list_repeated(f"the server's own suite, {result.file}")
            results[result.file] = suite.play(result.file)
        failed = [result for result in failed if not report(results[result.file], exceptions)]
    passed_count = sum(len(result.passed) for result in results.values())
    failed_count = sum(len(result.failed) for result in results.values())
    click.echo(f"{len(results)} files: {passed_count} tests passed, and {failed_count} did not")
    return not failed


def _play_once(suite: Suite, files: tuple[str, ...], jobs: int) -> Iterator[Result]:
    """Play the files, `jobs` at a time, and then those that must be alone."""
    with ThreadPoolExecutor(jobs) as pool:
        yield from pool.map(suite.play, [file for file in files if not file.startswith(_PLAYED_ALONE)])
    yield from map(suite.play, [file for file in files if file.startswith(_PLAYED_ALONE)])


def report(result: Result, exceptions: list[Known]) -> bool:
    """Print the result of a file. Returns whether its failed tests are those among the `exceptions`."""
    of_file = [one for one in exceptions if one.file == result.file]
    known = {test: one for one in of_file for test in (*result.passed, *result.failed) if one.covers(test)}
    unexpected = {test: text for test, text in result.failed.items() if test not in known}
    # Some files play a test twice. If it failed once, it still needs its exception.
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
        click.echo(f"  PASSED {test}, although it is among the exceptions")
    return not unexpected and not needless


if __name__ == "__main__":
    main()
