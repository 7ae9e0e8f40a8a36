"""Plays calls under a schedule: blocking ones in threads, and coroutine functions in tasks."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final, NoReturn

from pyredis_cluster.finders.callers import UNKNOWN, Caller
from pyredis_cluster.finders.inject.journal import Journal
from pyredis_cluster.finders.inject.schedule import Abandoned, Exchange, Schedule, Turn
from pyredis_cluster.finders.record.client_hooks import GATE
from pyredis_cluster.finders.record.key_states import States
from pyredis_cluster.finders.record.values import describe
from pyredis_cluster.server import real_time

_POLL_S: Final = 0.02
_TASK_POLL_S: Final = 0.001

InLoop = Callable[[asyncio.AbstractEventLoop | None, Callable[[], Any]], Any]
"""Calls a function in the event loop of the servers."""


class Actor:
    """One call under a schedule, and the `Gate` for its requests."""

    def __init__(self, number: int, function: Callable[[], Any], schedule: Schedule) -> None:
        self._number, self._function, self._schedule = number, function, schedule
        self.value: Any = None
        self.error: BaseException | None = None
        self.result = "does not end"

    def wait(self, payload: bytes = b"", caller: Caller = UNKNOWN) -> None:
        """Block until it is this call's turn. Raises Abandoned."""
        with self._schedule.changed:
            while not self._schedule.take_turn(self._number, payload, caller):
                self._schedule.changed.wait(_POLL_S)

    async def wait_in_task(self, payload: bytes = b"", caller: Caller = UNKNOWN) -> None:
        """The same in a task."""
        while True:
            with self._schedule.changed:
                if self._schedule.take_turn(self._number, payload, caller):
                    return
            await real_time.sleep(_TASK_POLL_S)

    def run(self) -> None:
        """Make a blocking call."""
        with self._acting():
            self.wait()
            self.value = self._function()

    async def run_in_task(self) -> None:
        """Make an asynchronous call."""
        with self._acting():
            await self.wait_in_task()
            self.value = await self._function()

    @contextlib.contextmanager
    def _acting(self) -> Iterator[None]:
        token = GATE.set(self)
        try:
            yield
            self.result = f"returns {describe(self.value)}"
        except Abandoned as error:
            self.error = error
        except Exception as error:
            self.error, self.result = error, f"raises {type(error).__name__}"
        finally:
            GATE.reset(token)
            with self._schedule.changed:
                self._schedule.end(self._number)


@dataclass(frozen=True, slots=True)
class Play:
    """What has happened under one schedule. `changes` has the keys that differ afterwards."""

    turns: list[Turn]
    actors: list[Actor]
    changes: States
    is_stuck: bool
    has_stragglers: bool

    def exchanges_of(self, actor: int, part: slice = slice(None)) -> list[tuple[Turn, Exchange]]:
        """The requests of one call in a part of the turns."""
        return [(turn, each) for turn in self.turns[part] if turn.actor == actor for each in turn.exchanges]


@dataclass(frozen=True, slots=True)
class Stage:
    """Plays `calls` from the same data each time. The first blocking call runs in the caller's thread.

    The gates must be in place, and the servers must have `journal`. `rewind` restores state outside Redis.
    """

    calls: Sequence[Callable[[], Any]]
    is_async: bool
    journal: Journal
    in_loop: InLoop
    patience_s: float
    rewind: Callable[[], object] = lambda: None

    async def play(self, plan: Sequence[int], *, is_serial: bool = False, stop_at: int = -1) -> Play:
        """Make all calls, and leave their data. For blocking calls, this coroutine never suspends."""
        self.undo()
        schedule = Schedule(len(self.calls), plan, real_time.monotonic, self.patience_s, is_serial=is_serial)
        actors = [Actor(number, each, schedule) for number, each in enumerate(self.calls)]
        self.journal.schedule, schedule.stop_at = schedule, stop_at
        try:
            has_ended = await _in_tasks(actors, schedule) if self.is_async else _in_threads(actors, schedule)
            is_stuck = schedule.is_abandoned or not has_ended
        finally:
            self.journal.schedule, schedule.is_abandoned = None, True
        changes = self.in_loop(self.journal.loop, self.journal.changes)
        return Play(schedule.turns, actors, changes, is_stuck, schedule.has_stragglers)

    def undo(self) -> None:
        """Return to the state before the first play."""
        self.in_loop(self.journal.loop, self.journal.undo)
        self.rewind()


def _in_threads(actors: list[Actor], schedule: Schedule) -> bool:
    databases: Any = getattr(sys.modules.get("django.db"), "connections", None)
    guarded = [each.alias for each in databases.all() if each.in_atomic_block] if _is_used(databases) else []

    def run(actor: Actor) -> None:
        for alias in guarded:
            databases[alias].ensure_connection = _refuse_database
        actor.run()
        if _is_used(databases):
            databases.close_all()

    threads = [
        threading.Thread(target=contextvars.copy_context().run, args=(run, each), daemon=True)
        for each in actors[1:]
    ]
    for thread in threads:
        thread.start()
    actors[0].run()
    for thread in threads:
        while thread.is_alive() and not schedule.is_overdue:
            thread.join(_POLL_S)
    return not any(thread.is_alive() for thread in threads)


def _is_used(databases: Any) -> bool:
    return databases is not None and sys.modules["django.conf"].settings.configured


def _refuse_database() -> NoReturn:
    raise RuntimeError("a second thread would write outside the transaction of this Django test")


async def _in_tasks(actors: list[Actor], schedule: Schedule) -> bool:
    tasks = [asyncio.create_task(each.run_in_task()) for each in actors]
    try:
        while not (has_ended := all(task.done() for task in tasks)) and not schedule.is_overdue:
            await real_time.sleep(_TASK_POLL_S)
        return has_ended
    finally:
        schedule.is_abandoned |= any([task.cancel() for task in tasks])  # noqa: C419 - all are cancelled
        await asyncio.wait(tasks)
