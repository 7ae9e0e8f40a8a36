"""`pyredis-cluster run --faults`: runs a command in any language with a fault at each of its requests."""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final, cast

import click

from pyredis_cluster.cli.printable import printable
from pyredis_cluster.cli.run.suite import Suite, copies_of, run_once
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


@dataclass(frozen=True, slots=True)
class FaultRuns:
    """The runs that the options ask for. `jobs` of them run at once, and may end with `allowed_codes`."""

    choice: Choice
    allowed_codes: Collection[int] = ()
    jobs: int = 1
    json_path: Path | None = None

    async def run_all(self, suite: Suite) -> int:
        """Run the command undisturbed, and then with each fault. Returns the exit code. Raises UpError."""
        if self.json_path is not None:
            self.json_path.write_bytes(b"")  # A wrong path fails now, and no earlier report stays.
        began_s = real_time.monotonic()
        first, exit_code = await self._injecting(suite, None, run_once)
        if exit_code:
            complain("The command fails without a fault, so none was tried.")
            return exit_code
        campaign = Campaign(self.choice, first, real_time.monotonic() - began_s)
        await self._run_points(suite, campaign)
        if campaign.failed_count and not suite.command.interrupted_by:
            campaign.add(await self._quiet_run(suite, None, campaign.limit_s))
        if suite.command.interrupted_by:
            return -suite.command.interrupted_by
        replay = "the same command line with --fault-at {}".format
        complain("\n" + campaign.report(replay, campaign.notes(for_run=True)))
        if self.json_path is not None:
            self.json_path.write_text(json.dumps(campaign.as_json(), indent=2) + "\n", "utf-8")
        return int(bool(campaign.failed_count) or not campaign.point_count)

    async def _run_points(self, suite: Suite, campaign: Campaign) -> None:
        points, count = campaign.next_points(), len(campaign.plan)

        async def work(own: Suite) -> None:
            while not suite.command.interrupted_by and (point := next(points, None)):
                campaign.add(await self._quiet_run(own, point, campaign.limit_for(point)))
                bar.update(1)

        async with copies_of(suite, min(self.jobs, count) - 1) as copies:
            with click.progressbar(length=count, label="Faults", show_pos=True, file=sys.stderr) as bar:
                tasks = [asyncio.ensure_future(work(each)) for each in (suite, *copies)]
                try:
                    await asyncio.gather(*tasks)
                finally:
                    for task in tasks:
                        task.cancel()
                    await asyncio.wait(tasks)

    async def replay(self, point: Point, suite: Suite) -> int:
        """Run the command once, with the terminal and the fault at `point`. Returns its exit code."""
        run, exit_code = await self._injecting(suite, point, run_once)
        outcome = f"The command {'fails' if exit_code else 'passes'} {condition_of(run)}"
        complain("\n  ".join([outcome, *map(str, run.waiters)]))
        return exit_code

    async def _injecting(
        self, suite: Suite, point: Point | None, start: Callable[[Suite], Awaitable[int]]
    ) -> tuple[Run, int]:
        fleet = cast("LocalFleet", suite.nodes.fleet)
        if fleet.clock is None:
            raise UpError("Faults cannot be injected with enable-fault-command no.")
        injector = Injector(point, lambda: [fleet.deployment], outage_s=self.choice.outage_s)
        fleet.set_interceptors((injector,))
        try:
            exit_code = await start(suite)
        finally:
            await injector.end()
            fleet.set_interceptors(())
        return injector.result(), exit_code

    async def _quiet_run(self, suite: Suite, point: Point | None, limit_s: float) -> Run:
        """Reset the nodes, and run the command with its output in a file."""
        try:
            await suite.nodes.fleet.perform("reset", ())
        except CommandError as error:
            raise UpError(str(error).removeprefix("ERR ")) from None
        limit = asyncio.timeout(limit_s)
        with tempfile.TemporaryFile() as output:

            async def start(suite: Suite) -> int:
                if suite.command.interrupted_by:
                    return 0
                streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": subprocess.STDOUT}
                try:
                    async with limit:
                        return await suite.command.run(suite.environment, **streams)
                except TimeoutError:
                    return 1

            run, exit_code = await self._injecting(suite, point, start)
            output.seek(max(0, output.seek(0, os.SEEK_END) - _OUTPUT_BYTES))
            lines = printable(output.read().decode("utf-8", "replace")).strip().splitlines()[-_OUTPUT_LINES:]
        if limit.expired():
            run.failure = Failure(Verdict.NO_END, "\n".join([*lines, f"(ended after {limit_s:.3g} s)"]))
        elif exit_code:
            run.failure = Failure(Verdict.EXIT_CODE, "\n".join([*lines, f"(exit code {exit_code})"]))
            run.is_allowed = exit_code in self.allowed_codes
        return run
