"""A pytest plugin that sorts the tests into the three levels of CONTRIBUTING.md, and selects one."""

from __future__ import annotations

from fnmatch import fnmatch
from functools import cache
from pathlib import Path

import pytest

_TESTS = Path(__file__).parents[1]
_IN_LEVEL_1 = (
    *("test_*", "unit/*", "commands/*", "modules/*", "deployment/*", "planted/*"),
    "integration/test_up.py",
)
"""Level 1 collects only these files, because each worker has to import them."""
_DETAILS = (
    *("unit/server/*/*", "unit/server/test_atomic_migration.py", "unit/server/test_cluster_versions.py"),
    *("unit/execution/test_pipelines.py", "commands/test_sandbox.py", "deployment/test_profiles.py"),
    *("unit/finders/test_lasting_faults.py", "modules/test_shortlist.py"),
)
"""These are left to level 2 all the same: each test is quick, but together they are not."""
_SCENARIOS = ("integration/*", "simulation/*")
"""Tests in these files are `long`, unless they are marked `short` or are in the next ones."""
_SHORT_SCENARIOS = ("integration/test_program.py", "integration/test_up.py", "simulation/test_rules.py")
_LONG_IN_LEVEL_2 = (
    *("released/*", "test_tool_pages.py", "test_rule_examples.py"),
    *("integration/test_tutorial_*", "integration/test_cluster_by_hand.py"),
    *("guest/test_fakeredis.py", "unit/testing/test_existing_suites.py", "unit/finders/*"),
    *("traces/test_effects.py", "durability/*"),
)
"""All other long tests belong to level 3."""
_LONG_IN_LEVEL_3 = (
    *("unit/finders/test_cluster_check.py", "unit/finders/test_fault_runs.py"),
    *("unit/finders/test_lasting_faults.py", "unit/finders/test_forked_tests.py"),
)
"""The exceptions to `_LONG_IN_LEVEL_2`."""
_LONGEST = ("*/test_tutorial_*", "*/test_cluster_*_mixed.py", "*/test_nemesis.py")
"""These files run first, so that no worker is left alone with one at the end."""


@cache
def _is_among(path: Path, patterns: tuple[str, ...]) -> bool:
    return any(fnmatch(path.relative_to(_TESTS).as_posix(), pattern) for pattern in patterns)


def _has_level_1(path: Path) -> bool:
    return _is_among(path, _IN_LEVEL_1) and not _is_among(path, _DETAILS)


def level_of(path: Path, markers: set[str]) -> int:
    """The level of a test in this file with these markers. Each test has exactly one."""
    if "long" in markers:
        return 2 if _is_among(path, _LONG_IN_LEVEL_2) and not _is_among(path, _LONG_IN_LEVEL_3) else 3
    is_quick = "smoke" in markers or markers.isdisjoint({"slow", "real_server"})
    return 1 if is_quick and _has_level_1(path) else 2


def add_options(parser: pytest.Parser) -> None:
    """Add `--level` and `--all`."""
    parser.addoption(
        "--level",
        type=int,
        choices=(1, 2, 3),
        help="run only the tests of this level; the default is 1, unless paths, -k or -m select tests",
    )
    parser.addoption("--all", action="store_true", dest="all_levels", help="run the tests of all levels")


class Levels:
    """The plugin."""

    def __init__(self, config: pytest.Config) -> None:
        option = config.option
        is_selected = (
            option.all_levels
            or option.keyword
            or option.markexpr
            or getattr(option, "lf", False)
            or config.args_source is pytest.Config.ArgsSource.ARGS
        )
        self._level = option.level or (None if is_selected else 1)

    def pytest_ignore_collect(self, collection_path: Path) -> bool | None:
        """At level 1, skip the files that have only tests of other levels."""
        if self._level == 1 and collection_path.suffix == ".py" and collection_path.is_relative_to(_TESTS):
            return not _has_level_1(collection_path) or None
        return None

    @pytest.hookimpl(tryfirst=True)
    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        """Mark the scenarios as `long`, and deselect the tests of other levels."""
        chosen, others = [], []
        for item in items:
            is_short = _is_among(item.path, _SHORT_SCENARIOS) or item.get_closest_marker("short")
            if _is_among(item.path, _SCENARIOS) and not is_short:
                item.add_marker("long")
            level = level_of(item.path, {marker.name for marker in item.iter_markers()})
            (chosen if self._level in (None, level) else others).append(item)
        config.hook.pytest_deselected(items=others)
        items[:] = sorted(chosen, key=lambda item: not _is_among(item.path, _LONGEST))

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """Say that there are more tests."""
        if self._level == 1:
            terminalreporter.write_line("These were the quickest tests. CONTRIBUTING.md lists the others.")
