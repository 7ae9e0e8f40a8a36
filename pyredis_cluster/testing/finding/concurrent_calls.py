"""Stops a test at one of its calls, and looks for a race between that call and a second one."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import re
import sys
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from types import FrameType
from typing import Any, Final, NamedTuple

from pyredis_cluster.deployment.waiting import at_once
from pyredis_cluster.finders.guard.guard import Guard
from pyredis_cluster.finders.guard.surroundings import Surroundings
from pyredis_cluster.finders.inject.invocations import (
    arguments_of,
    decorated_code,
    invocation_of,
    is_decorator,
    rewinder_of,
    shared_state,
    thread_settings,
    with_own_clients,
)
from pyredis_cluster.finders.inject.stage import Stage
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.races import Race
from pyredis_cluster.finders.points import DIFFERING, NotReachedError, Obstacle
from pyredis_cluster.finders.project import PROJECT, Role
from pyredis_cluster.finders.race_search import NOT_SERIAL, find_races
from pyredis_cluster.finders.record.gates import GATE, gated
from pyredis_cluster.finders.record.runs import Call, Overlap
from pyredis_cluster.finders.record.spans import Span
from pyredis_cluster.finders.record.tracer import Tracer
from pyredis_cluster.finders.senders import frames_from
from pyredis_cluster.testing.finding.saved_data import saved_data
from pyredis_cluster.testing.loops import current_loop
from pyredis_cluster.testing.servers.interception import EVERYWHERE

_TIMEOUT_S: Final = 1.5
OTHER_SURROUNDINGS: Final = Obstacle(
    "the test changes patches, settings or contexts between their calls",
    "Add a test that makes both calls under the same conditions.",
)
_DECORATED: Final = Obstacle(
    "they cannot be repeated with their decorators", "Check them with try_interleavings."
)


class _Start(NamedTuple):
    """A call that is about to run, and the functions that restore its arguments and the servers' data."""

    invocation: partial[Any]
    rewind: Callable[[], None]
    restore: Callable[[], None]


class PairTracer(Tracer):
    """Waits for a `pair` of calls from the normal run, the later one first. Then the test goes on as usual.

    A blocking pair runs within the trace function. That cannot await, so an asynchronous pair runs in a task
    of its own, while this `Gate` holds the first request of the test's call.
    """

    def __init__(self, pair: Sequence[Call], caches: Caches, guard: Guard, *, keeps_stack: bool) -> None:
        super().__init__()
        self._pair, self._caches, self._keeps_stack = pair, caches, keeps_stack
        self._blocks_loop = any(call.blocks_loop for call in pair)
        self._guard = guard
        self._packages = _packages_of(pair)
        self._test_frames: dict[Span, FrameType] = {}
        """The running functions of test files, in any thread or task."""
        self._surroundings: Surroundings | None = None
        """Those at the end of the earlier call."""
        self._apply_thread_settings: Callable[[], None] = lambda: None
        self._starts: dict[Call, _Start] = {}
        self._cleanup = contextlib.ExitStack()
        """Undoes the search at the latest when the test ends, since the time limit may abandon its task."""
        self._due: list[tuple[asyncio.AbstractEventLoop, contextvars.Context]] = []
        self._searching: Future[None] | None = None
        self.obstacle: Obstacle | None = DIFFERING
        self._races: dict[object, Race] = {}
        self._shares_state = False
        self.own_error: Exception | None = None
        self.stopped: tuple[Race, BaseException] | None = None
        """With `keeps_stack`, a race, and an exception from where its paused call was about to go on."""

    @property
    def overlaps(self) -> tuple[Overlap, ...]:
        """The records of the races that were found."""
        return tuple(race.overlap._replace(shares_state=self._shares_state) for race in self._races.values())

    @contextlib.contextmanager
    def tracing(self) -> Iterator[None]:
        with super().tracing(), self._cleanup:
            yield

    def _on_call(self, frame: FrameType, event: str = "", argument: object = None) -> Any:
        if self.is_on and is_decorator(frame) and (call := self._call_within(frame)):
            self._begin(call, frame)
        return super()._on_call(frame, event, argument)

    def _call_within(self, decorator: FrameType) -> Call | None:
        """The call of the pair that the frame of a decorator is about to make, if any."""
        code = decorated_code(decorator)
        if code is None or self.running:
            return None
        for call in self._pair:
            if call.place is None or call in self._starts:
                continue
            is_next = call.occurrence == self._occurrences[call.place] + 1
            has_name = call.place.function.endswith(f"::{code.co_qualname}")
            if is_next and has_name and call.place.line.endswith(f":{code.co_firstlineno}"):
                return call
        return None

    def watch(self, span: Span, frame: FrameType) -> Any:
        call = self._call_of(span)
        if call is not None and call not in self._starts:
            if frame.f_back is not None and is_decorator(frame.f_back):
                self.is_on, self.obstacle = False, _DECORATED
            else:
                self._begin(call, frame)
        if not self.is_on:
            return None
        if span.role <= Role.HELPER:
            self._test_frames[span] = frame
        return super().watch(span, frame)

    def note_end(self, span: Span, frame: FrameType) -> None:
        self._test_frames.pop(span, None)
        if (call := self._call_of(span)) is not None:
            arguments = arguments_of(self._starts[call].invocation)
            self._surroundings = Surroundings(self._frames_around(frame), arguments)

    def _call_of(self, span: Span) -> Call | None:
        identity = span.place, span.facts["occurrence"]
        return next((call for call in self._pair if (call.place, call.occurrence) == identity), None)

    def _frames_around(self, frame: FrameType) -> list[FrameType]:
        callers = frames_from(frame.f_back)
        in_tests = [each for each in callers if PROJECT.file_of(each).role in (Role.TEST, Role.HELPER)]
        return [*in_tests, *self._test_frames.values()]

    def _begin(self, call: Call, frame: FrameType) -> None:
        """Note the start of one of the two calls. At the later one, begin the search."""
        invocation = with_own_clients(invocation_of(frame), blocks_loop=self._blocks_loop)
        restore = self._cleanup.enter_context(saved_data())
        self._starts[call] = _Start(invocation, rewinder_of([invocation], self._packages), restore)
        if not all(each in self._starts for each in self._pair):
            return
        self.is_on = False
        self.obstacle = self._obstacle_at(frame)
        if self.obstacle is not None:
            return
        self.obstacle = NOT_SERIAL  # unless the search gets to its end
        self._apply_thread_settings = thread_settings()
        if self._blocks_loop or not self._pair[0].is_async:
            sys.settrace(None)
            # Within a trace function, Python would not call the guard's profile function.
            sys.call_tracing(at_once, (self._search(in_tasks=False),))
        elif loop := current_loop():
            self._due.append((loop, contextvars.copy_context()))
            GATE.set(self)

    def _obstacle_at(self, frame: FrameType) -> Obstacle | None:
        """Why the pair must not run at the place of this frame; None if it may."""
        is_moved = len(self._starts) > 1
        if is_moved and not (
            self._surroundings and self._surroundings.are_unchanged(self._frames_around(frame))
        ):
            return OTHER_SURROUNDINGS
        return self._guard.network.unwatched_connection()

    def wait(self) -> None:
        if current_loop() is None and (searching := self._search_to_wait_for()):
            searching.result()

    async def wait_in_task(self) -> None:
        if searching := self._search_to_wait_for():
            await asyncio.wrap_future(searching)

    def _search_to_wait_for(self) -> Future[None] | None:
        """The test's call waits. Behind a socket, it is known only by being the first to send."""
        if self._due:
            loop, context = self._due.pop()
            self._searching = context.run(asyncio.run_coroutine_threadsafe, self._search(in_tasks=True), loop)
            return self._searching
        return self._searching if GATE.get() is self else None

    def _call(self, call: Call) -> Any:
        invocation = with_own_clients(self._starts[call].invocation, blocks_loop=self._blocks_loop)
        self._apply_thread_settings()
        if not (call.is_async and self._blocks_loop):
            return invocation()
        with ThreadPoolExecutor(1) as thread:  # Such calls can only overlap in two loops, as in two workers.
            return thread.submit(contextvars.copy_context().run, lambda: asyncio.run(invocation())).result()

    def _reset_to(self, call: Call) -> None:
        self._starts[call].restore()
        for each in (*self._pair, call):
            self._starts[each].rewind()

    async def _search(self, *, in_tasks: bool) -> None:
        stage = Stage(
            [partial(self._call, call) for call in self._pair],
            _TIMEOUT_S,
            is_async=in_tasks,
            usual=self._pair,
        )
        with self._cleanup as cleanup:
            invocations = [start.invocation for start in self._starts.values()]
            cleanup.callback(rewinder_of(invocations, self._packages))
            cleanup.callback(self._apply_thread_settings)
            cleanup.callback(self._starts[self._pair[0]].restore)
            cleanup.enter_context(gated(stage))
            cleanup.enter_context(EVERYWHERE.by(stage))
            cleanup.enter_context(self._guard.refusing())
            try:
                self.obstacle = await self._from_each_start(stage)
            except Exception as error:
                self.own_error = error

    async def _from_each_start(self, stage: Stage) -> Obstacle | None:
        """Search from the data before the later call, and from the data before the earlier one."""
        obstacle, starts = None, list(dict.fromkeys(self._pair))
        invocations = [self._starts[call].invocation for call in self._pair]
        for start in starts:
            stage.reset = partial(self._reset_to, start)
            stage.reset()
            before = shared_state(*invocations)
            try:
                usual = {number: call for number, call in enumerate(self._pair) if call is start}
                await find_races(stage, range(len(starts)), usual, self._caches, self._races)
            except NotReachedError as error:
                obstacle = error.obstacle
            after = shared_state(*invocations)
            self._shares_state |= any(after.get(name, value) != value for name, value in before.items())
            if self._keeps_stack and self._races and not self.stopped:
                race = max(self._races.values(), key=lambda each: each.is_harmful)
                self.stopped = (race, stop) if (stop := await _stop_in(stage, race.overlap)) else None
        return obstacle


def _packages_of(calls: Sequence[Call]) -> set[str]:
    """The top-level packages whose code sends the requests of these calls."""
    functions = {sent.caller.function for call in calls for sent in call.requests}
    return {re.split(r"[/.]", function)[0] for function in functions}


async def _stop_in(stage: Stage, overlap: Overlap) -> BaseException | None:
    """Repeat a race, and end the paused call with an exception when it is about to go on."""
    paused, calls = overlap.paused, overlap.runs[0].calls
    turns = [(each.requests[0].number, at) for at in (0, 1) for each in calls[at].operations if each.requests]
    plan = [at for _, at in sorted(turns)]
    async with stage.played(plan, stop_at=plan.index(paused, plan.index(1 - paused))) as play:
        return play.actors[paused].error
