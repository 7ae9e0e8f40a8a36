"""The bug finders' uses of pytest's private modules and attributes. Look here if a new pytest breaks them.

`finders/private_names.py` lists each of these names, and checks that it exists.
The cluster check imports this module with pytest 6. The functions for repeating tests need pytest 7.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from pathlib import Path
from types import TracebackType
from typing import Any, Final

import pytest
from _pytest.nodes import Node
from _pytest.reports import TestReport as TestReport  # pytest 6 does not export it.

from pyredis_cluster.finders.private_names import Part, missing_names

BUILT_IN_PLUGINS: Final = "_pytest."
"""The prefix of the module names of pytest's own plugins."""


def forget_previous_run(item: pytest.Item) -> None:
    """Drop a test's captured output, and let a test method get a new instance of its class."""
    item._report_sections.clear()
    if getattr(item, "cls", None) is not None:
        vars(item).pop("_instance", None)  # Before pytest 8.2, only the bound method holds the instance.
        vars(item)["_obj"] = None


def run_without_logging(item: pytest.Item) -> list[TestReport]:
    """Run a test and return its reports, without logging them (`pytest_runtest_logreport`).

    Only its function-scoped fixtures are torn down.
    """
    from _pytest.runner import runtestprotocol

    return runtestprotocol(item, log=False, nextitem=item.parent)  # type: ignore[arg-type]


def allow_late_report(item: pytest.Item) -> None:
    """Make it possible to create another report for a test that has finished.

    Report hooks read the test's fixture values, which pytest has dropped by then. They get an empty dict.
    """
    vars(item)["funcargs"] = {}


@contextlib.contextmanager
def wrap_hooks(session: pytest.Session, wrap: Callable[[Any], object]) -> Iterator[None]:
    """Replace the object through which tests call pytest's hooks with `wrap(hooks)`, during the block."""
    hooks_for = session.gethookproxy
    with pytest.MonkeyPatch.context() as patches:
        patches.setitem(vars(session), "gethookproxy", lambda path: wrap(hooks_for(path)))
        yield


def tear_down_except(session: pytest.Session, kept: Node | None) -> None:
    """Tear down all fixtures except those that belong to the node `kept` or to its parents.

    For example, if `kept` is a module, its module and session fixtures stay. With None, none stay. Teardown
    errors are propagated.
    """
    session._setupstate.teardown_exact(kept)  # type: ignore[arg-type]


@contextlib.contextmanager
def keep_session_fixtures(session: pytest.Session) -> Iterator[None]:
    """Keep session-scoped fixtures alive during the block, even in the teardown of the last test."""
    state: Any = session._setupstate
    tear_down = state.teardown_exact
    with pytest.MonkeyPatch.context() as patches:
        patches.setitem(vars(state), "teardown_exact", lambda _: tear_down(session))
        yield


def nodes_with_failed_setup(session: pytest.Session) -> list[Node]:
    """Return the active nodes, such as modules and classes, whose setup error pytest would raise again."""
    return [node for node, (_, error) in session._setupstate.stack.items() if error is not None]


def is_broken_fixture(fixture: Any) -> bool:
    """Return whether a failed or interrupted setup would keep pytest from setting this fixture up again."""
    if fixture.cached_result is None:
        return bool(fixture._finalizers)  # An exception in a hook has interrupted its setup.
    _, _, error = fixture.cached_result
    return error is not None  # pytest raises it again until the fixture's scope ends.


def pop_finalizers(fixture: Any) -> Iterator[Callable[[], object]]:
    """Remove and yield a fixture's finalizers, the newest first."""
    while fixture._finalizers:
        yield fixture._finalizers.pop()


def forget_fixture_result(fixture: Any) -> None:
    """Drop a fixture's cached value or error, so that the next test sets it up again."""
    fixture.cached_result = None


def unittest_error(item: pytest.Item) -> BaseException | None:
    """Return the first exception of a unittest test, which pytest stores instead of raising it."""
    stored: list[pytest.ExceptionInfo[BaseException]] | None = getattr(item, "_excinfo", None)
    return stored[0].value if stored else None


def forget_unittest_errors(item: pytest.Item) -> None:
    """Drop the stored exceptions of a unittest test, so that no report shows them."""
    vars(item).pop("_excinfo", None)


@contextlib.contextmanager
def separate_unittest_errors(item: pytest.Item) -> Iterator[None]:
    """Hide a unittest test's stored exceptions during the block, so that only new ones are seen there.

    On exit, the new ones are dropped and the old ones are put back.
    """
    earlier = vars(item).pop("_excinfo", None)
    try:
        yield
    finally:
        forget_unittest_errors(item)
        if earlier:
            vars(item)["_excinfo"] = earlier


def base_temp_directory(config: pytest.Config) -> Path | None:
    """Return the directory that holds `tmp_path`, or None if that plugin is off."""
    factory = getattr(config, "_tmp_path_factory", None)
    return factory.getbasetemp() if factory is not None else None


def junit_writers(config: pytest.Config) -> list[Any]:
    """Return the plugins that write JUnit XML. There is none without `--junitxml`."""
    return [plugin for plugin in config.pluginmanager.get_plugins() if type(plugin).__name__ == "LogXML"]


def can_display() -> bool:
    """Return whether this pytest has the private attributes that we use for its terminal and debugger."""
    return not missing_names(Part.DISPLAY)


def post_mortem(traceback: TracebackType) -> None:
    """Start pytest's debugger on a traceback."""
    if can_display():
        from _pytest import debugging

        debugging.post_mortem(traceback)


def update_summary_color(terminal: Any) -> None:
    """Recompute the colour of pytest's last line. Call this after changing the reporter's `stats`."""
    if can_display():
        terminal._set_main_color()


def output_file(terminal: Any) -> Any:
    """Return the file to which the terminal reporter writes, or None if this pytest does not expose it.

    Text that is written directly to it does not affect pytest's count of the line's width.
    """
    return terminal._tw._file if can_display() else None


def has_unfinished_line(terminal: Any) -> bool:
    """Return whether pytest's output is in the middle of a line. Also True if this pytest does not tell."""
    return not can_display() or bool(terminal._tw.width_of_current_line)
