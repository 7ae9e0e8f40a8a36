"""Runs with a fault for tests in this process, and `try_faults` for those without pytest."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
from collections.abc import Callable, Iterator
from typing import Any

from pyredis_cluster.deployment.waiting import at_once
from pyredis_cluster.finders.engine import RunSpec
from pyredis_cluster.finders.faults import KINDS, OUTAGE_S, checked_kinds
from pyredis_cluster.finders.inject.injector import Injector
from pyredis_cluster.finders.plan.choice import BUDGET, Choice
from pyredis_cluster.finders.points import Point, parse_point
from pyredis_cluster.finders.record.failures import AllowedErrors, TookTooLong
from pyredis_cluster.finders.record.runs import Run
from pyredis_cluster.finders.strict import Campaign
from pyredis_cluster.testing.finding.time_limit import ended_after
from pyredis_cluster.testing.loop_thread import SHARED
from pyredis_cluster.testing.servers.interception import EVERYWHERE


@contextlib.contextmanager
def injecting(point: Point | None, limit_s: float | None, choice: Choice | None = None) -> Iterator[Injector]:
    """A context in which the servers of this process have the fault at `point`, or only count requests.

    After `limit_s` seconds, the main thread gets the exception TookTooLong.
    """
    if choice is None:
        choice = Choice()
    with injector_in_place(point, choice) as injector, ended_in_time(injector, limit_s):
        yield injector


@contextlib.contextmanager
def injector_in_place(
    point: Point | None, choice: Choice, *, finds_lines: bool = False, **options: Any
) -> Iterator[Injector]:
    """A context in which a new injector gets the requests of all servers of this process."""
    if point is None and choice.has_slow_kinds:
        finds_lines = True  # Slow faults are planned once for each call site of the normal run.
    injector = Injector(
        point,
        lambda: [group.deployment for group in list(EVERYWHERE.groups)],
        _hold_calls,
        outage_s=choice.outage_s,
        finds_lines=finds_lines,
        **options,
    )
    SHARED.before_stop = injector.cut_short
    try:
        with connecting_for(point), EVERYWHERE.intercept_with(injector):
            try:
                yield injector
            finally:
                injector.cut_short()
    finally:
        SHARED.before_stop = None
        if injector.loop is not None and SHARED.runs(injector.loop):
            SHARED.run(injector.end())
        injector.close()


@contextlib.contextmanager
def connecting_for(point: Point | None) -> Iterator[None]:
    """A context in which clients connect over TCP if the fault at `point` needs that to be exact."""
    before = SHARED.allows_direct
    if point is not None and point.fault.kind not in KINDS:  # Only the default kinds work without packets.
        SHARED.allows_direct = False
    try:
        yield
    finally:
        SHARED.allows_direct = before


def _hold_calls(resumed: asyncio.Event) -> None:
    """Let the test's calls of servers in the background thread wait, as its requests do."""
    if SHARED.runs(asyncio.get_running_loop()):
        SHARED.reserved_until = resumed


def ended_in_time(injector: Injector, limit_s: float | None) -> contextlib.AbstractContextManager[None]:
    """A context that ends the test and its fault after `limit_s`, as a failure of the injector's run."""
    return ended_after(limit_s, injector.time_out, excused_s=injector.own_time_s)


def try_faults(
    test: Callable[[], object],
    *kinds: str,
    allow_errors: AllowedErrors = False,
    budget: int = BUDGET,
    seed: int = 0,
    timeout_s: float | None = None,
    outage_s: float = OUTAGE_S,
    at: str | None = None,
) -> str:
    """Call `test` once normally, and then once for each of its requests and each kind of fault.

    `test` starts its own servers, or resets them. The other arguments are those of the marker `redis_faults`,
    except `at`, which replays one run from a report. Returns a line that says how many points were tried.
    If kinds beyond the default ones were asked for, lines before that one name those that could not apply.

    Raises AssertionError with the report if a run fails or no fault is tried, and ValueError for a wrong
    argument. Exceptions of the normal run and of a replay are propagated.
    """
    if inspect.iscoroutinefunction(test):
        raise ValueError("the test is asynchronous: pass `lambda: asyncio.run(test())`")
    choice = Choice(kinds, budget=budget, seed=seed, timeout_s=timeout_s, outage_s=outage_s)
    if at:
        return _replay(test, at, choice)
    with injecting(None, limit_s=None, choice=choice) as normal:
        test()
    campaign = Campaign(choice, normal.record())

    async def execute(spec: RunSpec) -> Run:
        errors = []
        with injecting(spec.point, spec.limit_s, choice) as injector:
            try:
                test()
            except (Exception, TookTooLong) as error:
                errors.append(error)
        run = injector.record()
        if errors:
            return run.failed_with(errors.pop(), allow_errors)
        return run

    try:
        at_once(campaign.work(execute))
    except KeyboardInterrupt as interrupt:
        interrupt.add_note(campaign.report(_replay_argument))
        raise
    notes = campaign.notes()
    if campaign.point_count and set(choice.kinds) <= set(KINDS):
        notes = []  # Users' tests compare the released texts for the default kinds, which have no notes.
    if campaign.reported_runs or not campaign.point_count or campaign.has_tried_nothing:
        raise AssertionError(campaign.report(_replay_argument, notes))
    return "\n".join([*notes, campaign.summary()])


def _replay(test: Callable[[], object], point_name: str, choice: Choice) -> str:
    """Call the test once with one fault, and say whether it was reached. Raises ValueError."""
    point = parse_point(point_name)
    checked_kinds([point.fault.kind])  # This refuses the kinds that only the bug search has.
    with injecting(point, limit_s=None, choice=choice) as injector:
        test()
    if injector.record().hit is None:
        return f"{point_name} was not reached"
    return f"{point_name} was replayed"


def _replay_argument(point: Point) -> str:
    return f'at="{point}"'
