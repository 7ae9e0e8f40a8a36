"""Shows why a bug finder fails the run, in pytest's last line and in JUnit XML."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Literal

import pytest
from _pytest.reports import TestReport  # pytest 6 does not export it.


class Failures:
    """Reports like those of tests, from the title and text of each failure of `tool`."""

    def __init__(self, tool: str, texts: Mapping[str, str]) -> None:
        self._texts = {f"{tool}::{title}": text for title, text in texts.items()}

    def add_to_junit(self, config: pytest.Config) -> None:
        """Call this before the file is written. Other plugins would take the reports for those of tests."""
        for plugin in config.pluginmanager.get_plugins():
            for name, text in self._texts.items() if type(plugin).__name__ == "LogXML" else ():
                for report in (_report(name, "setup", text), _report(name, "teardown", None)):
                    plugin.pytest_runtest_logreport(report)

    def add_to_summary(self, terminal: Any) -> None:
        """Call this after pytest has printed its own errors in full."""
        for name in self._texts:
            terminal.stats.setdefault("error", []).append(_report(name, "teardown", ""))
        terminal._set_main_color()


def _report(name: str, when: Literal["setup", "teardown"], text: str | None) -> TestReport:
    return TestReport(
        name, (name, None, name), {}, "passed" if text is None else "failed", text or None, when
    )
