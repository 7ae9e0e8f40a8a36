"""Runs pytest tests for the fault `concurrent_call`, which looks for races between two of a test's calls."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Collection, Iterator
from dataclasses import replace
from types import TracebackType
from typing import Final, NamedTuple

import pytest

from pyredis_cluster.finders.engine import RunSpec
from pyredis_cluster.finders.guard.guard import Guard
from pyredis_cluster.finders.guard.policy import RehearsalResult, SideEffectPolicy
from pyredis_cluster.finders.guard.rehearsal import CallId, Rehearsal
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.plan.choice import FaultChoice
from pyredis_cluster.finders.plan.steps import Test
from pyredis_cluster.finders.points import DIFFERING, Obstacle
from pyredis_cluster.finders.project import PROJECT, Role
from pyredis_cluster.finders.record.runs import Injection, Run
from pyredis_cluster.finders.report.interleavings import format_race
from pyredis_cluster.finders.report.texts import sanitize_for_report
from pyredis_cluster.interpreter import real_time
from pyredis_cluster.testing.finding import pytest_internals
from pyredis_cluster.testing.finding.concurrent_calls import PairTracer
from pyredis_cluster.testing.finding.django_tests import flushes_database
from pyredis_cluster.testing.finding.item_runner import ActiveRun, Watch

_NOT_REHEARSED: Final = Obstacle(
    "the tests fail while the search monitors side effects",
    "The tests may depend on timing. Use try_interleavings instead.",
)


class _Permissions(NamedTuple):
    """What the race search may do in one test, according to its rehearsal.

    The rehearsal is a run that only records side effects, such as written files.
    """

    obstacles: dict[CallId, Obstacle | None]
    """For each call, the reason why it must not be repeated, or None if it may be."""
    allows_sql_writes: bool
    """Whether repeated calls may write with SQLAlchemy, because the rehearsal has seen a rollback."""
    rehearsed: RehearsalResult


class PairRuns:
    """Makes the runs that look for a race between two calls of a test.

    Each test first gets a *rehearsal*, a run that records its side effects. Only calls that are safe to
    repeat are then run concurrently. `run_test` runs a test once.
    """

    def __init__(
        self,
        run_test: Callable[[pytest.Item, ActiveRun], ActiveRun],
        caches: Caches,
        harmless_packages: Collection[str],
    ) -> None:
        self._harmless_packages = harmless_packages
        self._run_test = run_test
        self._caches = caches
        self._has_debugged = False
        self._permissions: dict[Test, _Permissions] = {}

    def run(self, item: pytest.Item, spec: RunSpec) -> Run:
        """Search the two calls in `spec` for races, and return a record of the run with the races found.

        It does not matter whether the test itself passes in this run.
        """
        began_s = real_time.monotonic()
        run = self._run_if_safe(item, spec)
        return replace(run, duration_s=real_time.monotonic() - began_s, passwords=spec.test.run.passwords)

    def _run_if_safe(self, item: pytest.Item, spec: RunSpec) -> Run:
        """Search the two calls for races, unless repeating them could have side effects outside the process.

        In that case, return an empty run whose `obstacle` says why the calls were not searched.
        """
        permissions = self._permissions.get(spec.test) or self._rehearse(item, spec)
        if real_time.monotonic() >= spec.end_s:  # The rehearsal was cut short, and must not be reused.
            return Run(injection=Injection(spec.point, obstacle=_NOT_REHEARSED))
        self._permissions[spec.test] = permissions
        for call in spec.calls:
            if obstacle := permissions.obstacles.get((call.location, call.occurrence), DIFFERING):
                return Run(injection=Injection(spec.point, obstacle=obstacle))

        refusals: list[Obstacle] = []
        policy = SideEffectPolicy(
            refusals.append, pytest_internals.base_temp_directory(item.config), permissions.rehearsed
        )
        guard = Guard(
            policy,
            is_flushed=flushes_database(item),
            harmless_packages=self._harmless_packages,
            allows_sql_writes=permissions.allows_sql_writes,
        )
        with guard.install():
            tracer = self._search(item, spec, guard)
        if refusals:  # A call whose side effect was blocked did not run normally, so it proves nothing.
            return Run(injection=Injection(spec.point, obstacle=_reword_as_refusal(refusals[0])))
        was_searched = tracer.obstacle is None or bool(tracer.overlaps)
        later_call = spec.calls[0]
        faulted_request = later_call.requests[0] if was_searched else None
        return Run(
            injection=Injection(spec.point, faulted_request, tracer.obstacle), overlaps=tracer.overlaps
        )

    def _rehearse(self, item: pytest.Item, spec: RunSpec) -> _Permissions:
        """Run the test once to record its side effects, and return which of its calls are safe to repeat."""
        rehearsal = Rehearsal()
        policy = SideEffectPolicy(rehearsal.note_effect, pytest_internals.base_temp_directory(item.config))
        guard = Guard(policy, is_flushed=flushes_database(item), harmless_packages=self._harmless_packages)

        @contextlib.contextmanager
        def watch(*_: object) -> Iterator[None]:
            with rehearsal.trace(), guard.observe_test():
                yield

        with guard.install_for_rehearsal():
            active = self._run_test(item, _build_guarded_run(spec, watch, guard))
        obstacles = dict(rehearsal.obstacles())
        if active.error is not None:  # The test stopped early, so its later side effects are unknown.
            for call, obstacle in obstacles.items():
                if obstacle is None:
                    obstacles[call] = _NOT_REHEARSED
        return _Permissions(obstacles, guard.sqlalchemy.has_seen_rollback, policy.rehearsed)

    def _search(self, item: pytest.Item, spec: RunSpec, guard: Guard) -> PairTracer:
        """Run the test under a `PairTracer`, and return that tracer, which holds the races it has found.

        With `--pdb`, open the debugger for the first race of the session.
        """
        keeps_stack = bool(getattr(item.config.option, "usepdb", False)) and not self._has_debugged
        tracer = PairTracer(spec.calls, self._caches, guard, keeps_stack=keeps_stack)

        @contextlib.contextmanager
        def watch(*_: object) -> Iterator[None]:
            with guard.guard_test(), tracer.trace():
                yield
            if tracer.race_to_debug:
                race, abort_error = tracer.race_to_debug
                self._has_debugged = True
                _debug(item.config, sanitize_for_report(spec.test.run, format_race(race)), abort_error)

        self._run_test(item, _build_guarded_run(spec, watch, guard))
        if tracer.own_error is not None:
            raise tracer.own_error
        return tracer


def _reword_as_refusal(effect: Obstacle) -> Obstacle:
    """Change the subject of a side effect's description from "the tests" to "a repeated call".

    The side effect came only from a call that the search repeated, so the user would not find it in the test.
    """
    return effect._replace(reason=re.sub("^the tests ", "a repeated call would ", effect.reason))


def _build_guarded_run(spec: RunSpec, watch: Watch, guard: Guard) -> ActiveRun:
    """Return the settings for a run without a fault, whose teardown `guard` watches for side effects."""
    return ActiveRun(
        point=None,
        limit_s=spec.limit_s,
        choice=FaultChoice(),
        watch=watch,
        watch_teardown=guard.watch_teardown,
    )


def _debug(config: pytest.Config, text: str, abort_error: BaseException) -> None:
    """Print the race's description `text`, and open the debugger where the race's call was paused.

    `abort_error` is the exception that aborted that call. The debugger starts in its last frame outside the
    Redis client.
    """
    assert abort_error.__traceback__ is not None
    _cut_off_client_frames(abort_error.__traceback__)
    capture = config.pluginmanager.get_plugin("capturemanager")
    with capture.global_and_fixture_disabled() if capture else contextlib.nullcontext():
        config.get_terminal_writer().line(f"\n{text}\n\nCall B has run, and call A is about to continue:")
    pytest_internals.post_mortem(abort_error.__traceback__)


def _cut_off_client_frames(traceback: TracebackType) -> None:
    """Shorten the traceback in place, so that its last frame is in the test or the application."""
    last_kept = traceback
    entry: TracebackType | None = traceback
    while entry is not None:
        if PROJECT.role_of(entry.tb_frame) not in (Role.MACHINERY, Role.CLIENT):
            last_kept = entry
        entry = entry.tb_next
    last_kept.tb_next = None
