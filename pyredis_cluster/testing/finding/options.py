"""The pytest options of the bug finders. Their code is imported on use.

PYTEST_DONT_REWRITE
"""

from __future__ import annotations

import os
from typing import Any, Final

import pytest

from pyredis_cluster.testing.fixtures.ini import FIXTURES, keeps_data, port_of

MARKER: Final = "redis_faults"
"""The name of the marker, of the plugin that runs such tests, and of its attribute in their reports."""
NO_PAIRS: Final = "redis_no_concurrent_calls"
NO_SEARCH: Final = "redis_no_bug_search"
_ATTEMPTS: Final = "redis_fault_attempts"
_PROJECT: Final = "redis_project"
_FAULT_SETTINGS: Final = ("kinds", "budget", "seed", "outage", "timeout", "allow-errors")


def pytest_addoption(parser: pytest.Parser) -> None:
    """Declare the options."""
    group = parser.getgroup("redis", "Redis servers of pyredis-cluster")
    group.addoption(
        "--redis-cluster-check",
        action="store_true",
        help="report the requests that would fail or behave differently on a cluster. The run fails if the"
        " report contains an error (not just warnings)",
    )
    group.addoption(
        "--redis-cluster-check-json",
        metavar="PATH",
        help="run the cluster check, and write its report as JSON",
    )
    group.addoption(
        "--redis-check-for",
        action="append",
        metavar="NAME|FILE",
        help="report the requests that a managed service would reject. NAME is elasticache,"
        " elasticache-serverless, azure-cache, azure-managed, azure-managed-oss or memorystore,"
        " optionally followed by @VERSION. FILE is a .toml file that describes the service. The run"
        " fails if the report contains an error (not just warnings)",
    )
    group.addoption(
        "--redis-find-bugs",
        action="store_true",
        help="rerun the tests with injected faults, and report any bugs. The run fails if the report"
        " contains an error (not just warnings)",
    )
    group.addoption(
        "--redis-find-bugs-json", metavar="PATH", help="search for bugs, and write the report as JSON"
    )
    group.addoption(
        "--redis-fail-on",
        choices=("error", "warning"),
        metavar="error|warning",
        help="with --redis-find-bugs, fail the run on findings of this severity or higher. The default is"
        " `error`, or `warning` if you select faults with --redis-fault-kinds",
    )
    group.addoption(
        "--redis-cache-keys",
        action="append",
        metavar="PATTERN",
        help="tell the bug search that keys like `page:*` are caches, which may lose data. Can be repeated",
    )
    group.addoption(
        "--redis-baseline",
        metavar="PATH",
        help="file that lists known findings. Only new findings fail the run",
    )
    group.addoption(
        "--redis-baseline-update", action="store_true", help="add this run's findings to the baseline file"
    )
    group.addoption(
        "--redis-faults",
        action="store_true",
        help="repeat each test, injecting one fault per run; every run must pass",
    )
    group.addoption(
        "--redis-fault-kinds",
        metavar="KIND,...",
        help="kinds of faults to inject. A test can override this list with the redis_faults marker. With"
        " --redis-faults, the default is lost_request, lost_reply, lost_write, kill, failover, reshard"
        " and stale_read. The other kinds are restart, outage, dead, frozen, black_hole, late_reply,"
        " readonly, expiry, race and reordered; docs/reference/fault-runs.md describes them. Pass `all`"
        " to select every kind. --redis-find-bugs also has script_flush, concurrent_call, app_crash and"
        " no_fault. Its default is all kinds except lost_write and stale_read",
    )
    group.addoption(
        "--redis-fault-budget",
        type=int,
        metavar="RUNS",
        help="maximum number of runs with an injected fault. With --redis-faults, the limit is per test;"
        " with --redis-find-bugs, it is per session",
    )
    group.addoption(
        "--redis-fault-seed",
        type=int,
        metavar="SEED",
        help="random seed for choosing faults when the number of possible faults exceeds"
        " --redis-fault-budget",
    )
    group.addoption(
        "--redis-fault-outage",
        type=float,
        metavar="SECONDS",
        help="how long the `outage` fault keeps the servers down (default: 10). Also sets how long the"
        " `late_reply` fault delays a reply, up to a maximum of 6 seconds",
    )
    group.addoption(
        "--redis-fault-timeout",
        type=float,
        metavar="SECONDS",
        help="maximum time a test may take when it is rerun with an injected fault",
    )
    group.addoption(
        "--redis-fault-allow-errors",
        metavar="CLASS,...",
        help="exceptions (such as redis.ConnectionError) that do not count as test failures when a fault is"
        " injected. Pass `client` to allow any error from the client library",
    )
    group.addoption(
        "--redis-fault-at",
        metavar="POINT",
        help="reproduce a reported failure by injecting only the fault that caused it. Copy POINT from the"
        " report's replay line",
    )
    parser.addini(
        "redis_cluster_allow",
        "findings that --redis-cluster-check should ignore, one per line: RULE [COMMAND [KEY]]",
        type="linelist",
    )
    parser.addini("redis_cache_keys", "patterns for --redis-cache-keys, one per line", type="linelist")
    parser.addini("redis_baseline", "the default for --redis-baseline, relative to the project root")


def pytest_configure(config: pytest.Config) -> None:
    """Declare the markers, and start the tools that the options ask for. Raises UsageError."""
    config.addinivalue_line(
        "markers",
        "redis_cluster_allow(*cases): ignore these cluster check findings in this test (default: all)",
    )
    config.addinivalue_line(
        "markers",
        f"{MARKER}(*kinds, allow_errors=False, budget=100, seed=0, timeout_s=None, outage_s=10): repeat the"
        " test with a fault at each of its requests",
    )
    config.addinivalue_line(
        "markers", f"{NO_PAIRS}: the bug search does not repeat the calls of this test concurrently"
    )
    config.addinivalue_line("markers", f"{NO_SEARCH}: the bug search leaves this test out")
    option = config.option
    checks = option.redis_cluster_check or option.redis_cluster_check_json or option.redis_check_for
    searches = is_search(config)
    if (option.redis_baseline or option.redis_baseline_update) and not (checks or searches):
        raise pytest.UsageError(
            "a baseline needs --redis-find-bugs, --redis-cluster-check or --redis-check-for"
        )
    if option.redis_fail_on and not searches:
        raise pytest.UsageError("--redis-fail-on needs --redis-find-bugs")
    if option.redis_cache_keys and not (searches or option.redis_fault_at):
        raise pytest.UsageError("--redis-cache-keys needs --redis-find-bugs")
    if searches and option.redis_faults:
        raise pytest.UsageError("--redis-find-bugs cannot be used with --redis-faults")
    injects_faults = searches or option.redis_faults or option.redis_fault_at
    if injects_faults and getattr(option, "forked", False):
        raise pytest.UsageError("faults cannot be injected into forked tests: leave out --forked")
    if injects_faults:
        _require_pytest_7()
    if checks or injects_faults:
        _refuse_shared_port(config)
        _enter_project(config)
    if searches:
        from pyredis_cluster.testing.finding.search_hooks import SearchHooks

        config.pluginmanager.register(SearchHooks(config, _attempts_of(config)))
    elif (
        option.redis_faults or option.redis_fault_at or option.redis_fault_kinds or option.redis_fault_budget
    ):
        _start_faults(config, is_for_all=bool(option.redis_faults or option.redis_fault_at))
    if checks:
        from pyredis_cluster.testing.finding.check_hooks import CheckHooks

        config.pluginmanager.register(CheckHooks(config))
    if (port := os.environ.get("PYREDIS_CLUSTER_CALLERS", "")).isdecimal():
        from pyredis_cluster.finders.remote_callers import answer_questions

        _enter_project(config)
        answer_questions(int(port))


def is_search(config: pytest.Config) -> bool:
    """Whether the options ask for the bug search, or replay a point that only the search has."""
    option = config.option
    is_of_call = (option.redis_fault_at or "").startswith(("concurrent_call:", "app_crash:", "no_fault:"))
    return bool(option.redis_find_bugs or option.redis_find_bugs_json or is_of_call)


def _require_pytest_7() -> None:
    if not hasattr(pytest, "version_tuple"):
        raise pytest.UsageError(
            f"the bug search and fault runs need pytest 7 or later, not {pytest.__version__}"
        )


def _refuse_shared_port(config: pytest.Config) -> None:
    has_workers = getattr(config.option, "dist", "no") != "no" and config.option.tx
    if has_workers and any(port_of(config, fixture) for fixture in FIXTURES):
        raise pytest.UsageError(
            "the checks and fault runs need a server for each xdist worker, but a fixed port is shared:"
            " run pytest with -n 0"
        )


def _enter_project(config: pytest.Config) -> None:
    from pyredis_cluster.testing.finding.project_hooks import ProjectHooks

    if not config.pluginmanager.has_plugin(_PROJECT):
        config.pluginmanager.register(ProjectHooks(config), _PROJECT)


def pytest_collection_finish(session: pytest.Session) -> None:
    """Start the runs with faults if a test has their marker."""
    if any(item.get_closest_marker(MARKER) for item in session.items):
        _enter_project(session.config)
        _start_faults(session.config)


def _start_faults(config: pytest.Config, *, is_for_all: bool = False) -> None:
    _require_pytest_7()
    from pyredis_cluster.testing.finding.fault_hooks import FaultHooks

    if not config.pluginmanager.has_plugin(MARKER):
        config.pluginmanager.register(FaultHooks(config, _attempts_of(config), is_for_all=is_for_all), MARKER)


def _attempts_of(config: pytest.Config) -> Any:
    from pyredis_cluster.testing.finding.first_data import FirstData
    from pyredis_cluster.testing.finding.item_runner import ItemRunner

    if not config.pluginmanager.has_plugin(_ATTEMPTS):
        config.pluginmanager.register(runner := ItemRunner(), _ATTEMPTS)
        try:
            if keeps_data(config) or config.option.redis_replace_fakeredis:
                config.pluginmanager.register(FirstData(config, runner))
        except ValueError as error:
            raise pytest.UsageError(str(error)) from None
    return config.pluginmanager.get_plugin(_ATTEMPTS)


def pytest_terminal_summary(terminalreporter: Any) -> None:
    """Show how many faults were tried. With xdist, only the reports of the tests tell of them."""
    reports = [each for some in terminalreporter.stats.values() for each in some if hasattr(each, MARKER)]
    hooks = terminalreporter.config.pluginmanager.get_plugin(MARKER)
    if reports or (hooks is not None and hooks.has_tried_nothing):
        from pyredis_cluster.testing.finding.fault_hooks import write_summary

        write_summary(terminalreporter, reports)
    else:
        for name in _unused_settings(terminalreporter.config):
            advice = "It needs --redis-find-bugs, --redis-faults or a test marked redis_faults."
            terminalreporter.write_line(f"{name} had no effect. {advice}", yellow=True)


def _unused_settings(config: pytest.Config) -> list[str]:
    """The fault options that were given, if no option asks for faults."""
    option = config.option
    if is_search(config) or option.redis_faults or option.redis_fault_at or option.collectonly:
        return []
    names = [f"--redis-fault-{setting}" for setting in _FAULT_SETTINGS]
    return [name for name in names if config.getoption(name) is not None]
