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
from pyredis_cluster.finders.guard.patch_snapshot import PatchSnapshot
from pyredis_cluster.finders.inject.invocations import (
    all_arguments,
    capture_invocation,
    capture_thread_settings,
    copy_test_clients,
    decorated_code,
    is_decorator,
    shared_state,
    snapshot_arguments,
)
from pyredis_cluster.finders.inject.stage import CallScheduler
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.races import Race
from pyredis_cluster.finders.points import DIFFERING, NotReachedError, Obstacle
from pyredis_cluster.finders.project import PROJECT, Role
from pyredis_cluster.finders.race_search import NOT_SERIAL, find_races
from pyredis_cluster.finders.record.gates import GATE, install_gates
from pyredis_cluster.finders.record.runs import Call, PairEvidence
from pyredis_cluster.finders.record.spans import Span
from pyredis_cluster.finders.record.tracer import Tracer
from pyredis_cluster.finders.senders import frames_from
from pyredis_cluster.testing.finding.saved_data import save_data
from pyredis_cluster.testing.loops import current_loop
from pyredis_cluster.testing.servers.interception import EVERYWHERE

_TIMEOUT_S: Final = 1.5
OTHER_PATCHES: Final = Obstacle(
    "the test changes patches, settings or contexts between their calls",
    "Add a test that makes both calls under the same conditions.",
)
_DECORATED: Final = Obstacle(
    "they cannot be repeated with their decorators", "Check them with try_interleavings."
)


class _Start(NamedTuple):
    """What is needed to repeat a call from its beginning.

    `invocation` is the function with its arguments. `rewind` restores the content of those arguments, and
    `restore` the servers' data.
    """

    invocation: partial[Any]
    rewind: Callable[[], None]
    restore: Callable[[], None]


class PairTracer(Tracer):
    """Runs a test up to the later call of a `pair`, searches the two calls for races, and lets it go on.

    Blocking calls are searched right inside the trace function. That function cannot await, so asynchronous
    calls are searched in a separate task, while this object, as a `Gate`, makes the test's own call wait.
    """

    def __init__(self, pair: Sequence[Call], caches: Caches, guard: Guard, *, keeps_stack: bool) -> None:
        super().__init__()
        self._pair = pair
        self._later_call = pair[0]
        self._caches = caches
        self._keeps_stack = keeps_stack
        self._blocks_loop = any(call.blocks_loop for call in pair)
        self._guard = guard
        self._packages = _sending_packages(pair)
        self._test_frames: dict[Span, FrameType] = {}
        """The running functions of test files, in any thread or task."""
        self._patch_snapshot: PatchSnapshot | None = None
        """The test's patches, settings and contexts at the end of the earlier call."""
        self._apply_thread_settings: Callable[[], None] = lambda: None
        self._starts: dict[Call, _Start] = {}
        self._cleanup = contextlib.ExitStack()
        """Undoes the search at the latest when the test ends, since the time limit may abandon its task."""
        self._due: list[tuple[asyncio.AbstractEventLoop, contextvars.Context]] = []
        """The loop and context for an asynchronous search, until the next request starts it."""
        self._searching: Future[None] | None = None
        self.obstacle: Obstacle | None = DIFFERING
        self._races: dict[object, Race] = {}
        self._shares_state = False
        self.own_error: Exception | None = None
        self.stopped: tuple[Race, BaseException] | None = None
        """With `keeps_stack`, a race, and an exception from where its paused call was about to go on."""

    @property
    def overlaps(self) -> tuple[PairEvidence, ...]:
        """The records of the races that were found."""
        return tuple(race.overlap._replace(shares_state=self._shares_state) for race in self._races.values())

    @contextlib.contextmanager
    def trace(self) -> Iterator[None]:
        with super().trace(), self._cleanup:
            yield

    def _on_call(self, frame: FrameType, event: str = "", argument: object = None) -> Any:
        """Handle a starting frame like `Tracer`, but also notice a decorator such as `@transaction.atomic`.

        If it wraps one of the two calls, that call is captured here, so that its repetitions include the
        decorator.
        """
        if self.is_on and is_decorator(frame) and (call := self._find_decorated_call(frame)):
            self._begin_call(call, frame)
        return super()._on_call(frame, event, argument)

    def _find_decorated_call(self, decorator: FrameType) -> Call | None:
        """Return the call of the pair that the frame of a decorator is about to make, if any."""
        code = decorated_code(decorator)
        if code is None or self.running:
            return None
        for call in self._pair:
            if call.location is None or call in self._starts:
                continue
            is_next = call.occurrence == self._occurrences[call.location] + 1
            has_name = call.location.function.endswith(f"::{code.co_qualname}")
            if is_next and has_name and call.location.line.endswith(f":{code.co_firstlineno}"):
                return call
        return None

    def watch(self, span: Span, frame: FrameType) -> Any:
        """Note the start of a function, which may be a call of the pair. Returns its trace function."""
        call = self._find_paired_call(span)
        if call is not None and call not in self._starts:
            if frame.f_back is not None and is_decorator(frame.f_back):
                # `_on_call` has missed the decorator, so a repetition would bypass it.
                self.is_on = False
                self.obstacle = _DECORATED
            else:
                self._begin_call(call, frame)
        if not self.is_on:
            return None
        if span.role <= Role.HELPER:
            self._test_frames[span] = frame
        return super().watch(span, frame)

    def note_end(self, span: Span, frame: FrameType) -> None:
        """Note the end of a function. If it is a call of the pair, snapshot the test's patches."""
        self._test_frames.pop(span, None)
        if (call := self._find_paired_call(span)) is not None:
            arguments = all_arguments(self._starts[call].invocation)
            self._patch_snapshot = PatchSnapshot(self._test_code_frames(frame), arguments)

    def _find_paired_call(self, span: Span) -> Call | None:
        """Return the call of the pair that this span corresponds to, or None."""
        identity = span.location, span.facts["occurrence"]
        return next((call for call in self._pair if (call.location, call.occurrence) == identity), None)

    def _test_code_frames(self, frame: FrameType) -> list[FrameType]:
        """Return the test code's frames above this frame, and those in other threads and tasks."""
        callers = frames_from(frame.f_back)
        in_tests = [caller for caller in callers if PROJECT.file_of(caller).role in (Role.TEST, Role.HELPER)]
        return [*in_tests, *self._test_frames.values()]

    def _begin_call(self, call: Call, frame: FrameType) -> None:
        """Save the arguments and the servers' data at the start of one of the two calls.

        If it is the later one, also start the race search, or schedule it if the calls are asynchronous.
        """
        invocation = copy_test_clients(capture_invocation(frame), blocks_loop=self._blocks_loop)
        restore = self._cleanup.enter_context(save_data())
        self._starts[call] = _Start(invocation, snapshot_arguments([invocation], self._packages), restore)
        if any(paired not in self._starts for paired in self._pair):
            return
        self.is_on = False
        self.obstacle = self._find_obstacle(frame)
        if self.obstacle is not None:
            return
        self.obstacle = NOT_SERIAL  # unless the search gets to its end
        self._apply_thread_settings = capture_thread_settings()
        if self._blocks_loop or not self._later_call.is_async:
            sys.settrace(None)
            # Within a trace function, Python would not call the guard's profile function.
            sys.call_tracing(at_once, (self._search(in_tasks=False),))
        elif loop := current_loop():
            self._due.append((loop, contextvars.copy_context()))
            GATE.set(self)

    def _find_obstacle(self, frame: FrameType) -> Obstacle | None:
        """Return why it is unsafe to repeat the two calls at this point of the test, or None.

        The test's mocks may have changed since the earlier call, or compiled code may have an outside
        connection.
        """
        is_moved = len(self._starts) > 1  # Otherwise, a call is paired with itself where it stands.
        if is_moved and not self._has_same_patches(frame):
            return OTHER_PATCHES
        return self._guard.find_unwatched_connection()

    def _has_same_patches(self, frame: FrameType) -> bool:
        """Return whether the earlier call has ended, and no patch, setting or context changed since."""
        if self._patch_snapshot is None:
            return False
        return self._patch_snapshot.is_unchanged(self._test_code_frames(frame))

    def wait(self) -> None:
        """Hold a blocking request until the search is over, unless that would block an event loop."""
        if current_loop() is None and (searching := self._start_search_if_due()):
            searching.result()

    async def wait_in_task(self) -> None:
        """Hold an asynchronous request until the search is over."""
        if searching := self._start_search_if_due():
            await asyncio.wrap_future(searching)

    def _start_search_if_due(self) -> Future[None] | None:
        """Start the scheduled race search of asynchronous calls, when the first request is about to be sent.

        Return the search's future if the sender must wait for it, or else None. Only the test's own call
        waits. If that call runs behind a socket, it is recognized by being the first to send.
        """
        if self._due:
            loop, context = self._due.pop()
            self._searching = context.run(asyncio.run_coroutine_threadsafe, self._search(in_tasks=True), loop)
            return self._searching
        return self._searching if GATE.get() is self else None

    def _repeat_call(self, call: Call) -> Any:
        """Repeat a call with its recorded arguments. Returns its result, which may be an awaitable."""
        invocation = copy_test_clients(self._starts[call].invocation, blocks_loop=self._blocks_loop)
        self._apply_thread_settings()
        if not (call.is_async and self._blocks_loop):
            return invocation()
        with ThreadPoolExecutor(1) as thread:  # Such calls can only overlap in two loops, as in two workers.
            return thread.submit(contextvars.copy_context().run, lambda: asyncio.run(invocation())).result()

    def _reset_to(self, call: Call) -> None:
        """Restore the servers' data as it was before `call`, and the arguments of both calls."""
        self._starts[call].restore()
        for paired in self._pair:
            self._starts[paired].rewind()
        self._starts[call].rewind()  # Objects that both calls use must end up as this call found them.

    async def _search(self, *, in_tasks: bool) -> None:
        """Search for races while side effects are blocked, and then restore the data and the arguments."""
        stage = CallScheduler(
            [partial(self._repeat_call, call) for call in self._pair],
            _TIMEOUT_S,
            is_async=in_tasks,
            usual=self._pair,
        )
        with self._cleanup as cleanup:
            invocations = [start.invocation for start in self._starts.values()]
            cleanup.callback(snapshot_arguments(invocations, self._packages))
            cleanup.callback(self._apply_thread_settings)
            cleanup.callback(self._starts[self._later_call].restore)
            cleanup.enter_context(install_gates(stage))
            cleanup.enter_context(EVERYWHERE.intercept_with(stage))
            cleanup.enter_context(self._guard.refuse_effects())
            try:
                self.obstacle = await self._search_from_each_start(stage)
            except Exception as error:
                self.own_error = error

    async def _search_from_each_start(self, stage: CallScheduler) -> Obstacle | None:
        """Search for races twice: with the data from before the later call, and from before the earlier one.

        A call that is paired with itself is searched once. Returns why a search was incomplete, or None.
        """
        obstacle = None
        starts = list(dict.fromkeys(self._pair))  # A call that is paired with itself has one start.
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
            if any(after.get(name, value) != value for name, value in before.items()):
                self._shares_state = True
            if self._keeps_stack and self._races and self.stopped is None:
                await self._keep_stack_of_worst_race(stage)
        return obstacle

    async def _keep_stack_of_worst_race(self, stage: CallScheduler) -> None:
        """Replay the worst race for `--pdb`, and store it in `stopped` with the paused call's stack."""
        worst = max(self._races.values(), key=lambda race: race.is_harmful)
        stop = await _replay_until_resume(stage, worst.overlap)
        if stop is not None:
            self.stopped = (worst, stop)


def _sending_packages(calls: Sequence[Call]) -> set[str]:
    """Return the top-level packages whose code sends the requests of these calls."""
    functions = {sent.caller.function for call in calls for sent in call.requests}
    return {re.split(r"[/.]", function)[0] for function in functions}


async def _replay_until_resume(stage: CallScheduler, overlap: PairEvidence) -> BaseException | None:
    """Repeat a race, abort the paused call when it is about to resume, and return its exception."""
    paused = overlap.paused
    other = 1 - paused
    plan = _order_of_turns(overlap)
    first_turn_of_other = plan.index(other)
    resuming_turn = plan.index(paused, first_turn_of_other)
    async with stage.run_schedule(plan, stop_at=resuming_turn) as scheduled:
        return scheduled.actors[paused].error


def _order_of_turns(overlap: PairEvidence) -> list[int]:
    """Return the index of the call that made each operation of a race, in order."""
    racing_run = overlap.runs[0]
    turns = []
    for actor in (0, 1):
        for operation in racing_run.calls[actor].operations:
            if operation.requests:
                turns.append((operation.requests[0].number, actor))
    return [actor for _, actor in sorted(turns)]
