"""The pytest options of the cluster check. Its code is imported only if it is used."""

from __future__ import annotations

import pytest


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
    parser.addini(
        "redis_cluster_allow", "cases that the cluster check accepts: RULE [COMMAND [KEY]]", type="linelist"
    )


def pytest_configure(config: pytest.Config) -> None:
    """Declare the markers, and start the cluster check if an option asks for it."""
    config.addinivalue_line(
        "markers",
        "redis_cluster_allow(*cases): the cluster check accepts these cases in this test, or else all",
    )
    if config.getoption("redis_cluster_check") or config.getoption("redis_cluster_check_json"):
        from pyredis_cluster.testing.cluster_check.hooks import CheckHooks

        config.pluginmanager.register(CheckHooks(config))
