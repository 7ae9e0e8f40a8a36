"""Makes the runs of `concurrent_call`, with the tests of pytest."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable, Collection, Iterator
from dataclasses import replace
from types import TracebackType
from typing import Final, NamedTuple

import pytest

from pyredis_cluster.finders.engine import RunSpec
from pyredis_cluster.finders.guard.boundary import RehearsalResult, SideEffectPolicy
from pyredis_cluster.finders.guard.guard import Guard
from pyredis_cluster.finders.guard.rehearsal import CallId, Rehearsal
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.plan.choice import FaultChoice
from pyredis_cluster.finders.plan.steps import Test
from pyredis_cluster.finders.points import DIFFERING, Obstacle
from pyredis_cluster.finders.project import PROJECT, Role
from pyredis_cluster.finders.record.runs import Injection, Run
from pyredis_cluster.finders.report.interleavings import format_race
from pyredis_cluster.finders.report.texts import sanitize_for_report
from pyredis_cluster.server import real_time
from pyredis_cluster.testing.finding import pytest_internals
from pyredis_cluster.testing.finding.concurrent_calls import PairTracer
from pyredis_cluster.testing.finding.django_tests import flushes_database
from pyredis_cluster.testing.finding.item_runner import ActiveRun, Watch

_NOT_REHEARSED: Final = Obstacle(
    "their tests fail while the search watches their effects",
    "They may depend on timing. Check them with try_interleavings.",
)


class _Permissions(NamedTuple):
    """What a test's rehearsal has shown to be safe.

    The rehearsal is a run that only records side effects. `obstacles` maps each call to the reason why it
    must not be repeated, or to None if it may be.
    """

    obstacles: dict[CallId, Obstacle | None]
    allows_sql_writes: bool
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
        """Search two calls of a test for races, and return the record. The test's own result is ignored."""
        began_s = real_time.monotonic()
        run = self._run_if_safe(item, spec)
        return replace(run, duration_s=real_time.monotonic() - began_s, passwords=spec.test.run.passwords)

    def _run_if_safe(self, item: pytest.Item, spec: RunSpec) -> Run:
        """Search the two calls for races, unless repeating them could have side effects outside the process.

        In that case, return a run without a result, whose obstacle names the side effect.
        """
        if spec.test not in self._permissions:
            self._permissions[spec.test] = self._rehearse(item, spec)
        permissions = self._permissions[spec.test]
        for call in spec.calls:
            if obstacle := permissions.obstacles.get((call.location, call.occurrence), DIFFERING):
                return Run(injection=Injection(spec.point, obstacle=obstacle))

        refusals: list[Obstacle] = []
        boundary = SideEffectPolicy(
            refusals.append, pytest_internals.base_temp_directory(item.config), permissions.rehearsed
        )
        guard = Guard(
            boundary,
            is_flushed=flushes_database(item),
            harmless_packages=self._harmless_packages,
            allows_sql_writes=permissions.allows_sql_writes,
        )
        with guard.install():
            pair = self._search(item, spec, guard)
        if refusals:  # A call that was ended by force proves nothing.
            return Run(injection=Injection(spec.point, obstacle=_reword_as_refusal(refusals[0])))
        was_searched = pair.obstacle is None or bool(pair.overlaps)
        later_call = spec.calls[0]
        faulted_request = later_call.requests[0] if was_searched else None
        return Run(injection=Injection(spec.point, faulted_request, pair.obstacle), overlaps=pair.overlaps)

    def _rehearse(self, item: pytest.Item, spec: RunSpec) -> _Permissions:
        """Run the test as it is, record its side effects, and return which calls are safe to repeat."""
        rehearsal = Rehearsal()
        boundary = SideEffectPolicy(rehearsal.note_effect, pytest_internals.base_temp_directory(item.config))
        guard = Guard(boundary, is_flushed=flushes_database(item), harmless_packages=self._harmless_packages)

        @contextlib.contextmanager
        def watch(*_: object) -> Iterator[None]:
            with rehearsal.trace(), guard.observe_test():
                yield

        with guard.install_for_rehearsal():
            active = self._run_test(item, _build_guarded_run(spec, watch, guard))
        obstacles = dict(rehearsal.obstacles())
        if active.error is not None:  # The rest of the test was not seen.
            for call, obstacle in obstacles.items():
                if obstacle is None:
                    obstacles[call] = _NOT_REHEARSED
        return _Permissions(obstacles, guard.sqlalchemy.has_seen_rollback, boundary.rehearsed)

    def _search(self, item: pytest.Item, spec: RunSpec, guard: Guard) -> PairTracer:
        """Run the test with a tracer that overlaps the pair. With `--pdb`, debug the first race."""
        keeps_stack = bool(getattr(item.config.option, "usepdb", False)) and not self._has_debugged
        pair = PairTracer(spec.calls, self._caches, guard, keeps_stack=keeps_stack)

        @contextlib.contextmanager
        def watch(*_: object) -> Iterator[None]:
            with guard.guard_test(), pair.trace():
                yield
            if pair.stopped:
                race, stop = pair.stopped
                self._has_debugged = True
                _debug(item.config, sanitize_for_report(spec.test.run, format_race(race)), stop)

        self._run_test(item, _build_guarded_run(spec, watch, guard))
        if pair.own_error is not None:
            raise pair.own_error
        return pair


def _reword_as_refusal(effect: Obstacle) -> Obstacle:
    """Change the subject of a side effect's description from "their tests" to "an extra call".

    The side effect came only from a call that the search repeated, so the user would not find it in the test.
    """
    return effect._replace(reason=re.sub("^their tests ", "an extra call would ", effect.reason))


def _build_guarded_run(spec: RunSpec, watch: Watch, guard: Guard) -> ActiveRun:
    """Return the settings for a run without a fault, whose teardown `guard` watches for side effects."""
    return ActiveRun(
        point=None,
        limit_s=spec.limit_s,
        choice=FaultChoice(),
        watch=watch,
        watch_teardown=guard.watch_teardown,
    )


def _debug(config: pytest.Config, text: str, stopped: BaseException) -> None:
    """Open the debugger in the paused call, at its last frame outside the client."""
    assert stopped.__traceback__ is not None
    _cut_off_client_frames(stopped.__traceback__)
    capture = config.pluginmanager.get_plugin("capturemanager")
    with capture.global_and_fixture_disabled() if capture else contextlib.nullcontext():
        config.get_terminal_writer().line(f"\n{text}\n\nB has run, and A is about to go on:")
    pytest_internals.post_mortem(stopped.__traceback__)


def _cut_off_client_frames(traceback: TracebackType) -> None:
    """Let the traceback end at its last frame in the test or the application."""
    last = traceback
    entry: TracebackType | None = traceback
    while entry is not None:
        if PROJECT.role_of(entry.tb_frame) not in (Role.MACHINERY, Role.CLIENT):
            last = entry
        entry = entry.tb_next
    last.tb_next = None
