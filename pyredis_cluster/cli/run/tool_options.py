"""The options of `pyredis-cluster run` for the bug finders."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import click

if TYPE_CHECKING:
    from pyredis_cluster.cli.run.suite import Suite
    from pyredis_cluster.finders.baseline import Baseline

_OF_CHECK: Final = ("cluster_check", "check_for", "cluster_check_json", "cluster_allow")
_OF_FAULTS: Final = (
    *("find_bugs", "faults", "faults_json", "fault_kinds", "fault_budget", "fault_seed"),
    *("fault_outage", "fault_timeout", "fault_jobs", "fault_allow_exit", "fault_at"),
)
_OPTIONS: Final = (
    click.option(
        "--cluster-check",
        is_flag=True,
        help="Report the requests that would fail or behave differently on a cluster. The exit code is 1 if"
        " the report contains an error (not just warnings).",
    ),
    click.option(
        "--check-for",
        multiple=True,
        metavar="NAME|FILE",
        help="Report the requests that a managed service would reject. Pass one of the service names listed"
        " under --hosted, or a .toml file that describes the service. With this option, the default is"
        " a standalone server instead of a cluster.",
    ),
    click.option(
        "--cluster-check-json",
        type=click.Path(dir_okay=False, writable=True),
        metavar="FILE",
        help="Write the report from --cluster-check or --check-for to this JSON file.",
    ),
    click.option(
        "--cluster-allow",
        multiple=True,
        metavar="'RULE [COMMAND [KEY]]'",
        help="Tell --cluster-check and --check-for to ignore a rule. To ignore the rule only for certain"
        " requests, also specify a command and a key pattern. Can be repeated.",
    ),
    click.option(
        "--find-bugs",
        is_flag=True,
        help="Rerun your command while injecting faults, and report any bugs found. The exit code is 1 if"
        " the report contains an error (not just warnings).",
    ),
    click.option(
        "--fail-on",
        type=click.Choice(["error", "warning"]),
        help="With --find-bugs, fail the run on findings of this severity or higher.  [default: error, or"
        " warning with --fault-kinds]",
    ),
    click.option(
        "--cache-keys",
        multiple=True,
        metavar="PATTERN",
        help="Tell --find-bugs that keys like `page:*` are caches, which may lose data. Can be repeated.",
    ),
    click.option(
        "--baseline",
        type=click.Path(dir_okay=False, path_type=Path),
        metavar="FILE",
        help="File that lists known findings. Only new findings fail the run.",
    ),
    click.option("--baseline-update", is_flag=True, help="Add this run's findings to the baseline file."),
    click.option(
        "--faults",
        is_flag=True,
        help="Repeat the command, injecting one fault per run. Every run must pass.",
    ),
    click.option(
        "--faults-json",
        type=click.Path(dir_okay=False, writable=True, path_type=Path),
        metavar="FILE",
        help="Also write the results of --faults or --find-bugs to this JSON file.",
    ),
    click.option(
        "--fault-kinds",
        metavar="KIND,...",
        help="Faults to inject. With --faults, the default is lost_request, lost_reply, lost_write, kill,"
        " failover, reshard and stale_read. The other kinds are restart, outage, dead, frozen,"
        " black_hole, late_reply, readonly, expiry, race and reordered; docs/reference/fault-runs.md"
        " describes them. Pass `all` to select every kind. --find-bugs also has script_flush,"
        " app_crash and no_fault. Its default is all kinds except lost_write and stale_read.",
    ),
    click.option(
        "--fault-budget",
        type=click.IntRange(1),
        metavar="RUNS",
        help="Maximum number of runs with an injected fault.  [default: 100]",
    ),
    click.option(
        "--fault-seed",
        type=int,
        metavar="SEED",
        help="Random seed for choosing faults when the number of possible faults exceeds --fault-budget.",
    ),
    click.option(
        "--fault-outage",
        type=click.FloatRange(0, 3600, min_open=True),
        metavar="SECONDS",
        help="How long the `outage` fault keeps the servers down. Also sets how long the `late_reply` fault"
        " delays a reply, up to a maximum of 6 seconds.  [default: 10]",
    ),
    click.option(
        "--fault-timeout",
        type=click.FloatRange(0, 86400, min_open=True),
        metavar="SECONDS",
        help="Time limit for each run with an injected fault.  [default: 30 s plus five times the normal"
        " run]",
    ),
    click.option(
        "--fault-jobs",
        type=click.IntRange(1, 64),
        metavar="RUNS",
        help="Number of copies of your command to run at once. Each copy gets its own nodes.  [default: 1]",
    ),
    click.option(
        "--fault-allow-exit",
        type=int,
        multiple=True,
        metavar="CODE",
        help="Do not report a failure if your command exits with this code after an injected fault. Can be"
        " repeated.",
    ),
    click.option(
        "--fault-at",
        metavar="POINT",
        help="Reproduce a reported failure by injecting only the fault that caused it. Copy POINT from the"
        " report's replay line.",
    ),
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
    tool = "--find-bugs" if values["find_bugs"] else "--faults"
    check = "--check-for" if values["check_for"] else "--cluster-check"
    if len(values["check_for"]) > 1:
        raise click.UsageError("--check-for accepts one service: run the command once for each.")
    if checks and injects:
        raise click.UsageError(f"{check} cannot be used with {tool}: run one after the other.")
    if values["find_bugs"] and values["faults"]:
        raise click.UsageError("--find-bugs cannot be used with --faults.")
    is_replay = values["fault_at"] is not None
    for name in ("fail_on", "cache_keys"):
        if values[name] and not (values["find_bugs"] or is_replay):
            raise click.UsageError(f"--{name.replace('_', '-')} needs --find-bugs.")
    if (values["baseline"] or values["baseline_update"]) and not (checks or values["find_bugs"] or is_replay):
        raise click.UsageError("A baseline needs --find-bugs, --cluster-check or --check-for.")
    if (checks or injects) and values["processes"]:
        raise click.UsageError(f"{check} and {tool} need all nodes in one process, not --processes.")
    if injects and values["directory"]:
        raise click.UsageError(f"{tool} cannot be used with --dir, because it deletes the data for each run.")
    for option, port in (("--port", values["port"]), ("--sentinel-port", values["sentinel_port"])):
        if port and (values["fault_jobs"] or 1) > 1:
            raise click.UsageError(
                f"--fault-jobs cannot be used with {option}: each run needs ports of its own."
            )
    try:
        return _checking(values) if checks else _injecting(values) if injects else run_once
    except ValueError as error:
        raise click.UsageError(str(error)) from None


def _baseline(values: dict[str, Any]) -> Baseline:
    from pyredis_cluster.finders.baseline import Baseline
    from pyredis_cluster.finders.names import NAMES

    return Baseline(
        values["baseline"], NAMES, updates=values["baseline_update"], update_option="--baseline-update"
    )


def _checking(values: dict[str, Any]) -> Callable[[Suite], Awaitable[int]]:
    from pyredis_cluster.cli.run.checking import run_checked
    from pyredis_cluster.deployment.profiles.loading import load_profile
    from pyredis_cluster.finders.cluster_check.allow_list import AllowList
    from pyredis_cluster.finders.cluster_check.checker import Checker

    allowed = AllowList(values["cluster_allow"])
    profile = load_profile(*values["check_for"]) if values["check_for"] else None
    new_checker = partial(Checker, allowed, profile=profile, for_cluster=values["cluster_check"])
    return partial(run_checked, new_checker, _baseline(values), values["cluster_check_json"])


def _injecting(values: dict[str, Any]) -> Callable[[Suite], Awaitable[int]]:
    from pyredis_cluster.cli.run.faults import replay, run_with_faults
    from pyredis_cluster.cli.run.runner import Runner
    from pyredis_cluster.cli.run.searching import BugSearch
    from pyredis_cluster.cli.up.report import complain
    from pyredis_cluster.finders.faults import Trait, search_kinds, split_kinds
    from pyredis_cluster.finders.judge.caches import Caches
    from pyredis_cluster.finders.plan.choice import Choice
    from pyredis_cluster.finders.points import parse_point
    from pyredis_cluster.finders.search import Request, strict_option

    given = {
        "budget": values["fault_budget"],
        "seed": values["fault_seed"],
        "outage_s": values["fault_outage"],
        "timeout_s": values["fault_timeout"],
    }
    kinds = split_kinds(values["fault_kinds"] or "")
    choice = Choice(
        () if values["find_bugs"] else kinds,
        **{name: value for name, value in given.items() if value is not None},
    )
    runner = Runner(
        choice.outage_s, values["fault_allow_exit"], values["fault_jobs"] or 1, values["find_bugs"]
    )
    json_path = values["faults_json"]
    point = parse_point(values["fault_at"]) if values["fault_at"] is not None else None
    if point is not None and json_path is not None:
        complain(f"A replay leaves {json_path} as it is.")
        json_path = None
    if values["find_bugs"]:
        choice.kinds = search_kinds(kinds)
        strict, caches = strict_option("--", values["fail_on"], kinds, point), Caches(values["cache_keys"])
        request = Request(choice, _baseline(values), point, strict, caches, bool(values["fault_budget"]))
        return BugSearch(runner, request, json_path).run
    if point is None:
        return partial(run_with_faults, runner, choice, json_path)
    if point.fault.has(Trait.OF_CALL):
        raise ValueError(f"The replay of {point} needs --find-bugs.")
    return partial(replay, runner, point)
