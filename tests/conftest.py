"""Settings for all tests: which ones run by default, the seed, the cache of compiled modules, and Ctrl-C."""

from __future__ import annotations

import gc
import os
import signal
import sys
import threading
from pathlib import Path
from typing import Final

import pytest

from tests.support.installed import put_tools_on_path
from tests.support.lacking import Lacking
from tests.support.seed import SEED

_HERE: Final = Path(__file__).parent
_SCENARIOS: Final = frozenset(("integration", "simulation"))
"""Tests in these directories are `long`, unless they are marked `short`."""
_SHORT_SCENARIOS: Final = frozenset(("test_program.py", "test_rules.py", "test_up.py"))
"""Tests in these files are not `long`, although they are in such a directory."""
_LONGEST: Final = frozenset(
    (
        "test_tutorial_cluster.py",
        "test_cluster_life_mixed.py",
        "test_tutorial_sentinels.py",
        "test_nemesis.py",
        "test_cluster_newer_mixed.py",
    )
)
"""These files take longest. They run first, so that no worker is left alone with one at the end."""


if sys.dont_write_bytecode:
    # Cache compiled modules in spite of PYTHONDONTWRITEBYTECODE, but outside of the source directories.
    # Otherwise, each of the many servers that tests start would compile the whole package again.
    sys.dont_write_bytecode = False
    sys.pycache_prefix = os.environ["PYTHONPYCACHEPREFIX"] = str(_HERE.parent / ".pytest_cache" / "bytecode")
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)

put_tools_on_path()


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the option `--all`."""
    parser.addoption(
        "--all",
        action="store_true",
        dest="run_long_tests",
        help="also run the tests marked `long`, which are left out unless paths, -k or -m select tests",
    )


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    """Report real servers and tools that are missing."""
    config.pluginmanager.register(Lacking(is_strict=os.environ.get("PYREDIS_TEST_STRICT") == "1"))


def pytest_report_header() -> str:
    """Name the seed of the run."""
    return f"PYREDIS_TEST_SEED={SEED}"


def _leaves_out_long_tests(config: pytest.Config) -> bool:
    """Whether to leave out long tests: yes, unless `--all` is given or the command line selects tests."""
    return not (
        config.option.run_long_tests
        or config.option.keyword
        or config.option.markexpr
        or getattr(config.option, "lf", False)
        or config.args_source is pytest.Config.ArgsSource.ARGS
    )


def _is_long(item: pytest.Item) -> bool:
    if item.get_closest_marker("long"):
        return True
    directory = item.path.relative_to(_HERE).parts[0]
    return (
        directory in _SCENARIOS
        and item.path.name not in _SHORT_SCENARIOS
        and not item.get_closest_marker("short")
    )


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Mark most tests of `integration` and `simulation` as `long`. Deselect long tests unless requested.

    The longest ones come first.
    """
    for item in items:
        if _is_long(item):
            item.add_marker("long")
    if _leaves_out_long_tests(config):
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("long")])
        items[:] = [item for item in items if not item.get_closest_marker("long")]
    items.sort(key=lambda item: item.path.name not in _LONGEST)


def pytest_collection_finish() -> None:
    """Hide the collected tests from the garbage collector, whose pauses would make servers miss timeouts."""
    gc.collect()
    gc.freeze()


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    """Say how to get the failed tests' random choices again, and how to run the deselected tests."""
    if terminalreporter.stats.keys() & {"failed", "error"}:
        terminalreporter.write_line(f"PYREDIS_TEST_SEED={SEED} repeats the random choices of this run.")
    if _leaves_out_long_tests(config):
        terminalreporter.write_line("The tests that take long were left out: --all runs them, too.")


@pytest.fixture(scope="session", autouse=True)
def _interruptible() -> None:
    """Restore Ctrl-C for tests and their programs, since shells disable it for background processes."""
    if threading.current_thread() is threading.main_thread() and (
        signal.getsignal(signal.SIGINT) is signal.SIG_IGN
    ):
        signal.signal(signal.SIGINT, signal.default_int_handler)
    if sys.platform == "win32":
        import ctypes

        ctypes.windll.kernel32.SetConsoleCtrlHandler(None, False)
