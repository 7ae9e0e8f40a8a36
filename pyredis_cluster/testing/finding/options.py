"""The pytest options of the cluster check and of the runs with faults. Their code is imported on use."""

from __future__ import annotations

from typing import Any, Final

import pytest

_FAULTS: Final = "redis_faults"
"""The name of the marker, of the plugin that runs such tests, and of its attribute in their reports."""


def pytest_addoption(parser: pytest.Parser) -> None:
    """Declare the options."""
    group = parser.getgroup("redis", "Redis servers of pyredis-cluster")
    group.addoption(
        "--redis-cluster-check",
        action="store_true",
        help="report the requests that would fail or mislead on a cluster; errors make the exit code 1",
    )
    group.addoption(
        "--redis-cluster-check-json",
        metavar="PATH",
        help="do the cluster check, and write its report as JSON",
    )
    group.addoption(
        "--redis-faults",
        action="store_true",
        help="repeat each test that uses the Redis fixtures, with a fault at each of its requests",
    )
    group.addoption(
        "--redis-fault-kinds",
        metavar="KIND,...",
        help="the kinds of faults, unless a marker names them. By default lost_request, lost_reply,"
        " lost_write, kill, failover, reshard and stale_read. There are also restart, outage, dead, frozen,"
        " black_hole, late_reply, readonly, expiry, race and reordered; `all` tries every kind",
    )
    group.addoption(
        "--redis-fault-budget", type=int, metavar="RUNS", help="the most runs with a fault for each test"
    )
    group.addoption("--redis-fault-seed", type=int, metavar="SEED", help="chooses the runs of a long test")
    group.addoption(
        "--redis-fault-outage",
        type=float,
        metavar="SECONDS",
        help="how long an outage lasts, in real time; no reply is later than this (default: 10)",
    )
    group.addoption("--redis-fault-at", metavar="POINT", help="replay the one run that a report names")
    parser.addini(
        "redis_cluster_allow", "cases that the cluster check accepts: RULE [COMMAND [KEY]]", type="linelist"
    )


def pytest_configure(config: pytest.Config) -> None:
    """Declare the markers, and start the cluster check if an option asks for it."""
    config.addinivalue_line(
        "markers",
        "redis_cluster_allow(*cases): the cluster check accepts these cases in this test, or else all",
    )
    config.addinivalue_line(
        "markers",
        f"{_FAULTS}(*kinds, allow_errors=False, budget=100, seed=0, timeout_s=None, outage_s=10): repeat the"
        " test with a fault at each of its requests",
    )
    option = config.option
    if option.redis_faults or option.redis_fault_at or option.redis_fault_kinds or option.redis_fault_budget:
        _start_faults(config)
    if config.getoption("redis_cluster_check") or config.getoption("redis_cluster_check_json"):
        from pyredis_cluster.testing.finding.check_hooks import CheckHooks

        config.pluginmanager.register(CheckHooks(config))


def pytest_collection_finish(session: pytest.Session) -> None:
    """Start the runs with faults if a test has their marker."""
    if any(item.get_closest_marker(_FAULTS) for item in session.items):
        _start_faults(session.config)


def _start_faults(config: pytest.Config) -> None:
    from pyredis_cluster.testing.finding.fault_hooks import FaultHooks

    if not config.pluginmanager.has_plugin(_FAULTS):
        config.pluginmanager.register(FaultHooks(config), _FAULTS)


def pytest_terminal_summary(terminalreporter: Any) -> None:
    """Show how many faults were tried. With xdist, only the reports of the tests tell of them."""
    reports = [each for some in terminalreporter.stats.values() for each in some if hasattr(each, _FAULTS)]
    if reports:
        from pyredis_cluster.testing.finding.fault_hooks import write_summary

        write_summary(terminalreporter, reports)
