"""`pyredis-cluster run --find-bugs`: runs the bug search on a program in any language."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from pyredis_cluster.cli.run.runner import CapturedOutput, InterruptedRunError, Runner
from pyredis_cluster.cli.run.suite import Suite, enable_call_sites
from pyredis_cluster.cli.up.report import complain
from pyredis_cluster.finders.plan.steps import Test
from pyredis_cluster.finders.plan.time_budget import TimeBudget
from pyredis_cluster.finders.report.results import MatchedRun
from pyredis_cluster.finders.report.search_report import SearchReport
from pyredis_cluster.finders.search import Search, SearchRequest

_MIN_TIME_LIMIT_S: Final = 570.0
"""The default time limit of the search. With starting and stopping the nodes, it makes ten minutes."""
_TIME_LIMIT_IN_NORMAL_RUNS: Final = 50
"""The default time limit for a slow command, as a multiple of the duration of its run without a fault."""


@dataclass(frozen=True, slots=True)
class BugSearch:
    """Runs `--find-bugs` for a command: one normal run, then the runs with faults, then the report."""

    runner: Runner
    request: SearchRequest
    json_path: Path | None
    is_verbose: bool

    async def run(self, suite: Suite) -> int:
        """Run the command once without a fault, then with faults, and print the report. Raises UpError.

        Return 1 if the report has failures, and otherwise 0. If the command fails even without a fault,
        return its own exit code. After signal N, return -N.
        """
        if self.json_path is not None:
            # Empty the file now, so that a wrong path fails early, and no old report is left behind.
            self.json_path.write_bytes(b"")
        output = CapturedOutput(None)
        with enable_call_sites(suite) as (suite_with_call_sites, locate):
            normal_run, exit_code = await self.runner.run_with_fault(
                suite_with_call_sites, None, output.run, locate
            )
        if exit_code:
            complain(
                "\n".join([*output.lines, "The command fails without a fault, so no faults were tried."])
            )
            return exit_code
        time_budget = self._time_budget(normal_run.duration_s - normal_run.overhead_s)
        search = Search([Test("", normal_run)], self.request, time_budget, traces=False)
        await self._run_plan(search, suite, output.normalized_lines)
        report = SearchReport(
            search.results,
            _replay_text,
            for_run=True,
            strict_option=self.request.strict_option,
            is_verbose=self.is_verbose,
        )
        report.save(self.json_path, self.request.baseline)
        complain(f"\n{report}")
        if suite.command.interrupted_by:
            return -suite.command.interrupted_by
        return 1 if report.failures else 0

    def _time_budget(self, normal_run_s: float) -> TimeBudget:
        """Return the time budget for the search, which grows with the duration of the normal run."""
        default_s = max(_MIN_TIME_LIMIT_S, _TIME_LIMIT_IN_NORMAL_RUNS * normal_run_s)
        return TimeBudget(self.request.choice, self.request.limit_s(default_s))

    async def _run_plan(self, search: Search, suite: Suite, normal_lines: set[str]) -> None:
        """Run the command with each fault that the search has planned. The results go to `search.results`.

        `normal_lines` is the output of the run without a fault. After a signal or an internal error, the
        results so far are kept.
        """

        async def work(job_suite: Suite, advance: Callable[[], object]) -> None:
            await search.work(lambda spec: self.runner.run_quietly(job_suite, spec, normal_lines), advance)

        try:
            await search.complete_plan(lambda spec: self.runner.run_quietly(suite, spec, normal_lines))
            await self.runner.run_in_jobs(suite, len(search.plan), work)
        except InterruptedRunError:
            search.results.interrupt()
        except Exception as error:
            if not search.results.tried:  # Nothing to report, as when the nodes of other jobs fail to start.
                raise
            search.results.abort(error)


def _replay_text(matched: MatchedRun) -> str:
    """Return the instruction for replaying a run.

    If the fault makes the command itself fail, `--fault-at` is enough; otherwise `--find-bugs` is needed too.
    """
    if matched.shows_in_test:
        return f"the same command line with --fault-at {matched.point} instead of --find-bugs"
    return f"the same command line with --fault-at {matched.point}"
