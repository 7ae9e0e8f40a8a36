"""`pyredis-cluster run --faults`: runs a command in any language with a fault at each of its requests."""

from __future__ import annotations

import json
from collections.abc import Callable
from functools import partial
from pathlib import Path

from pyredis_cluster.cli.run.runner import InterruptedRunError, Runner
from pyredis_cluster.cli.run.suite import Suite, run_once
from pyredis_cluster.cli.up.report import complain
from pyredis_cluster.finders.plan.choice import FaultChoice
from pyredis_cluster.finders.points import Point
from pyredis_cluster.finders.report.texts import describe_fault, listener_text
from pyredis_cluster.finders.strict import StrictRunner


async def run_with_faults(runner: Runner, choice: FaultChoice, json_path: Path | None, suite: Suite) -> int:
    """Run the command normally, and then with each fault. Returns the exit code. Raises UpError."""
    _write(json_path, "")  # A wrong path fails now, and no earlier report stays.
    normal_run, exit_code = await runner.run_with_fault(suite, None, run_once)
    if exit_code:
        complain("The command fails without a fault, so no faults were tried.")
        return exit_code
    campaign = StrictRunner(choice, normal_run)

    async def work(job_suite: Suite, advance: Callable[[], object]) -> None:
        await campaign.work(partial(runner.run_quietly, job_suite), advance)

    try:
        await runner.run_in_jobs(suite, len(campaign.plan), work)
    except InterruptedRunError:
        pass  # The findings so far are reported below.
    except Exception:
        if campaign.reported_runs:
            complain("\n" + campaign.report(_replay_text))
        raise
    complain("\n" + campaign.report(_replay_text, campaign.notes(for_run=True)))
    _write(json_path, json.dumps(campaign.as_json(), indent=2) + "\n")
    if suite.command.interrupted_by:
        return -suite.command.interrupted_by
    if campaign.reported_runs or campaign.has_tried_nothing:
        return 1
    return 0


def _replay_text(point: Point) -> str:
    return f"the same command line with --fault-at {point}"


def _write(path: Path | None, text: str) -> None:
    if path is not None:
        path.write_text(text, "utf-8")


async def replay(runner: Runner, point: Point, suite: Suite) -> int:
    """Run the command once, on the terminal, with the fault at `point`. Return its exit code.

    Return 1 if the command passes only because the fault did not happen.
    """
    run, exit_code = await runner.run_with_fault(suite, point, run_once)
    outcome = f"The command {'fails' if exit_code else 'passes'} {describe_fault(run)}"
    complain("\n  ".join([outcome, *map(listener_text, run.injection.listeners)]))
    if exit_code == 0 and run.faulted_request is None:
        return 1
    return exit_code
