"""Runs calls concurrently, and controls the order of their requests.

Blocking calls run in threads, and coroutine functions run in tasks.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import math
import operator
import sys
import threading
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from functools import partial
from itertools import takewhile
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pyredis_cluster.execution.gate import routed_keys
from pyredis_cluster.execution.interfaces.connection import NoConnection
from pyredis_cluster.execution.interfaces.replicas import is_replica
from pyredis_cluster.execution.replication.replay import ReplaySession
from pyredis_cluster.finders import frameworks
from pyredis_cluster.finders.callers import Caller, common_caller, is_application
from pyredis_cluster.finders.frameworks.base import ThreadSetUp
from pyredis_cluster.finders.inject.load_timeout import Stopwatch
from pyredis_cluster.finders.inject.schedule import CallAborted, Schedule
from pyredis_cluster.finders.points import NotReachedError, Obstacle
from pyredis_cluster.finders.record.failures import Failure, is_ordinary_error
from pyredis_cluster.finders.record.gates import GATE
from pyredis_cluster.finders.record.incoming import IncomingRequest
from pyredis_cluster.finders.record.recorder import Recorder
from pyredis_cluster.finders.record.runs import Call, Run, SentRequest, Words
from pyredis_cluster.finders.stacks import Stack, frames_from, stack_awaiting
from pyredis_cluster.finders.values import Value
from pyredis_cluster.interpreter import real_time

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.interceptor import Proceed
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry

_POLL_S: Final = 0.02
"""How often a wait looks for changes that nobody announces, such as a timeout or a blocked request."""
_SHARED_BLOCKED_LOOP: Final = Obstacle(
    "the calls use a blocking client in one event loop",
    "Give each call its own loop, or use an asyncio client.",
)


OwnCodeRunner = Callable[[Callable[[], Any]], Any]
"""Calls a function that runs none of the application's code, and so need not be watched for side effects."""


class ScheduledCall:
    """Runs one of several concurrent calls, and makes each of its requests wait for its turn.

    The patched Redis client calls `wait` or `wait_in_task` before it sends (see `Gate`). Afterwards, `value`
    has the call's return value, or `error` its exception.
    """

    def __init__(
        self, number: int, function: Callable[[], Any], schedule: Schedule, run_own_code: OwnCodeRunner
    ) -> None:
        self._run_own_code = run_own_code
        self._number = number
        self._function = function
        self._schedule = schedule
        self.value: Any = None
        self.error: BaseException | None = None
        self.blocked_loop: asyncio.AbstractEventLoop | None = None
        """The event loop that the call has blocked by using a synchronous Redis client in it, if any."""
        self._outcome: tuple[Value, BaseException | None] | None = None

    def wait(self, *, has_begun: bool = True) -> None:
        """Block until this call may send its next request. Raises CallAborted if the run is given up.

        `has_begun` is False for the wait before the call starts, when there is no call site to record.
        """
        self._run_own_code(lambda: self._wait_for_turn(has_begun=has_begun))

    def _wait_for_turn(self, *, has_begun: bool) -> None:
        caller = _find_current_caller() if has_begun else None
        if self.blocked_loop is None:
            self.blocked_loop = asyncio._get_running_loop()
        with self._schedule.changed:
            while not self._schedule.take_turn(self._number, caller):
                self._schedule.changed.wait(_POLL_S)

    async def wait_in_task(self, *, has_begun: bool = True) -> None:
        """Like `wait`, but suspend the current task instead of blocking the thread."""
        caller = self._run_own_code(_find_current_caller) if has_begun else None
        while True:
            with self._schedule.changed:
                if self._run_own_code(lambda: self._schedule.take_turn(self._number, caller)):
                    return
                changed = asyncio.Event()
                self._schedule.wake_tasks.append(partial(_set_in_loop, asyncio.get_running_loop(), changed))
            await _wait_briefly(changed)

    def run(self) -> None:
        """Wait until the schedule lets this call start, and then run it in this thread."""
        with self._track_call():
            self.wait(has_begun=False)
            self.value = self._function()

    async def run_in_task(self) -> None:
        """Wait until the schedule lets this call start, and then await it in this task."""
        with self._track_call():
            await self.wait_in_task(has_begun=False)
            self.value = await self._function()

    @contextlib.contextmanager
    def _track_call(self) -> Iterator[None]:
        """Make the block's Redis requests wait for the schedule, and store the call's result or exception.

        Only a request to stop, such as KeyboardInterrupt, is propagated. On exit, tell the schedule that the
        call has ended.
        """
        token = GATE.set(self)
        try:
            yield
        except BaseException as error:
            if not (is_ordinary_error(error) or isinstance(error, CallAborted | BaseExceptionGroup)):
                raise
            self.error = error
            if not self._schedule.is_abandoned:  # Otherwise, the error may come from our aborting it.
                self._outcome = (None, error)
        else:
            self._outcome = frameworks.read_outcome(self.value)
        finally:
            GATE.reset(token)
            with self._schedule.changed:
                self._schedule.end(self._number)

    def record(self, requests: Sequence[SentRequest]) -> Call:
        """Return the `Call` record with this call's requests and its result or error.

        `requests` are the recorded requests of all concurrent calls.
        """
        operations = []
        own_requests: list[SentRequest] = []
        for turn in self._schedule.turns:
            if turn.call_number == self._number:
                # The turn's own copies may lack replies and key states that were added later.
                completed = tuple(requests[sent.number - 1] for sent in turn.requests)
                operations.append(Call(completed))
                own_requests += completed
        if self._outcome is None:
            return Call(tuple(own_requests), tuple(operations), ended=math.inf)
        result, error = self._outcome
        failure = None if error is None else Failure.from_exception(error)
        return Call(tuple(own_requests), tuple(operations), result=result, error=failure)


def _set_in_loop(loop: asyncio.AbstractEventLoop, event: asyncio.Event) -> None:
    """Set an event of `loop` from any thread, unless that loop has been closed."""
    if asyncio._get_running_loop() is loop:
        event.set()
    elif not event.is_set():
        with contextlib.suppress(RuntimeError):
            loop.call_soon_threadsafe(event.set)


async def _wait_briefly(event: asyncio.Event) -> None:
    """Wait for an event. After `_POLL_S` of real time, set it anyway."""
    timer = real_time.call_later(asyncio.get_running_loop(), _POLL_S, event.set)
    try:
        await event.wait()
    finally:
        timer.cancel()


def _find_current_caller() -> Caller:
    """Return the call site of the request that the current thread or task is about to send."""
    caller = _caller_within_call(frames_from(sys._getframe(2)))
    if caller.source or not asyncio._get_running_loop():
        return caller
    task = asyncio.current_task()
    if task is None:
        return caller
    # With `gather` or `wait_for`, the call site is in the task that awaits this one.
    return _caller_within_call(stack_awaiting(task))


def _caller_within_call(stack: Stack) -> Caller:
    """Return the call site in a stack, ignoring `ScheduledCall` and the code that started it."""
    entry_points = (ScheduledCall.run.__code__, ScheduledCall.run_in_task.__code__)
    frames_of_call = list(takewhile(lambda frame: frame.f_code not in entry_points, stack))
    return common_caller([frames_of_call])


class ScheduledRun(NamedTuple):
    """The result of running the concurrent calls in one order.

    `run` is the record of their requests, and `scheduled_calls` has each call's return value or exception.
    `is_stuck` means that the calls hung, or were aborted.
    """

    run: Run
    schedule: Schedule
    scheduled_calls: list[ScheduledCall]
    is_stuck: bool


class _CurrentRun(NamedTuple):
    """The run in progress. It is one object, so that other threads never see the parts of two runs."""

    schedule: Schedule
    scheduled_calls: list[ScheduledCall]
    recorder: Recorder
    pending_edits: dict[bytes, Words]
    """By key, a request to run just before the calls first use that key."""


class CallScheduler:
    """Runs `calls` concurrently, and controls the order in which their requests reach Redis.

    Install it as the servers' `Interceptor`, and pass it to `install_gates`, so that Redis clients ask it
    before they send. Set `reset` to a function that restores the data before each run.

    The calls are aborted after `timeout_s` without progress. That limit grows if the machine is busy, or if
    the calls are slow. `usual` has their records from a run without a fault, if there is one.
    """

    def __init__(
        self,
        calls: Sequence[Callable[[], Any]],
        timeout_s: float,
        *,
        is_async: bool,
        usual: Sequence[Call] = (),
        run_own_code: OwnCodeRunner = operator.call,
    ) -> None:
        self.run_own_code = run_own_code
        self._calls = calls
        self._timeout_s = timeout_s
        self._is_async = is_async
        self._normal_duration_s = max((call.duration_s for call in usual), default=0)
        """How long a call may normally take. It grows if running the calls one by one takes longer."""
        self._main_call_number = max(
            range(len(usual)), key=lambda number: len(usual[number].requests), default=0
        )
        """The blocking call that runs in the caller's thread, which is the one with the most requests.

        That call may be a task worker that installs signal handlers, which only the main thread can do.
        """
        self.reset: Callable[[], object] = lambda: None
        self.is_lock_awaited: Callable[[], bool] = lambda: False
        """Returns whether a call is known to wait for a lock that another call holds."""
        self._current: _CurrentRun | None = None

    @contextlib.asynccontextmanager
    async def run_schedule(
        self, plan: Sequence[int], *, is_serial: bool = False, stop_at: int = -1, edit: Words = ()
    ) -> AsyncIterator[ScheduledRun]:
        """Restore the data, run all calls concurrently, and yield the result.

        `plan` lists the numbers of the calls that send the first requests. With `is_serial`, each call ends
        before the next begins. The calls are aborted after `stop_at` round trips, if that is given. `edit`
        is a write, such as a SET, that changes one key before the calls use it.

        Raises NotReachedError if the calls cannot overlap in this test. For blocking calls, this never
        suspends.
        """
        self.reset()
        began_s = real_time.monotonic()
        schedule = self._new_schedule(plan, is_serial=is_serial, stop_at=stop_at)
        scheduled_calls = [
            ScheduledCall(number, function, schedule, self.run_own_code)
            for number, function in enumerate(self._calls)
        ]
        recorder = Recorder(is_detailed=True)
        with contextlib.ExitStack() as stack:
            thread_set_ups = [
                stack.enter_context(framework.allow_overlap())
                for framework in frameworks.imported_frameworks()
            ]
            self._current = _CurrentRun(schedule, scheduled_calls, recorder, {edit[1]: edit} if edit else {})
            try:
                if self._is_async:
                    have_all_ended = await _run_in_tasks(scheduled_calls, schedule)
                else:
                    have_all_ended = _run_in_threads(
                        scheduled_calls, scheduled_calls[self._main_call_number], schedule, thread_set_ups
                    )
                is_stuck = schedule.is_abandoned or not have_all_ended
            finally:
                self._current = None
                schedule.is_abandoned = True  # Abort a call that is still running at its next request.
            if schedule.has_stalled and _share_blocked_loop(scheduled_calls):
                raise NotReachedError(_SHARED_BLOCKED_LOOP)
            if is_serial and not is_stuck:
                mean_duration_s = (real_time.monotonic() - began_s) / len(scheduled_calls)
                self._normal_duration_s = max(self._normal_duration_s, mean_duration_s)
            recorder.finish()
            calls = tuple(scheduled_call.record(recorder.requests) for scheduled_call in scheduled_calls)
            yield ScheduledRun(Run(tuple(recorder.requests), calls), schedule, scheduled_calls, is_stuck)

    def _new_schedule(self, plan: Sequence[int], *, is_serial: bool, stop_at: int) -> Schedule:
        """Return a schedule whose time limits are extended by twice the normal duration of a call."""
        allowance_s = 2 * self._normal_duration_s
        timeout_s = self._timeout_s + allowance_s
        schedule = Schedule(len(self._calls), plan, real_time.monotonic, timeout_s, is_serial=is_serial)
        schedule.stop_at = stop_at
        schedule.is_lock_awaited = self.is_lock_awaited
        schedule.stall_s += allowance_s
        return schedule

    @property
    def _running_call(self) -> ScheduledCall | None:
        """The call that was last allowed to send, or None if it has ended or no call has started.

        Threads and tasks without their own `ScheduledCall` count as a part of this call.
        """
        current = self._current
        if current is None or not current.schedule.turns:
            return None
        number = current.schedule.turns[-1].call_number
        if number in current.schedule.ended:
            return None
        return current.scheduled_calls[number]

    def wait(self) -> None:
        """Block a thread that has no `ScheduledCall` of its own, until the running call may send again."""
        if scheduled_call := self._running_call:
            scheduled_call.wait()

    async def wait_in_task(self) -> None:
        """Suspend a task that has no `ScheduledCall` of its own, until the running call may send again."""
        if scheduled_call := self._running_call:
            await scheduled_call.wait_in_task()

    def intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        """Run a request, and record it for the call that was last allowed to send."""
        current = self._current
        incoming = IncomingRequest.from_request(session, argv, proceed) if is_application(session) else None
        if incoming is None or current is None or not current.schedule.turns:
            proceed(session, argv)
            return
        if current.pending_edits:
            _apply_edits(current.pending_edits, incoming)
        turn = current.schedule.turns[-1]
        recorder = current.recorder
        number = recorder.add(incoming).number
        caller = turn.caller
        if caller is not None:
            recorder.update(number, caller=caller)
        recorder.execute(incoming, number, is_exact=True)
        turn.requests.append(recorder.requests[-1])
        if session.blocked is not None and session.blocked.places:
            self._limit_blocking(session, current)

    def _limit_blocking(self, session: Session, current: _CurrentRun) -> None:
        """Start a timer for a request that has blocked, such as BLPOP.

        If it is still blocked after the schedule's timeout, abort the run and close the connection.
        """
        schedule = current.schedule
        blocked = session.blocked
        waited = Stopwatch(real_time.monotonic)

        def abandon_if_overdue() -> None:
            if session.blocked is not blocked or self._current is not current or session.is_closing:
                return
            if schedule.load_timeout.is_exceeded(waited.read_s(), schedule.timeout_s):
                schedule.is_abandoned = True
                session.close(after_flush=False)
            else:
                real_time.call_later(asyncio.get_running_loop(), _POLL_S, abandon_if_overdue)

        abandon_if_overdue()

    def script_calls(self, caller: Session, script: Request, entry: Entry, argv: Request) -> None:
        """Record the keys of a command that a Lua script runs."""
        current = self._current
        if current is not None and is_application(caller):
            current.recorder.note_keys(routed_keys(caller, entry, argv))


def _apply_edits(pending_edits: dict[bytes, Words], incoming: IncomingRequest) -> None:
    """Run and remove the edits of a request's keys. The request shows in which database a key is."""
    session = incoming.session
    if is_replica(session.server):  # Only the data of primaries is restored afterwards.
        return
    db = session.call.db
    for key in incoming.keys:
        if key in pending_edits and key in db.values:
            # If an edit fails, the key's recorded state shows that it is unchanged.
            editor = ReplaySession(session.server, NoConnection(), session_id=0, failed=lambda *_: None)
            editor.apply([[b"SELECT", b"%d" % db.index], list(pending_edits.pop(key))])


def _share_blocked_loop(scheduled_calls: list[ScheduledCall]) -> bool:
    """Return whether two calls have used a blocking client in one event loop, so that they cannot overlap."""
    loops = [scheduled_call.blocked_loop for scheduled_call in scheduled_calls if scheduled_call.blocked_loop]
    return len(set(loops)) < len(loops)


def _run_in_threads(
    scheduled_calls: list[ScheduledCall],
    main: ScheduledCall,
    schedule: Schedule,
    thread_set_ups: list[ThreadSetUp],
) -> bool:
    """Run `main` in this thread and each other call in a new one. Return whether all ended in time."""

    def run(scheduled_call: ScheduledCall) -> None:
        with contextlib.ExitStack() as stack:
            for set_up in thread_set_ups:
                stack.enter_context(set_up())
            scheduled_call.run()

    threads = [
        threading.Thread(target=contextvars.copy_context().run, args=(run, scheduled_call), daemon=True)
        for scheduled_call in scheduled_calls
        if scheduled_call is not main
    ]
    for thread in threads:
        thread.start()
    main.run()
    for thread in threads:
        while thread.is_alive() and not schedule.is_overdue:
            thread.join(_POLL_S)
    return not any(thread.is_alive() for thread in threads)


async def _run_in_tasks(scheduled_calls: list[ScheduledCall], schedule: Schedule) -> bool:
    """Run each call in a task, and cancel those that hang. Return whether all ended in time."""
    tasks = [asyncio.create_task(scheduled_call.run_in_task()) for scheduled_call in scheduled_calls]
    has_news = asyncio.Event()
    for task in tasks:
        task.add_done_callback(lambda _: has_news.set())
    try:
        while not all(task.done() for task in tasks):
            if schedule.is_overdue:
                return False
            has_news.clear()
            await _wait_briefly(has_news)
        return True
    finally:
        for task in tasks:
            was_running = task.cancel()
            if was_running:
                schedule.is_abandoned = True
        await asyncio.wait(tasks)
