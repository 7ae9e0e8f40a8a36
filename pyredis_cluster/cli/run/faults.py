"""`pyredis-cluster run --faults`: runs a command in any language with a fault at each of its requests."""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
import tempfile
from collections.abc import Awaitable, Callable, Collection
from typing import TYPE_CHECKING, Final, cast

import click

from pyredis_cluster.cli.printable import printable
from pyredis_cluster.cli.run.suite import Suite, run_once
from pyredis_cluster.cli.up.report import complain
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.finders.fault_runs.campaign import Campaign, Choice, condition_of
from pyredis_cluster.finders.fault_runs.injector import Injector
from pyredis_cluster.finders.fault_runs.outcomes import Failure, Run, Verdict
from pyredis_cluster.finders.fault_runs.points import Point
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.server import real_time

if TYPE_CHECKING:
    from pyredis_cluster.cli.up.local import LocalFleet

_OUTPUT_BYTES: Final = 4096
_OUTPUT_LINES: Final = 10
"""A report shows so much of the end of a command's output."""


async def run_with_faults(choice: Choice, allowed_codes: Collection[int], suite: Suite) -> int:
    """Run the command undisturbed, and then with each fault. Returns the exit code. Raises UpError."""
    began_s = real_time.monotonic()
    first, exit_code = await _injecting(suite, None, run_once)
    if exit_code:
        complain("The command fails without a fault, so none was tried.")
        return exit_code
    campaign = Campaign(choice, first, real_time.monotonic() - began_s)
    with click.progressbar(length=len(campaign.plan), label="Faults", show_pos=True, file=sys.stderr) as bar:
        for point in campaign.next_runs():
            campaign.add(await _quiet_run(suite, point, campaign.limit_s, allowed_codes))
            if suite.command.interrupted_by:
                return -suite.command.interrupted_by
            bar.update(point is not None)
    complain("\n" + campaign.report(lambda point: f"the same command line with --fault-at {point}"))
    return int(bool(campaign.failed_count) or not campaign.point_count)


async def replay(point: Point, suite: Suite) -> int:
    """Run the command once, with the terminal and the fault at `point`. Returns its exit code."""
    run, exit_code = await _injecting(suite, point, run_once)
    complain(f"The command {'fails' if exit_code else 'passes'} {condition_of(run)}")
    return exit_code


async def _injecting(
    suite: Suite, point: Point | None, start: Callable[[Suite], Awaitable[int]]
) -> tuple[Run, int]:
    fleet = cast("LocalFleet", suite.nodes.fleet)
    if fleet.clock is None:
        raise UpError("Faults cannot be injected with enable-fault-command no.")
    injector = Injector(point, lambda: [fleet.deployment])
    fleet.set_interceptors((injector,))
    try:
        exit_code = await start(suite)
    finally:
        await injector.end()
        fleet.set_interceptors(())
    return injector.result(), exit_code


async def _quiet_run(
    suite: Suite, point: Point | None, limit_s: float, allowed_codes: Collection[int]
) -> Run:
    """Reset the nodes, and run the command with its output in a file."""
    try:
        await suite.nodes.fleet.perform("reset", ())
    except CommandError as error:
        raise UpError(str(error).removeprefix("ERR ")) from None
    limit = asyncio.timeout(limit_s)
    with tempfile.TemporaryFile() as output:

        async def start(suite: Suite) -> int:
            streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": subprocess.STDOUT}
            try:
                async with limit:
                    return (
                        0
                        if suite.command.interrupted_by
                        else await suite.command.run(suite.environment, **streams)
                    )
            except TimeoutError:
                return 1

        run, exit_code = await _injecting(suite, point, start)
        output.seek(max(0, output.seek(0, os.SEEK_END) - _OUTPUT_BYTES))
        lines = printable(output.read().decode("utf-8", "replace")).strip().splitlines()[-_OUTPUT_LINES:]
    if limit.expired():
        run.failure = Failure(Verdict.NO_END, "\n".join([*lines, f"(ended after {limit_s:.3g} s)"]))
    elif exit_code:
        run.failure = Failure(Verdict.EXIT_CODE, "\n".join([*lines, f"(exit code {exit_code})"]))
        run.is_allowed = exit_code in allowed_codes
    return run
