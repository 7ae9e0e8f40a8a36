"""Lists the tests that a bug finder missed because a plugin, such as pytest-forked, ran them in a child."""

from __future__ import annotations

import os
from collections.abc import Generator
from typing import Any

import pytest


class ForkedTests:
    """A pytest plugin that lists the tests which a bug finder missed because they ran in a forked process.

    It registers itself, and prints the list under `heading` in the summary.
    """

    def __init__(self, config: pytest.Config, heading: str) -> None:
        self._heading = heading
        self._process_id = os.getpid()
        self._missed: list[str] = []
        self.has_seen_test = False
        """Whether the current test runs in this process, or the finder has received its results."""
        if hasattr(config, "workeroutput"):  # An xdist worker sends the list when it finishes.
            config.workeroutput[heading] = self._missed
        config.pluginmanager.register(self)

    @property
    def is_in_child(self) -> bool:
        """Whether this process was forked from pytest."""
        return os.getpid() != self._process_id

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, Any, None]:
        """Add a test to the list if it neither ran in this process nor sent its results back."""
        self.has_seen_test = False
        yield
        if not self.has_seen_test:
            self._missed.append(item.nodeid)

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_setup(self) -> Generator[None, Any, None]:
        """Note that the test runs in this process. In a forked child, the parent's flag stays False."""
        self.has_seen_test = True
        yield

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Keep a test that was skipped during its setup off the list of missed tests."""
        if report.when == "setup" and report.skipped:
            self.has_seen_test = True

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:
        """Add the missed tests of an xdist worker that has exited to the list."""
        self._missed += getattr(node, "workeroutput", {}).get(self._heading, [])

    @pytest.hookimpl(trylast=True)
    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        """Print the missed tests, if there are any, after the bug finder's report."""
        if self._missed:
            terminalreporter.line("\n  ".join([self._heading, *sorted(self._missed)]), yellow=True)
