"""Notices when code is about to hand work to a thread, a task or a timer.

Such work may run after the guard has stopped watching. An extra call may therefore hand work over only at the
lines where the rehearsal has done so, and has shown that work to be harmless. It cannot show that for work
that goes to a thread, a queue or a log handler which outlives the test.
"""

from __future__ import annotations

import asyncio
import gc
import queue
import sys
import threading
from concurrent.futures import Future
from types import FrameType
from typing import Any, Final

from pyredis_cluster.finders.guard import harmless
from pyredis_cluster.finders.guard.boundary import SideEffectPolicy, is_called_by
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.project import PROJECT, Role, package_of
from pyredis_cluster.finders.record import tracer
from pyredis_cluster.finders.senders import frames_from

BACKGROUND: Final = Obstacle(
    "their calls leave work running in the background", "Add a test that calls the function of that work."
)
HANDOVERS: Final = frozenset(
    {
        *("Thread.start", "ThreadPoolExecutor.submit", "ProcessPoolExecutor.submit"),
        *("Queue.put", "Queue.put_nowait"),
        *("create_task", "ensure_future", "BaseEventLoop.create_task", "BaseEventLoop.call_later"),
        "BaseEventLoop.call_at",
    }
)
"""The qualified names of the standard library's functions that accept work for later."""
_OUTLIVING: Final = Obstacle(
    "their calls hand work to a thread or queue that outlives the test",
    "Replace it with a mock, or let a fixture start and stop it for each test.",
)
_POOLS: Final = ("concurrent.futures", "anyio", "asgiref", "trio", "urllib3", "kombu.resource")
"""Their threads and queues stay, but are idle between the jobs that they get."""
_THREAD_END_S: Final = 0.2


class HandoverWatch:
    """Reports work that is handed to threads, tasks or timers, and may outlast the test."""

    def __init__(self, boundary: SideEffectPolicy) -> None:
        self._boundary = boundary
        self._old_queues: dict[int, object] = {}
        self._old_workers: dict[int, object] = {}
        """The objects whose methods run in threads that are older than the test, by their ids."""
        self._started: list[threading.Thread] = []
        self._futures: list[Future[object]] = []
        self.worker_modules: set[str] = set()
        """The modules of these methods."""

    def note_existing_workers(self) -> None:
        """Remember the queues, and the objects running in other threads, that exist before the test.

        Work that is handed to them may be done after the test has ended. O(objects).
        """
        queues = (queue.Queue, queue.SimpleQueue, asyncio.Queue)
        self._old_queues = {id(each): each for each in gc.get_objects() if issubclass(type(each), queues)}
        for thread_id, innermost in sys._current_frames().items():
            if thread_id == threading.get_ident():
                continue
            for frame in frames_from(innermost):
                if PROJECT.file_of(frame).role is Role.APPLICATION and "self" in frame.f_locals:
                    self._old_workers[id(frame.f_locals["self"])] = frame.f_locals["self"]
                    self.worker_modules.add(str(frame.f_globals.get("__name__")))

    def check(self, caller: FrameType | None, receiver: object = None) -> None:
        """Check code that hands work to a thread, task, timer or queue (the `receiver`).

        In the rehearsal, remember the line, and report a queue that is older than the test. In later runs,
        report any line that did not hand work over in the rehearsal.
        """
        line = _responsible_line(caller)
        if line is None:
            return
        known_lines = self._boundary.rehearsed.handover_lines
        if not self._boundary.is_rehearsal:
            if line not in known_lines:
                self._boundary.report_effect(BACKGROUND)
            return
        known_lines.add(line)
        if is_called_by(*_POOLS):
            return
        if id(receiver) in self._old_queues:
            self._boundary.report_effect(_OUTLIVING)
        elif isinstance(receiver, threading.Thread):
            self._started.append(receiver)

    def note_future(self, future: Any, caller: FrameType | None) -> None:
        """Note the future of a job that an executor has accepted."""
        if self._boundary.is_rehearsal and future is not None and _responsible_line(caller) is not None:
            self._futures.append(future)

    def check_worker_call(self, frame: FrameType) -> None:
        """Report a method call on an object with its own thread, such as a batching exporter."""
        is_workers = id(frame.f_locals.get("self")) in self._old_workers
        if is_workers and _responsible_line(frame.f_back) is not None and not is_called_by(*_POOLS):
            self._boundary.report_effect(_OUTLIVING)

    def check_log_handler(self, handler: object) -> None:
        """Report a log handler that may buffer a record, and send it after the test."""
        names = [f"{kind.__module__}.{kind.__qualname__}" for kind in type(handler).__mro__]
        if harmless.LOG_HANDLERS.isdisjoint(names) and not _discards_records(handler):
            reason = f"their tests log to a {type(handler).__name__}, which may send its records elsewhere"
            self._boundary.report_effect(Obstacle(reason, "Remove that log handler in the tests."))

    def check_leftovers(self) -> None:
        """After the teardown of a rehearsal, report the threads and jobs of the test that have not ended."""
        for thread in self._started:
            if thread.is_alive():
                thread.join(_THREAD_END_S)
            if thread.is_alive():
                self._boundary.report_effect(_OUTLIVING)
                return
        if not all(future.done() for future in self._futures):
            self._boundary.report_effect(BACKGROUND)


def _discards_records(handler: object) -> bool:
    """Return whether a log handler's `emit` has an empty body, as in a project's own NullHandler."""
    code = getattr(getattr(handler, "emit", None), "__code__", None)
    return code is not None and not code.co_names and not code.co_freevars


def _responsible_line(caller: FrameType | None) -> str | None:
    """Return the project's line that starts background work, searching outwards from `caller`.

    Return None if the work comes from a sleep, a Redis client or pyredis-cluster itself.
    """
    for frame in frames_from(caller):
        if frame.f_globals is vars(tracer) or frame.f_globals.get("__package__") == __package__:
            # These wrap some of the functions.
            continue
        file = PROJECT.file_of(frame)
        if file.is_project_code:
            return PROJECT.line_of(frame)
        if file.role is Role.CLIENT or package_of(frame) == "pyredis_cluster":
            return None
        if frame.f_code.co_name == "sleep":
            return None
    return None
