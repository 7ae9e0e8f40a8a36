"""`pyredis-cluster run --cluster-check` and `--check-for`: the checks for a command in any language."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, cast

from pyredis_cluster.cli.run.suite import Suite, enable_call_sites, run_once
from pyredis_cluster.cli.up.report import complain
from pyredis_cluster.finders.baseline import Baseline
from pyredis_cluster.finders.callers import Locate
from pyredis_cluster.finders.cluster_check.checker import Checker

if TYPE_CHECKING:
    from pyredis_cluster.cli.up.nodes.local import LocalFleet


async def run_checked(
    new_checker: Callable[[Locate], Checker], baseline: Baseline, json_path: Path | None, suite: Suite
) -> int:
    """Run the command, and print the report. Returns its exit code, or 1 if only the check fails."""
    with enable_call_sites(suite) as (asking_suite, locate):
        checker = new_checker(locate)
        fleet = cast("LocalFleet", suite.nodes.fleet)
        fleet.set_interceptors((checker,))
        exit_code = await run_once(asking_suite)
        fleet.set_interceptors(())
    report = checker.report().without_known(baseline)
    complain("\n".join([f"\n{checker.title}\n\n{report}", *baseline.problems]))
    if json_path is not None:
        report.write_json(json_path)
    if baseline.updates and report.requests:
        complain(baseline.save(report.entries))
        return exit_code
    if exit_code == 0 and report.has_failed:
        return 1
    return exit_code
