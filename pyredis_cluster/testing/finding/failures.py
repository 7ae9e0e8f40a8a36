"""Reports a bug finder's failures as pytest errors, in the summary line and in JUnit XML."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Literal

import pytest

from pyredis_cluster.testing.finding import pytest_internals
from pyredis_cluster.testing.finding.pytest_internals import TestReport


class FailureReports:
    """Presents a bug finder's failures to pytest as if they were tests with errors.

    `texts` maps the title of each failure to its text. The made-up tests are named `tool::title`.
    """

    def __init__(self, tool: str, texts: Mapping[str, str]) -> None:
        self._texts = {f"{tool}::{title}": text for title, text in texts.items()}

    def add_to_junit(self, config: pytest.Config) -> None:
        """Add the failures to the JUnit XML, before it is written. Other plugins do not see them."""
        for writer in pytest_internals.junit_writers(config):
            for name, text in self._texts.items():
                writer.pytest_runtest_logreport(_make_test_report(name, "setup", "failed", text))
                writer.pytest_runtest_logreport(_make_test_report(name, "teardown", "passed"))

    def add_to_summary(self, terminal: Any) -> None:
        """Count the failures as errors in pytest's last line.

        Call this after pytest has printed its section of errors, so that they do not appear there.
        """
        for name in self._texts:
            terminal.stats.setdefault("error", []).append(_make_test_report(name, "teardown", "failed"))
        pytest_internals.update_summary_color(terminal)


def _make_test_report(
    name: str,
    when: Literal["setup", "teardown"],
    outcome: Literal["passed", "failed"],
    text: str | None = None,
) -> TestReport:
    return TestReport(
        nodeid=name, location=(name, None, name), keywords={}, outcome=outcome, longrepr=text, when=when
    )
