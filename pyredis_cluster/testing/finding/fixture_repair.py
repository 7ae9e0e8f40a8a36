"""Keeps a fixture that fails in one repeated run from failing in all later runs."""

from __future__ import annotations

import contextlib
from typing import Any

import pytest

from pyredis_cluster.finders.record.failures import TookTooLong
from pyredis_cluster.testing.finding import pytest_internals


def repair_fixtures(item: pytest.Item, fixtures: list[Any]) -> None:
    """Clean up after a failed run, so that the next run can set its fixtures up again.

    This finishes the teardown, and clears the setup errors that pytest has cached and would raise again.
    `fixtures` are the definitions of the fixtures that the run has begun to set up.
    """
    with _suppress_teardown_errors():
        pytest_internals.tear_down_except(item.session, item.parent)
    for node in pytest_internals.nodes_with_failed_setup(item.session):
        with _suppress_teardown_errors():
            pytest_internals.tear_down_except(item.session, node.parent)
    for fixture in fixtures:
        if pytest_internals.is_broken_fixture(fixture):
            _reset_fixture(fixture)


def _reset_fixture(fixture: Any) -> None:
    """Run a fixture's pending finalizers, ignoring their errors, and clear its cached result."""
    for finalizer in pytest_internals.pop_finalizers(fixture):
        with _suppress_teardown_errors():
            finalizer()
    pytest_internals.forget_fixture_result(fixture)


def _suppress_teardown_errors() -> contextlib.suppress:
    """Return a context manager that ignores the error of one teardown step, so that the others still run."""
    return contextlib.suppress(Exception, TookTooLong, pytest.fail.Exception, pytest.skip.Exception)
