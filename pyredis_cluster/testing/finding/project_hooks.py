"""Tells the bug finders which files and functions pytest has collected as tests."""

from __future__ import annotations

import contextlib

import pytest

from pyredis_cluster.finders.project import PROJECT


class ProjectHooks:
    """The plugin, which is registered together with any bug finder."""

    def __init__(self, config: pytest.Config) -> None:
        session = contextlib.ExitStack()
        session.enter_context(PROJECT.use_root(config.rootpath))
        config.add_cleanup(session.close)

    def pytest_collectstart(self, collector: pytest.Collector) -> None:
        """Note a file before it is imported. One with doctests, whose class differs, is no test file."""
        if type(collector) is pytest.Module:
            path = collector.path if hasattr(collector, "path") else collector.fspath  # pytest 6
            PROJECT.add_test_file(str(path))

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> None:
        """Note the test functions, which may be inherited from other files."""
        for item in session.items:
            if isinstance(item, pytest.Function):
                PROJECT.test_names.add(item.originalname)
                defining_file, _, _ = item.reportinfo()
                PROJECT.add_test_file(str(defining_file))
