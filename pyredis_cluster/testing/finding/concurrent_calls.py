"""Stops a test at one of its calls, and looks for a race between that call and a second one."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from types import FrameType
from typing import Any, Final, NamedTuple

from pyredis_cluster.deployment.waiting import at_once
from pyredis_cluster.finders.inject.invocations import (
    invocation_of,
    rewinder_of,
    shared_state,
    with_own_clients,
)
from pyredis_cluster.finders.inject.stage import Stage
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.races import Race
from pyredis_cluster.finders.points import DIFFERING, NotReachedError, Obstacle
from pyredis_cluster.finders.race_search import NOT_SERIAL, find_races
from pyredis_cluster.finders.record.gates import GATE, gated
from pyredis_cluster.finders.record.runs import Call, Overlap
from pyredis_cluster.finders.record.spans import Span
from pyredis_cluster.finders.record.tracer import Tracer
from pyredis_cluster.testing.finding.saved_data import saved_data
from pyredis_cluster.testing.loops import current_loop
from pyredis_cluster.testing.servers.interception import EVERYWHERE

_TIMEOUT_S: Final = 1.5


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

    def __init__(self, pair: Sequence[Call], caches: Caches, *, keeps_stack: bool) -> None:
        super().__init__()
        self._pair, self._caches, self._keeps_stack = pair, caches, keeps_stack
        self._blocks_loop = any(call.blocks_loop for call in pair)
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

    def watch(self, span: Span, frame: FrameType) -> Any:
        for call in set(self._pair):
            if (call.place, call.occurrence) == (span.place, span.facts["occurrence"]):
                invocation = with_own_clients(invocation_of(frame), blocks_loop=self._blocks_loop)
                self._starts[call] = _Start(
                    invocation, rewinder_of([invocation]), self._cleanup.enter_context(saved_data())
                )
        if not all(call in self._starts for call in self._pair):
            return super().watch(span, frame)
        self.is_on, self.obstacle = False, NOT_SERIAL  # unless the search gets to its end
        if self._blocks_loop or not self._pair[0].is_async:
            at_once(self._search(in_tasks=False))
        elif loop := current_loop():
            self._due.append((loop, contextvars.copy_context()))
            GATE.set(self)
        return None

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
            cleanup.callback(rewinder_of(start.invocation for start in self._starts.values()))
            cleanup.callback(self._starts[self._pair[0]].restore)
            cleanup.enter_context(gated(stage))
            cleanup.enter_context(EVERYWHERE.by(stage))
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


async def _stop_in(stage: Stage, overlap: Overlap) -> BaseException | None:
    """Repeat a race, and end the paused call with an exception when it is about to go on."""
    paused, calls = overlap.paused, overlap.runs[0].calls
    turns = [(each.requests[0].number, at) for at in (0, 1) for each in calls[at].operations if each.requests]
    plan = [at for _, at in sorted(turns)]
    async with stage.played(plan, stop_at=plan.index(paused, plan.index(1 - paused))) as play:
        return play.actors[paused].error
