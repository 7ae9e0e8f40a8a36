"""Tells the bug finders which files and functions pytest has collected as tests."""

from __future__ import annotations

import contextlib

import pytest

from pyredis_cluster.finders.project import PROJECT


class ProjectHooks:
    """The pytest plugin that tells the bug finders the project's root directory, test files and test names.

    They need these to tell test code from application code. It is registered together with any bug finder.
    """

    def __init__(self, config: pytest.Config) -> None:
        cleanup = contextlib.ExitStack()
        cleanup.enter_context(PROJECT.use_root(config.rootpath))
        config.add_cleanup(cleanup.close)

    def pytest_collectstart(self, collector: pytest.Collector) -> None:
        """Register a test file before pytest imports it.

        A file that is collected for its doctests is not a test file. Its collector is a subclass of `Module`.
        """
        if type(collector) is pytest.Module:
            path = collector.path if hasattr(collector, "path") else collector.fspath  # pytest 6
            PROJECT.add_test_file(str(path))

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> None:
        """Register each test's name, and the file that defines it, which differs for an inherited method."""
        for item in session.items:
            if isinstance(item, pytest.Function):
                PROJECT.test_names.add(item.originalname)
                defining_file, _, _ = item.reportinfo()
                PROJECT.add_test_file(str(defining_file))
