"""A fault at every request in a run of pytest: repeats a test with fresh fixtures, and reports it once."""

from __future__ import annotations

import os
import shlex
from collections.abc import Generator, Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple

import pytest
from _pytest.runner import runtestprotocol

from pyredis_cluster.deployment.events.request_texts import counted
from pyredis_cluster.finders.callers import from_here
from pyredis_cluster.finders.fault_runs.campaign import Campaign, Choice, condition_of, notes_on
from pyredis_cluster.finders.fault_runs.outcomes import AllowedErrors, Run
from pyredis_cluster.finders.fault_runs.points import Point, parse_point
from pyredis_cluster.testing.finding.fault_block import connecting_for, injecting

MARKER: Final = "redis_faults"
_POOL_FIXTURES: Final = frozenset({"_redis_pool", "_reset_application_servers"})
"""A test has one of these fixtures if it gets servers from the plugin."""
_MARKER_OPTIONS: Final = ("allow_errors", "budget", "seed", "timeout_s", "outage_s")


class _Tally(NamedTuple):
    """What the summary says of one test. Its report has this as a dictionary, which xdist can send."""

    tried_count: int
    point_count: int
    summary: str
    is_notable: bool
    chosen_kinds: Sequence[str] = ()
    possible_kinds: Sequence[str] = ()


class _Attempt:
    """One run of a test through pytest, from the setup of its fixtures to their teardown."""

    def __init__(self, point: Point | None, limit_s: float | None, choice: Choice) -> None:
        self.limit_s = limit_s
        self.choice = choice
        self.run = Run(point)
        self.error: BaseException | None = None
        self.reports: list[pytest.TestReport] = []


class FaultHooks:
    """The plugin for the marker `redis_faults` and the options `--redis-fault…`. Raises UsageError."""

    def __init__(self, config: pytest.Config) -> None:
        option = config.option
        self._is_for_all = option.redis_faults or option.redis_fault_at
        given = {
            "budget": option.redis_fault_budget,
            "seed": option.redis_fault_seed,
            "outage_s": option.redis_fault_outage,
        }
        self._overrides = {name: value for name, value in given.items() if value is not None}
        try:
            kinds = option.redis_fault_kinds.split(",") if option.redis_fault_kinds else ()
            self._default = Choice(kinds, **self._overrides)
            self._replayed = parse_point(option.redis_fault_at) if option.redis_fault_at else None
        except ValueError as error:
            raise pytest.UsageError(f"--redis-faults: {error}") from None
        self._attempt: _Attempt | None = None

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self, item: pytest.Item, nextitem: pytest.Item | None) -> bool | None:
        """Make all runs of a test that gets faults. Returns None for any other test."""
        marker = item.get_closest_marker(MARKER)
        has_servers = not _POOL_FIXTURES.isdisjoint(getattr(item, "fixturenames", ()))
        if marker is None and not (self._is_for_all and has_servers):
            return None
        item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
        reports = self._run_all(item, marker)
        # The runs have kept the fixtures of wider scopes. End those that the next test does not share.
        ending = pytest.CallInfo.from_call(
            lambda: item.session._setupstate.teardown_exact(nextitem), "teardown", reraise=KeyboardInterrupt
        )
        if ending.excinfo is not None:
            reports[-1] = pytest.TestReport.from_item_and_call(item, ending)
        for report in reports:
            item.ihook.pytest_runtest_logreport(report=report)
        item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
        return True

    def _run_all(self, item: pytest.Item, marker: pytest.Mark | None) -> list[pytest.TestReport]:
        try:
            choice, allowed = self._choice_of(marker)
        except ValueError as error:
            reports = self._run(item, None, None, self._default).reports
            if len(reports) == 3 and reports[1].passed:
                reports[1] = _failed(item, reports[1], f"{MARKER}: {error}")
            return reports
        if self._replayed is not None:
            return self._replay(item, self._replayed, choice)
        return self._try_all(item, choice, allowed, is_marked=marker is not None)

    def _replay(self, item: pytest.Item, point: Point, choice: Choice) -> list[pytest.TestReport]:
        attempt = self._run(item, point, None, choice)
        run = attempt.run
        outcome = f"{'passes' if attempt.error is None else 'fails'} {condition_of(run)}"
        summary = "; ".join([outcome, *map(str, run.waiters)])
        vars(attempt.reports[-1])[MARKER] = _Tally(int(run.hit is not None), 1, summary, True)._asdict()
        return attempt.reports

    def _try_all(
        self, item: pytest.Item, choice: Choice, allowed: AllowedErrors, *, is_marked: bool
    ) -> list[pytest.TestReport]:
        first = self._run(item, None, None, choice)
        if first.error is not None or len(first.reports) != 3:
            return first.reports
        setup, call, teardown = first.reports
        campaign = Campaign(choice, first.run, call.duration)
        for point in campaign.next_runs():
            with pytest.MonkeyPatch.context() as patches:
                # The traceback is not shown, and in other styles it takes longer than the run.
                patches.setattr(item.config.option, "tbstyle", "native")
                attempt = self._run(item, point, campaign.limit_for(point), choice)
            if attempt.error is not None and not isinstance(attempt.error, pytest.skip.Exception):
                attempt.run.fail_with(attempt.error, allowed)
            campaign.add(attempt.run)
            call.duration += sum(report.duration for report in attempt.reports)
        if campaign.failed_count or (is_marked and choice.budget and not campaign.point_count):
            command = f"pytest {_argument_for(item)}"
            if "outage_s" in self._overrides:
                command += f" --redis-fault-outage={choice.outage_s:g}"
            call = _failed(item, call, campaign.report(lambda point: f"{command} --redis-fault-at={point}"))
        is_partial = campaign.tried_count < campaign.point_count
        counts, kinds = (campaign.tried_count, campaign.point_count), (choice.kinds, campaign.possible_kinds)
        vars(teardown)[MARKER] = _Tally(*counts, campaign.summary(), is_partial, *kinds)._asdict()
        return [setup, call, teardown]

    def _choice_of(self, marker: pytest.Mark | None) -> tuple[Choice, AllowedErrors]:
        """The points to try, and the errors that are allowed. Raises ValueError."""
        options = dict(marker.kwargs) if marker is not None else {}
        for name in options:
            if name not in _MARKER_OPTIONS:
                raise ValueError(f"there is no option {name!r}, but {', '.join(_MARKER_OPTIONS)}")
        allowed = options.pop("allow_errors", False)
        classes = allowed if isinstance(allowed, tuple) else (allowed,)
        if not isinstance(allowed, bool) and not all(isinstance(each, type) for each in classes):
            raise ValueError(
                f"allow_errors {allowed!r}: it is True, a class of exceptions, or a tuple of them"
            )
        if options.get("budget") != 0:  # A test that has opted out stays out.
            options |= self._overrides
        kinds = marker.args if marker is not None and marker.args else self._default.kinds
        return replace(self._default, kinds=kinds, **options), allowed

    def _run(self, item: pytest.Item, point: Point | None, limit_s: float | None, choice: Choice) -> _Attempt:
        attempt = self._attempt = _Attempt(point, limit_s, choice)
        item._report_sections.clear()
        if getattr(item, "cls", None) is not None and "_instance" in vars(item):
            # A method gets a new object of its class.
            del vars(item)["_instance"]
            vars(item)["_obj"] = None
        try:
            with connecting_for(point):
                # With the parent as the next item, only the fixtures of the function's scope are torn down.
                attempt.reports = runtestprotocol(item, log=False, nextitem=item.parent)  # type: ignore[arg-type]
        finally:
            self._attempt = None
        return attempt

    @pytest.hookimpl(hookwrapper=True, trylast=True)
    def pytest_runtest_call(self) -> Generator[None, Any, None]:
        """Count the requests of the test itself, and inject the fault. Those of fixtures are left alone."""
        attempt = self._attempt
        if attempt is None:
            yield
            return
        with injecting(attempt.run.point, attempt.limit_s, attempt.choice) as attempt.run:
            yield

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_makereport(self, call: pytest.CallInfo[None]) -> Generator[None, Any, None]:
        """Note the first exception of a run. For a test of unittest, other hooks fill it in."""
        yield
        if self._attempt is not None and self._attempt.error is None and call.excinfo is not None:
            self._attempt.error = call.excinfo.value


def _argument_for(item: pytest.Item) -> str:
    """The word of a command line in the present directory that selects the test."""
    path, separator, name = item.nodeid.partition("::")
    return shlex.quote(from_here(str(item.config.rootpath / path)).replace(os.sep, "/") + separator + name)


def _failed(item: pytest.Item, passed: pytest.TestReport, text: str) -> pytest.TestReport:
    """A report that replaces `passed`. It is made by the usual hooks, so that `xfail` applies."""
    vars(item)["funcargs"] = {}

    def fail() -> None:
        raise pytest.fail.Exception(text, pytrace=False) from None

    call = pytest.CallInfo.from_call(fail, "call")
    report: pytest.TestReport = item.ihook.pytest_runtest_makereport(item=item, call=call)
    report.sections, report.duration = [], passed.duration
    return report


def write_summary(terminal: Any, reports: list[pytest.TestReport]) -> None:
    """Show how many points were tried. A test gets a line if that were not all of them, or with `-v`."""
    terminal.section("Redis faults")
    tallies = [_Tally(**vars(report)[MARKER]) for report in reports]
    for report, tally in zip(reports, tallies, strict=True):
        if tally.is_notable or terminal.verbosity > 0:
            terminal.line(f"{report.nodeid}: {tally.summary}")
    chosen = {kind for tally in tallies for kind in tally.chosen_kinds}
    possible = {kind for tally in tallies for kind in tally.possible_kinds}
    for note in notes_on(chosen, possible, for_run=False):
        terminal.line(note)
    tried_count = sum(tally.tried_count for tally in tallies)
    point_count = sum(tally.point_count for tally in tallies)
    terminal.line(
        f"{tried_count} of {counted(point_count, 'point')} tried in {counted(len(reports), 'test')}."
    )
