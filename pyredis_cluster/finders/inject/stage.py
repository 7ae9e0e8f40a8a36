"""Runs calls under a schedule: blocking ones in threads, and coroutine functions in tasks."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import math
import sys
import threading
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from itertools import takewhile
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pyredis_cluster.execution.gate import routed_keys
from pyredis_cluster.finders import frameworks
from pyredis_cluster.finders.callers import UNKNOWN, Caller, caller_among, is_application
from pyredis_cluster.finders.frameworks.base import ThreadSetUp
from pyredis_cluster.finders.inject.schedule import Abandoned, Schedule
from pyredis_cluster.finders.points import NotReachedError, Obstacle
from pyredis_cluster.finders.record.arrival import Arrival
from pyredis_cluster.finders.record.failures import Failure
from pyredis_cluster.finders.record.gates import GATE
from pyredis_cluster.finders.record.recorder import Recorder
from pyredis_cluster.finders.record.runs import Call, Run, Sent
from pyredis_cluster.finders.senders import Stack, frames_from, stack_awaiting
from pyredis_cluster.finders.values import Value
from pyredis_cluster.server import real_time

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.interceptor import Proceed
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry

_POLL_S: Final = 0.02
_TASK_POLL_S: Final = 0.001
_ONE_LOOP: Final = Obstacle(
    "their calls use a blocking client in one event loop",
    "Give each call its own loop, or use an asyncio client.",
)


class Actor:
    """One call under a schedule, and the `Gate` for its requests."""

    def __init__(self, number: int, function: Callable[[], Any], schedule: Schedule) -> None:
        self._number, self._function, self._schedule = number, function, schedule
        self.value: Any = None
        self.error: BaseException | None = None
        self.blocked_loop: asyncio.AbstractEventLoop | None = None
        """The event loop in which the call has used a blocking client."""
        self._outcome: tuple[Value, BaseException | None] | None = None

    def wait(self, *, has_begun: bool = True) -> None:
        """Block until it is this call's turn. Raises Abandoned."""
        caller = _caller() if has_begun else None
        self.blocked_loop = self.blocked_loop or asyncio._get_running_loop()
        with self._schedule.changed:
            while not self._schedule.take_turn(self._number, caller):
                self._schedule.changed.wait(_POLL_S)

    async def wait_in_task(self, *, has_begun: bool = True) -> None:
        """The same in a task."""
        caller = _caller() if has_begun else None
        while True:
            with self._schedule.changed:
                if self._schedule.take_turn(self._number, caller):
                    return
            await real_time.sleep(_TASK_POLL_S)

    def run(self) -> None:
        """Make a blocking call."""
        with self._acting():
            self.wait(has_begun=False)
            self.value = self._function()

    async def run_in_task(self) -> None:
        """Make an asynchronous call."""
        with self._acting():
            await self.wait_in_task(has_begun=False)
            self.value = await self._function()

    @contextlib.contextmanager
    def _acting(self) -> Iterator[None]:
        token = GATE.set(self)
        try:
            yield
        except (Abandoned, BaseExceptionGroup, Exception) as error:
            self.error, self._outcome = error, None if self._schedule.is_abandoned else (None, error)
        else:
            self._outcome = frameworks.outcome_of(self.value)
        finally:
            GATE.reset(token)
            with self._schedule.changed:
                self._schedule.end(self._number)

    def record(self, requests: Sequence[Sent]) -> Call:
        """The record of the call, given the requests of all calls. Each turn is one operation."""
        turns = [turn for turn in self._schedule.turns if turn.actor == self._number]
        operations = tuple(Call(tuple(requests[sent.number - 1] for sent in turn.requests)) for turn in turns)
        own = tuple(sent for each in operations for sent in each.requests)
        if self._outcome is None:
            return Call(own, operations, ended=math.inf)
        result, error = self._outcome
        return Call(own, operations, result, None if error is None else Failure.of(error))


def _caller() -> Caller:
    """The call site within the scheduled call, which begins at a frame of an actor."""

    def caller_in(stack: Stack) -> Caller:
        starts = (Actor.run.__code__, Actor.run_in_task.__code__)
        return caller_among([list(takewhile(lambda frame: frame.f_code not in starts, stack))])

    caller = caller_in(frames_from(sys._getframe(2)))
    if not caller.source and asyncio._get_running_loop() and (task := asyncio.current_task()):
        return caller_in(stack_awaiting(task))
    return caller


class Play(NamedTuple):
    """The calls after one run. It `is_stuck` if they had to be abandoned."""

    run: Run
    schedule: Schedule
    actors: list[Actor]
    is_stuck: bool


class Stage:
    """Runs `calls` repeatedly. It must be an `Interceptor` of the servers, and the default `Gate`.

    `reset` restores the state before each run. `usual` has the calls' records from a normal run, if any.
    `timeout_s` is the least wait for progress. It grows with the calls' duration and the machine's load.
    """

    def __init__(
        self,
        calls: Sequence[Callable[[], Any]],
        timeout_s: float,
        *,
        is_async: bool,
        usual: Sequence[Call] = (),
    ) -> None:
        self._calls, self._timeout_s, self._is_async = calls, timeout_s, is_async
        self._usual_s = max((call.duration_s for call in usual), default=0)
        """The duration of the slower call in the normal run, or of a call in the slowest serial run."""
        self._main = max(range(len(usual)), key=lambda at: len(usual[at].requests), default=0)
        """The blocking call that runs in the caller's thread. The longest may be a worker with signals."""
        self.reset: Callable[[], object] = lambda: None
        self._playing: tuple[Schedule, list[Actor], Recorder] | None = None

    @contextlib.asynccontextmanager
    async def played(
        self, plan: Sequence[int], *, is_serial: bool = False, stop_at: int = -1
    ) -> AsyncIterator[Play]:
        """Make all calls. Their effects last while the context does. Raises NotReachedError.

        For blocking calls, this never suspends.
        """
        self.reset()
        began_s = real_time.monotonic()
        timeout_s = self._timeout_s + 2 * self._usual_s
        schedule = Schedule(len(self._calls), plan, real_time.monotonic, timeout_s, is_serial=is_serial)
        schedule.stop_at, schedule.stall_s = stop_at, schedule.stall_s + 2 * self._usual_s
        actors = [Actor(number, each, schedule) for number, each in enumerate(self._calls)]
        with contextlib.ExitStack() as stack:
            set_ups = [stack.enter_context(each.overlapping()) for each in frameworks.in_use()]
            self._playing = schedule, actors, (recorder := Recorder(is_detailed=True))
            try:
                has_ended = (
                    await _in_tasks(actors, schedule)
                    if self._is_async
                    else _in_threads(actors, actors[self._main], schedule, set_ups)
                )
                is_stuck = schedule.is_abandoned or not has_ended
            finally:
                self._playing, schedule.is_abandoned = None, True
            loops = [each.blocked_loop for each in actors if each.blocked_loop]
            if schedule.has_stalled and len(set(loops)) < len(loops):
                raise NotReachedError(_ONE_LOOP)
            if is_serial and not is_stuck:
                self._usual_s = max(self._usual_s, (real_time.monotonic() - began_s) / len(actors))
            recorder.finish()
            calls = tuple(actor.record(recorder.requests) for actor in actors)
            yield Play(Run(tuple(recorder.requests), calls), schedule, actors, is_stuck)

    @property
    def _running(self) -> Actor | None:
        """Only one call runs at a time, so any thread or task without a gate is working for that one."""
        if (playing := self._playing) is None or not playing[0].turns:
            return None
        schedule, actors, _ = playing
        return None if (number := schedule.turns[-1].actor) in schedule.ended else actors[number]

    def wait(self) -> None:
        """Block a thread that has not inherited the gate of its call."""
        if actor := self._running:
            actor.wait()

    async def wait_in_task(self) -> None:
        """The same in a task."""
        if actor := self._running:
            await actor.wait_in_task()

    def intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        """Execute a request, and add it to the latest turn."""
        playing, arrival = self._playing, is_application(session) and Arrival.of(session, argv, proceed)
        if not (playing and playing[0].turns and arrival):
            proceed(session, argv)
            return
        schedule, _, recorder = playing
        turn, number = schedule.turns[-1], recorder.add(arrival).number
        recorder.update(number, caller=turn.caller or UNKNOWN)
        recorder.execute(arrival, number, is_exact=True)
        turn.requests.append(recorder.requests[-1])
        blocked = session.blocked
        began_s = real_time.monotonic()

        def abandon() -> None:
            if session.blocked is not blocked or self._playing is not playing or session.is_closing:
                return
            if schedule.patience.is_over(real_time.monotonic() - began_s, schedule.timeout_s):
                schedule.is_abandoned = True
                session.close(after_flush=False)
            else:
                real_time.call_later(asyncio.get_running_loop(), _POLL_S, abandon)

        if blocked is not None and blocked.places:
            real_time.call_later(asyncio.get_running_loop(), schedule.timeout_s, abandon)

    def script_calls(self, caller: Session, script: Request, entry: Entry, argv: Request) -> None:
        """Note the keys of a script's command."""
        if (playing := self._playing) and is_application(caller):
            playing[2].note_keys(routed_keys(caller, entry, argv))


def _in_threads(actors: list[Actor], main: Actor, schedule: Schedule, set_ups: list[ThreadSetUp]) -> bool:
    def run(actor: Actor) -> None:
        with contextlib.ExitStack() as stack:
            for set_up in set_ups:
                stack.enter_context(set_up())
            actor.run()

    threads = [
        threading.Thread(target=contextvars.copy_context().run, args=(run, each), daemon=True)
        for each in actors
        if each is not main
    ]
    for thread in threads:
        thread.start()
    main.run()
    for thread in threads:
        while thread.is_alive() and not schedule.is_overdue:
            thread.join(_POLL_S)
    return not any(thread.is_alive() for thread in threads)


async def _in_tasks(actors: list[Actor], schedule: Schedule) -> bool:
    tasks = [asyncio.create_task(each.run_in_task()) for each in actors]
    try:
        while not (has_ended := all(task.done() for task in tasks)) and not schedule.is_overdue:
            await real_time.sleep(_TASK_POLL_S)
        return has_ended
    finally:
        schedule.is_abandoned |= any([task.cancel() for task in tasks])  # noqa: C419 - all are cancelled
        await asyncio.wait(tasks)
