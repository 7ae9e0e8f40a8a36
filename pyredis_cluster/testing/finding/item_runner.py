"""Runs a test of pytest again with fresh fixtures and a fault, without reporting that run."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Generator, Iterator
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, Final

import pytest

from pyredis_cluster.finders.cluster_check.checker import Checker
from pyredis_cluster.finders.inject.injector import Injector
from pyredis_cluster.finders.plan.choice import Choice
from pyredis_cluster.finders.points import Point
from pyredis_cluster.finders.record.runs import Injection, Run
from pyredis_cluster.testing.finding import pytest_internals
from pyredis_cluster.testing.finding.child_processes import ChildProcessHooks
from pyredis_cluster.testing.finding.fault_block import connecting_for, ended_in_time, injector_in_place
from pyredis_cluster.testing.finding.fixture_repair import repair_fixtures
from pyredis_cluster.testing.finding.time_limit import FixtureTookTooLongError, ended_after
from pyredis_cluster.testing.servers.interception import EVERYWHERE

Watch = Callable[[Injector, Callable[[], BaseException | None]], contextlib.AbstractContextManager[None]]
"""Makes a context for the call of a test. At its end, the given function returns the test's exception."""
_LEAST_FIXTURE_S: Final = 10.0
_DECIDING_PLUGINS: Final = (pytest_internals.BUILT_IN_PLUGINS, "pyredis_cluster.", "pytest_check.")
"""These plugins decide the outcome of a test when its report is made."""


@dataclass(slots=True)
class ActiveRun:
    """One run of a test, from the setup of its fixtures to their teardown. `error` is its first exception.

    `options` are those of the `Injector`. Without `limit_s`, this is a run that the user sees.
    """

    point: Point | None
    limit_s: float | None
    choice: Choice
    watch: Watch = lambda injector, error_of: contextlib.nullcontext()
    options: dict[str, bool] = field(default_factory=dict)
    injector: Injector | None = None
    error: BaseException | None = None
    reports: list[pytest.TestReport] = field(default_factory=list)
    fixtures: list[Any] = field(default_factory=list)
    """The definitions of the fixtures that a repeated run has begun to set up."""

    @property
    def run(self) -> Run:
        """The record, without the test's exception. It is empty if a fixture has failed."""
        return self.injector.record() if self.injector else Run(injection=Injection(self.point))


class ItemRunner(ChildProcessHooks):
    """The plugin that puts the fault and the time limit around the phases of a test."""

    def __init__(self) -> None:
        self.current: ActiveRun | None = None
        self.hides_reports = False
        """Whether the reports of repeated runs are made without the hooks of other plugins."""
        self._fixtures_s: dict[Path, float] = {}
        """The longest normal setup or teardown in each file. Any test may have to set up a wider fixture."""

    def run(self, item: pytest.Item, active: ActiveRun) -> ActiveRun:
        """Make the attempt, and return it. Only the fixtures of the function's scope are torn down."""
        pytest_internals.forget_previous_run(item)
        ending = self.ending_processes(item.config, lambda: active.error or active.run.failure)
        processes = ending if active.point or active.limit_s else contextlib.nullcontext()
        repeating = contextlib.nullcontext() if active.limit_s is None else self._repeating(item, active)
        with processes, pytest.MonkeyPatch.context() as patches, connecting_for(active.point):
            patches.setattr(self, "current", active)
            with repeating:
                active.reports = pytest_internals.run_without_logging(item)
        return active

    @contextlib.contextmanager
    def _repeating(self, item: pytest.Item, active: ActiveRun) -> Iterator[None]:
        """A context for a run that leaves no trace in reports, in the cluster check or in later runs."""
        unreported = partial(_Unreported, active=active, hides_reports=self.hides_reports)
        with (
            pytest.MonkeyPatch.context() as patches,
            pytest_internals.wrapping_hooks(item.session, unreported),
            without_checks(),
        ):
            # The traceback is not shown, and in other styles it takes longer than the run.
            patches.setattr(item.config.option, "tbstyle", "native")
            patches.setattr(item, "user_properties", list(item.user_properties))
            yield
            if active.error is not None:
                with self.limiting_fixtures(item, active):
                    repair_fixtures(item, active.fixtures)

    def limiting_fixtures(
        self, item: pytest.Item, active: ActiveRun | None
    ) -> contextlib.AbstractContextManager[None]:
        """A context with the time limit for a setup or a teardown. Raises FixtureTookTooLongError."""
        if active is None or active.limit_s is None:
            return contextlib.nullcontext()
        least_s = _LEAST_FIXTURE_S + 2 * self._fixtures_s.get(item.path, 0)
        limit_s = active.choice.timeout_s or max(active.limit_s, least_s)
        return ended_after(limit_s, lambda text: None, FixtureTookTooLongError)

    @pytest.hookimpl(hookwrapper=True, trylast=True)
    def pytest_runtest_setup(self, item: pytest.Item) -> Generator[None, Any, None]:
        """End fixtures that hang."""
        with self.limiting_fixtures(item, self.current):
            yield

    @pytest.hookimpl(hookwrapper=True, trylast=True)
    def pytest_runtest_teardown(self, item: pytest.Item) -> Generator[None, Any, None]:
        """End fixtures that hang, for example because they wait for a worker."""
        with self.limiting_fixtures(item, self.current):
            yield

    @pytest.hookimpl(hookwrapper=True, trylast=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, Any, None]:
        """Count the requests of the test itself, and inject the fault. Those of fixtures are left alone."""
        active = self.current
        if active is None:
            yield
            return
        with injector_in_place(active.point, active.choice, **active.options) as injector:
            active.injector = injector
            with injector.noting_own_errors(), active.watch(injector, lambda: active.error):
                with ended_in_time(injector, active.limit_s):
                    outcome = yield
                active.error = (
                    outcome.excinfo[1]
                    if outcome.excinfo
                    else pytest_internals.unittest_error(item) or active.error
                )
                self.exit_if_forked(active.error)
        if active.limit_s is not None and not isinstance(
            active.error, KeyboardInterrupt | pytest.exit.Exception
        ):
            # Plugins must not repeat this run, or describe its failure.
            outcome.force_result(None)
            pytest_internals.forget_unittest_errors(item)

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item, call: pytest.CallInfo[None]
    ) -> Generator[None, Any, None]:
        """Note the first exception of a run. For a test of unittest, other hooks fill it in."""
        yield
        is_normal = self.current is None or self.current.limit_s is None
        if is_normal and call.when != "call":
            self._fixtures_s[item.path] = max(self._fixtures_s.get(item.path, 0), call.duration)
        if self.current is not None and call.excinfo is not None:
            self.current.error = self.current.error or call.excinfo.value


class _Unreported:
    """The hooks of a test, without those by which its subtests report themselves or start the debugger."""

    def __init__(self, hooks: Any, active: ActiveRun, *, hides_reports: bool) -> None:
        self._hooks = hooks
        self._active = active
        self._hides_reports = hides_reports

    def pytest_runtest_makereport(self, item: pytest.Item, call: pytest.CallInfo[None]) -> Any:
        if call.when == "call" and call.excinfo is not None:
            self._active.error = self._active.error or call.excinfo.value
            return pytest.TestReport.from_item_and_call(item, call)
        if self._hides_reports:
            return _report_hook_without_observers(item.config)(item=item, call=call)
        return self._hooks.pytest_runtest_makereport(item=item, call=call)

    def pytest_fixture_setup(self, fixturedef: Any, request: Any) -> Any:
        self._active.fixtures.append(fixturedef)
        return self._hooks.pytest_fixture_setup(fixturedef=fixturedef, request=request)

    def __getattr__(self, name: str) -> Any:
        is_muted = name in ("pytest_runtest_logreport", "pytest_exception_interact")
        return (lambda **_: None) if is_muted else getattr(self._hooks, name)


def _report_hook_without_observers(config: pytest.Config) -> Any:
    hooks = config.hook.pytest_runtest_makereport.get_hookimpls()
    observers = [hook.plugin for hook in hooks if not hook.function.__module__.startswith(_DECIDING_PLUGINS)]
    return config.pluginmanager.subset_hook_caller("pytest_runtest_makereport", observers)


@contextlib.contextmanager
def without_checks() -> Iterator[None]:
    """A context whose requests the running cluster checks ignore. A check that begins in it is not paused."""
    with pytest.MonkeyPatch.context() as patches:
        for interceptor in EVERYWHERE.interceptors:
            if isinstance(interceptor, Checker):
                patches.setattr(interceptor, "is_paused", True)
        yield


def call_again(item: pytest.Item) -> None:
    """Call the test once more with the fixtures that it has. Its exception is propagated."""
    with pytest_internals.separate_unittest_errors(item):
        item.runtest()
        if error := pytest_internals.unittest_error(item):
            raise error


def without_pytest_timeout(item: pytest.Item) -> None:
    """Stop the timer of pytest-timeout, which would count all runs of a test together."""
    if cancel := getattr(item.config.hook, "pytest_timeout_cancel_timer", None):
        cancel(item=item)
