"""The options of `pyredis-cluster run` for the cluster check and for runs with faults."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

if TYPE_CHECKING:
    from pyredis_cluster.cli.run.suite import Suite

_OF_CHECK: Final = ("cluster_check", "cluster_check_json", "cluster_allow")
_OF_FAULTS: Final = (
    *("faults", "faults_json", "fault_kinds", "fault_budget", "fault_seed"),
    *("fault_outage", "fault_jobs", "fault_allow_exit", "fault_at"),
)
_OPTIONS: Final = (
    click.option(
        "--cluster-check",
        is_flag=True,
        help="Report the requests that would fail or mislead on a cluster. Errors make the exit code 1.",
    ),
    click.option(
        "--cluster-check-json",
        type=click.Path(dir_okay=False, writable=True),
        metavar="FILE",
        help="Write that report as JSON, too.",
    ),
    click.option(
        "--cluster-allow",
        multiple=True,
        metavar="'RULE [COMMAND [KEY]]'",
        help="A case that the cluster check accepts; may be given several times.",
    ),
    click.option(
        "--faults",
        is_flag=True,
        help="Run the command again and again, with a fault at each of its requests.",
    ),
    click.option(
        "--faults-json",
        type=click.Path(dir_okay=False, writable=True, path_type=Path),
        metavar="FILE",
        help="Write the results of these runs as JSON, too.",
    ),
    click.option(
        "--fault-kinds",
        metavar="KIND,...",
        help="By default lost_request, lost_reply, lost_write, kill, failover, reshard and stale_read. There"
        " are also restart, outage, dead, frozen, black_hole, late_reply, readonly, expiry, race and"
        " reordered; `all` tries every kind.",
    ),
    click.option(
        "--fault-budget",
        type=click.IntRange(1),
        metavar="RUNS",
        help="The most runs with a fault.  [default: 100]",
    ),
    click.option("--fault-seed", type=int, metavar="SEED", help="Chooses the runs if there could be more."),
    click.option(
        "--fault-outage",
        type=click.FloatRange(0, 3600, min_open=True),
        metavar="SECONDS",
        help="How long an outage lasts, in real time. No reply is later than this.  [default: 10]",
    ),
    click.option(
        "--fault-jobs",
        type=click.IntRange(1, 64),
        metavar="RUNS",
        help="How many runs with a fault go on at once, each on nodes of its own.  [default: 1]",
    ),
    click.option(
        "--fault-allow-exit",
        type=int,
        multiple=True,
        metavar="CODE",
        help="An exit code with which a run with a fault may end; may be given several times.",
    ),
    click.option("--fault-at", metavar="POINT", help="Replay the one run that a report names."),
)


def tool_options(function: Callable[..., int]) -> Callable[..., int]:
    """A decorator that adds the options to a command. `chosen_use` reads them."""
    for option in reversed(_OPTIONS):
        function = option(function)
    return function


def chosen_use(values: dict[str, Any]) -> Callable[[Suite], Awaitable[int]]:
    """The function that runs the command as the options ask. Any option of a tool turns that tool on.

    Raises click.UsageError.
    """
    from pyredis_cluster.cli.run.suite import run_once

    checks, injects = (
        any(values[name] is not False and values[name] not in (None, ()) for name in names)
        for names in (_OF_CHECK, _OF_FAULTS)
    )
    if checks and injects:
        raise click.UsageError("--cluster-check cannot be used with --faults: run one after the other.")
    if (checks or injects) and values["processes"]:
        raise click.UsageError("--cluster-check and --faults need all nodes in one process, not --processes.")
    if injects and values["directory"]:
        raise click.UsageError(
            "--faults cannot be used with --dir, because it deletes the data for each run."
        )
    if (values["fault_jobs"] or 1) > 1 and values["port"]:
        raise click.UsageError("--fault-jobs cannot be used with --port: each run needs ports of its own.")
    try:
        return _checking(values) if checks else _injecting(values) if injects else run_once
    except ValueError as error:
        raise click.UsageError(str(error)) from None


def _checking(values: dict[str, Any]) -> Callable[[Suite], Awaitable[int]]:
    from pyredis_cluster.cli.run.checking import run_checked
    from pyredis_cluster.finders.cluster_check.allow_list import AllowList

    return partial(run_checked, AllowList(values["cluster_allow"]), values["cluster_check_json"])


def _injecting(values: dict[str, Any]) -> Callable[[Suite], Awaitable[int]]:
    from pyredis_cluster.cli.run.faults import FaultRuns
    from pyredis_cluster.cli.up.report import complain
    from pyredis_cluster.finders.fault_runs.campaign import Choice
    from pyredis_cluster.finders.fault_runs.points import parse_point

    given = {
        "budget": values["fault_budget"],
        "seed": values["fault_seed"],
        "outage_s": values["fault_outage"],
    }
    kinds = values["fault_kinds"].split(",") if values["fault_kinds"] else ()
    choice = Choice(kinds, **{name: value for name, value in given.items() if value is not None})
    runs = FaultRuns(choice, values["fault_allow_exit"], values["fault_jobs"] or 1, values["faults_json"])
    if values["fault_at"] is None:
        return runs.run_all
    if runs.json_path is not None:
        complain(f"A replay leaves {runs.json_path} as it is.")
    return partial(runs.replay, parse_point(values["fault_at"]))
