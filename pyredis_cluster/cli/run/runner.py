"""Runs the command of `pyredis-cluster run` once with a fault, and spreads such runs over several jobs."""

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
from typing import TYPE_CHECKING, Final, cast

import click

from pyredis_cluster.cli.run.suite import Suite, start_copies
from pyredis_cluster.cli.up.shape import UpError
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

if TYPE_CHECKING:
    from pyredis_cluster.cli.up.nodes.local import LocalFleet

_OUTPUT_BYTES: Final = 1 << 20
_OUTPUT_LINES: Final = 10
_LINE_CHARACTERS: Final = 400
_TIMESTAMP: Final = re.compile(
    r"\[?(?:\d{4}[-/]\d\d[-/]\d\d[T ])?\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d)?\]? *"
)


class InterruptedRunError(Exception):
    """A signal interrupted the run, so its result is meaningless."""


@dataclass(frozen=True, slots=True)
class Runner:
    """Runs the command with faults, `jobs` runs in parallel. `allowed_codes` do not count as failures."""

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

        Returns the record of the run's requests, and the exit code. `locate` finds the call site of a
        request. Raises UpError if faults are disabled.
        """
        fleet = cast("LocalFleet", suite.nodes.fleet)
        if fleet.clock is None:
            raise UpError("Faults cannot be injected with enable-fault-command no.")
        injector = Injector(
            point,
            lambda: [fleet.deployment],
            outage_s=self.outage_s,
            finds_callers=locate is not None,
            locate=locate,
            is_detailed=self.is_detailed,
            is_follow_up=is_follow_up,
        )
        fleet.set_interceptors((injector,))
        try:
            exit_code = await start(suite)
        finally:
            await injector.end()
            fleet.set_interceptors(())
        if injector.own_error is not None:
            raise injector.own_error
        return injector.record(), exit_code

    async def run_quietly(self, suite: Suite, spec: RunSpec, usual: Collection[str] | None = None) -> Run:
        """Reset the nodes, run the command with the fault in `spec` and captured output, and return the run.

        If the command fails, the run's failure quotes the end of the output or, if `usual` (the lines of the
        normal run) is given, the lines that are new. Raises InterruptedRunError after a signal.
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
            text = "\n".join([*output.excerpt(usual), f"(ended after {spec.limit_s:.3g} s)"])
            return replace(run, failure=Failure(Verdict.NO_END, text))
        if exit_code == 0:
            return run
        failure = _describe_failure(run, output, exit_code, usual)
        return replace(run, failure=failure, is_allowed=exit_code in self.allowed_codes)

    async def run_in_jobs(
        self, suite: Suite, count: int, work: Callable[[Suite, Callable[[], object]], Awaitable[None]]
    ) -> None:
        """Run `work` in parallel jobs, and show the progress through `count` injection points.

        Each job gets its own nodes, and a function to call after each point.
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
    run: Run, output: CapturedOutput, exit_code: int, usual: Collection[str] | None
) -> Failure:
    """Describe a run that exited with an error, by some of its output and the exit code."""
    uncaught = _strip_timestamps(last_error(output.lines))
    error_line = uncaught
    if not error_line:
        error_line = _find_logged_error(run, output, usual)
    lines = output.excerpt(usual)
    # The search's report may cut out the middle of the text, so its error must come last.
    is_search = usual is not None
    if error_line and (is_search or error_line not in lines):
        lines = [line for line in lines if line != error_line]
        lines.append(error_line)
    text = "\n".join([*lines, f"(exit code {exit_code})"])
    return Failure(Verdict.EXIT_CODE, text, classes=exception_class_names(uncaught), last_error=uncaught)


def _find_logged_error(run: Run, output: CapturedOutput, usual: Collection[str] | None) -> str:
    """Return the last output line that mentions an exception or one of the run's error replies, or "".

    Lines in `usual`, which the normal run printed too, are skipped.
    """
    lines = output.lines
    if usual is not None:
        lines = [line for line in lines if _strip_varying_parts(line) not in usual]
    codes = {sent.reply.code for sent in run.requests if isinstance(sent.reply, ErrorReply)}
    return _strip_timestamps(last_exception(lines, codes))


@contextlib.contextmanager
def _show_progress(count: int) -> Iterator[Callable[[], object]]:
    """Show the progress through `count` injection points. Yield the function to call after each."""
    if not sys.stderr.isatty():
        yield ProgressLines(count, partial(click.echo, err=True)).advance
        return
    with click.progressbar(length=count, label="Faults", show_pos=True, file=sys.stderr) as bar:
        yield partial(bar.update, 1)


class CapturedOutput:
    """Runs the command without a terminal, for at most `limit_s`, and keeps its last `lines`."""

    def __init__(self, limit_s: float | None) -> None:
        self._limit_s = limit_s
        self.lines: list[str] = []
        self.has_timed_out = False

    async def run(self, suite: Suite) -> int:
        """Run the command, unless a signal has come. Returns its exit code."""
        if suite.command.interrupted_by:
            return 0
        with tempfile.TemporaryFile() as file:
            streams = {"stdin": subprocess.DEVNULL, "stdout": file, "stderr": subprocess.STDOUT}
            try:
                async with asyncio.timeout(self._limit_s):
                    exit_code = await suite.command.run(suite.environment, apart=True, **streams)
            except TimeoutError:
                self.has_timed_out = True
                exit_code = 1
            size = file.seek(0, os.SEEK_END)
            file.seek(max(0, size - _OUTPUT_BYTES))
            text = printable(file.read().decode("utf-8", "replace"))
        self.lines = [line[:_LINE_CHARACTERS] for line in text.strip().splitlines()]
        return exit_code

    @property
    def steady_lines(self) -> set[str]:
        """The output lines without timestamps and other varying parts, for comparison with other runs."""
        return {_strip_varying_parts(line) for line in self.lines}

    def excerpt(self, usual: Collection[str] | None) -> list[str]:
        """Return the output lines to quote in a report.

        These are the last lines or, if `usual` (the lines of the normal run) is given, those that are not in
        it.
        """
        if usual is None:
            return self.lines[-_OUTPUT_LINES:]
        return self.unusual_lines(usual)

    def unusual_lines(self, usual: Collection[str]) -> list[str]:
        """Return up to ten distinct output lines that are not in `usual`, the lines of the normal run.

        Timestamps are removed.
        """
        different: dict[str, str] = {}
        for line in self.lines:
            steady = _strip_varying_parts(line)
            if steady not in usual and any(map(str.isalpha, steady)):
                different.setdefault(steady, _strip_timestamps(line))
        lines = list(different.values())
        if len(lines) <= _OUTPUT_LINES:
            return lines
        half = _OUTPUT_LINES // 2
        return [*lines[:half], *lines[-half:]]  # A traceback names its error first or last.


def _strip_varying_parts(line: str) -> str:
    """Return the line without the parts that vary from run to run, such as times."""
    return strip_varying_parts(line).strip()


def _strip_timestamps(line: str) -> str:
    return _TIMESTAMP.sub("", line).rstrip()
