"""Runs the command of `pyredis-cluster run` with injected faults, in one job or in several parallel jobs."""

from __future__ import annotations

import asyncio
import contextlib
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Awaitable, Callable, Collection, Iterator
from dataclasses import dataclass, replace
from functools import partial
from typing import Final, cast

import click

from pyredis_cluster.cli.run.suite import Suite, start_copies
from pyredis_cluster.cli.up.errors import UpError
from pyredis_cluster.cli.up.nodes.local import LocalFleet
from pyredis_cluster.finders.callers import Locate
from pyredis_cluster.finders.engine import RunSpec
from pyredis_cluster.finders.inject.injector import Injector
from pyredis_cluster.finders.points import Point
from pyredis_cluster.finders.record.failures import Failure, Verdict, strip_varying_parts
from pyredis_cluster.finders.record.last_error import exception_class_names, last_error, last_exception
from pyredis_cluster.finders.record.runs import Run
from pyredis_cluster.finders.report.progress_lines import ProgressLines
from pyredis_cluster.finders.values import ErrorReply
from pyredis_cluster.printable import printable
from pyredis_cluster.protocol.errors import CommandError

_MAX_OUTPUT_BYTES: Final = 1 << 20
_MAX_QUOTED_LINES: Final = 10
_MAX_LINE_LENGTH: Final = 400
_TIMESTAMP: Final = re.compile(
    r"\[?(?:\d{4}[-/]\d\d[-/]\d\d[T ])?\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d)?\]? *"
)


class InterruptedRunError(Exception):
    """A signal interrupted the run, so its result is meaningless."""


@dataclass(frozen=True, slots=True)
class Runner:
    """Runs the user's command with injected faults.

    `outage_s` is how long an injected outage lasts. `allowed_codes` are exit codes that do not count as
    failures. `jobs` is the number of parallel runs. With `is_detailed`, each run also records replies and key
    contents, which --find-bugs needs.
    """

    outage_s: float
    allowed_codes: Collection[int] = ()
    jobs: int = 1
    is_detailed: bool = False

    async def run_with_fault(
        self,
        suite: Suite,
        point: Point | None,
        start: Callable[[Suite], Awaitable[int]],
        locate: Locate | None = None,
        *,
        is_follow_up: bool = False,
    ) -> tuple[Run, int]:
        """Run the command by awaiting `start(suite)`, and inject the fault at `point` (None for no fault).

        Return the record of the run's requests, and the exit code. `locate` finds the call site of a request.
        With `is_follow_up`, the fault is injected in a milder form, to rule out a harmless cause of an
        earlier failure. Raises UpError if faults are disabled.
        """
        fleet = cast("LocalFleet", suite.nodes.fleet)
        if fleet.clock is None:
            raise UpError(
                "Faults cannot be injected, because enable-fault-command is set to no. Use"
                " `--enable-fault-command local`."
            )
        injector = Injector(
            point,
            lambda: [fleet.deployment],
            outage_s=self.outage_s,
            finds_callers=locate is not None,
            locate=locate,
            is_detailed=self.is_detailed,
            is_follow_up=is_follow_up,
        )
        fleet.fix_hash_order()
        fleet.set_interceptors((injector,))
        try:
            exit_code = await start(suite)
        finally:
            await injector.end()
            fleet.set_interceptors(())
        if injector.own_errors.first is not None:
            raise injector.own_errors.first
        return injector.record(), exit_code

    async def run_quietly(
        self, suite: Suite, spec: RunSpec, normal_lines: Collection[str] | None = None
    ) -> Run:
        """Reset the nodes, run the command with the fault in `spec` and captured output, and return the run.

        If the command fails, the run's `failure` quotes the end of the output. If `normal_lines`, the output
        of the run without a fault, is given, it quotes the lines that are new instead. Raises
        InterruptedRunError after a signal.
        """
        try:
            await suite.nodes.fleet.perform("reset", ())
        except CommandError as error:
            raise UpError(str(error).removeprefix("ERR ")) from None
        output = CapturedOutput(spec.limit_s)
        run, exit_code = await self.run_with_fault(
            suite, spec.point, output.run, is_follow_up=spec.is_follow_up
        )
        if suite.command.interrupted_by:
            raise InterruptedRunError
        if output.has_timed_out:
            text = "\n".join([*output.excerpt(normal_lines), f"(ended after {spec.limit_s:.3g} s)"])
            return replace(run, failure=Failure(Verdict.NO_END, text))
        if exit_code == 0:
            return run
        failure = _describe_failure(run, output, exit_code, normal_lines)
        return replace(run, failure=failure, is_allowed=exit_code in self.allowed_codes)

    async def run_in_jobs(
        self, suite: Suite, count: int, work: Callable[[Suite, Callable[[], object]], Awaitable[None]]
    ) -> None:
        """Run `work(job_suite, advance)` in each parallel job, and show the progress.

        Each job gets a suite with nodes of its own. `work` must call `advance` after each injection point
        that it has tried; `count` is the total number of points.
        """
        async with start_copies(suite, min(self.jobs, count) - 1) as copies:
            with _show_progress(count) as advance:
                tasks = [asyncio.ensure_future(work(job_suite, advance)) for job_suite in (suite, *copies)]
                try:
                    await asyncio.gather(*tasks)
                finally:
                    for task in tasks:
                        task.cancel()
                    await asyncio.wait(tasks)


def _describe_failure(
    run: Run, output: CapturedOutput, exit_code: int, normal_lines: Collection[str] | None
) -> Failure:
    """Return the `Failure` for a nonzero exit code: an excerpt of the output, and the exit code."""
    uncaught_error = _strip_timestamps(last_error(output.lines))
    error_line = uncaught_error or _find_logged_error(run, output, normal_lines)
    lines = output.excerpt(normal_lines)
    # The report of --find-bugs may cut out the middle of the text, so the error line must come last.
    is_search = normal_lines is not None
    is_quoted = any(error_line in line for line in lines)
    if error_line and (is_search or not is_quoted):
        lines = [line for line in lines if line.strip() != error_line.strip()]
        lines.append(error_line)
    text = "\n".join([*lines, f"(exit code {exit_code})"])
    return Failure(
        Verdict.EXIT_CODE, text, classes=exception_class_names(uncaught_error), last_error=uncaught_error
    )


def _find_logged_error(run: Run, output: CapturedOutput, normal_lines: Collection[str] | None) -> str:
    """Return the output's failed assertion, or a line with an exception or an error reply, or "".

    Lines in `normal_lines`, which the normal run printed too, are skipped.
    """

    def is_new(line: str) -> bool:
        return normal_lines is None or _strip_varying_parts(line) not in normal_lines

    codes = {sent.reply.code for sent in run.requests if isinstance(sent.reply, ErrorReply)}
    return _strip_timestamps(last_exception(output.lines, codes, is_new))[:_MAX_LINE_LENGTH]


@contextlib.contextmanager
def _show_progress(count: int) -> Iterator[Callable[[], object]]:
    """Show the progress through `count` injection points. Yield the function to call after each."""
    if not sys.stderr.isatty():
        yield ProgressLines(count, partial(click.echo, err=True)).advance
        return
    with click.progressbar(length=count, label="Faults", show_pos=True, file=sys.stderr) as bar:
        yield partial(bar.update, 1)


class CapturedOutput:
    """Runs the command without a terminal, and captures the end of its output in `lines`.

    If the command takes longer than `limit_s` seconds, it is killed, and `has_timed_out` is set.
    """

    def __init__(self, limit_s: float | None) -> None:
        self._limit_s = limit_s
        self.lines: list[str] = []
        self.has_timed_out = False

    async def run(self, suite: Suite) -> int:
        """Run the command, and return its exit code. After a signal such as Ctrl-C, skip it and return 0."""
        if suite.command.interrupted_by:
            return 0
        with tempfile.TemporaryFile() as file:
            streams = {"stdin": subprocess.DEVNULL, "stdout": file, "stderr": subprocess.STDOUT}
            try:
                async with asyncio.timeout(self._limit_s):
                    exit_code = await suite.command.run(suite.environment, in_background=True, **streams)
            except TimeoutError:
                self.has_timed_out = True
                exit_code = 1
            size = file.seek(0, os.SEEK_END)
            file.seek(max(0, size - _MAX_OUTPUT_BYTES))
            text = printable(file.read().decode("utf-8", "replace"))
        self.lines = [line[:_MAX_LINE_LENGTH] for line in text.strip().splitlines()]
        return exit_code

    @property
    def normalized_lines(self) -> set[str]:
        """The output lines without timestamps and other varying parts, for comparison with other runs."""
        return {_strip_varying_parts(line) for line in self.lines}

    def excerpt(self, normal_lines: Collection[str] | None) -> list[str]:
        """Return the output lines to quote in a report.

        By default, these are the last ten lines. If `normal_lines`, the output of the run without a fault, is
        given, they are the lines that this run printed in addition. Of those, up to ten distinct ones are
        kept, without their timestamps.
        """
        if normal_lines is None:
            return self.lines[-_MAX_QUOTED_LINES:]
        new_lines: dict[str, str] = {}
        for line in self.lines:
            normalized = _strip_varying_parts(line)
            if normalized not in normal_lines and any(map(str.isalpha, normalized)):
                new_lines.setdefault(normalized, _strip_timestamps(line))
        lines = list(new_lines.values())
        if len(lines) <= _MAX_QUOTED_LINES:
            return lines
        half = _MAX_QUOTED_LINES // 2
        return [*lines[:half], *lines[-half:]]  # A traceback names its error first or last.


def _strip_varying_parts(line: str) -> str:
    """Return the line without the parts that vary from run to run, such as times."""
    return strip_varying_parts(line).strip()


def _strip_timestamps(line: str) -> str:
    return _TIMESTAMP.sub("", line).rstrip()
