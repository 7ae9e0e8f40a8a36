"""Notices when code is about to hand work to a thread, a task or a timer.

Such work may run after the guard has stopped watching. So a call that the search repeats may start it only at
the lines that also did so in the rehearsal, the test's run without repeated calls. The rehearsal shows
whether that work is harmless. It cannot show this for a thread, queue or log handler that outlives the test,
so any work for one of these counts as a side effect.
"""

from __future__ import annotations

import asyncio
import queue
import sys
import threading
from concurrent.futures import Future
from types import FrameType
from typing import Any, Final

from pyredis_cluster.finders.guard import harmless
from pyredis_cluster.finders.guard.call_stack import (
    current_project_line,
    is_called_by,
    is_called_by_runner,
    is_in_extra_call,
    is_in_module,
    is_own_wrapper,
)
from pyredis_cluster.finders.guard.drivers import is_driver, is_in_driver
from pyredis_cluster.finders.guard.policy import SideEffectPolicy
from pyredis_cluster.finders.guard.references import find_instances
from pyredis_cluster.finders.points import Obstacle
from pyredis_cluster.finders.project import CLIENT_LIBRARIES, PROJECT, Role, package_of
from pyredis_cluster.finders.stacks import frames_from
from pyredis_cluster.interpreter.collector import current_frames, reading_other_threads

BACKGROUND: Final = Obstacle(
    "the calls leave work running in the background", "Call the background job directly from a test."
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
_OUTLIVES_TEST: Final = Obstacle(
    "the calls hand work to a thread or queue that outlives the test",
    "Replace it with a mock, or let a fixture start and stop it for each test.",
)
_QUEUE_CLASSES: Final = (queue.Queue, queue.SimpleQueue, asyncio.Queue)
_POOLS: Final = (
    *("concurrent.futures", "anyio", "asgiref", "trio", "urllib3", "kombu.resource", "sqlalchemy.util.queue"),
    *CLIENT_LIBRARIES,
)
"""Packages with pools. Their threads and queues outlive a test, but are idle between jobs."""
_JOIN_TIMEOUT_S: Final = 0.2


class HandoverWatch:
    """Reports work that is handed to threads, tasks or timers, and may outlast the test."""

    def __init__(self, policy: SideEffectPolicy) -> None:
        self._policy = policy
        self._old_queues: dict[int, object] | None = {}
        """The queues that existed before the test, by their ids. With None, every queue counts as old."""
        self._has_used_new_queue = False
        self._old_workers: dict[int, object] = {}
        """The objects whose methods run in threads that are older than the test, by their ids."""
        self._started_threads: list[threading.Thread] = []
        self._futures: list[Future[object]] = []
        self.worker_modules: set[str] = set()
        """The names of the modules that define the running methods of `_old_workers`."""

    def note_existing_workers(self) -> None:
        """Remember the queues that exist before the test, and the objects whose methods run in other threads.

        Work that is handed to them may be done after the test has ended. Finding the queues takes a scan of
        all objects. If the rehearsal has used no new queue, later runs save that, and take any queue for old.
        """
        if self._policy.rehearsed.needs_queue_scan:
            self._old_queues = {id(value): value for value in find_instances(*_QUEUE_CLASSES)}
        else:
            self._old_queues = None
        with reading_other_threads():
            for thread_id, innermost in current_frames().items():
                if thread_id == threading.get_ident():
                    continue
                for frame in filter(_is_method_of_worker, frames_from(innermost)):
                    self._old_workers[id(frame.f_locals["self"])] = frame.f_locals["self"]
                    self.worker_modules.add(str(frame.f_globals.get("__name__")))

    def check(self, caller: FrameType | None, receiver: object = None) -> None:
        """Check code that hands work to a thread, task, timer or queue (the `receiver`).

        In the rehearsal (the run without repeated calls), remember the line and any started thread. In later
        runs, report a side effect if the line did not start background work in the rehearsal. In any run,
        report a queue that is older than the test.
        """
        line = _responsible_line(caller)
        is_old_queue = self._is_old_queue(receiver)
        # A driver such as aiosqlite waits for its thread, and its statements are checked.
        if (line is None and not is_old_queue) or is_in_driver():
            return
        if line is not None:
            self._check_line(line)
        if is_called_by(*_POOLS):
            return
        if is_old_queue and _is_work_of_test():
            self._policy.report_effect(_OUTLIVES_TEST)
        elif isinstance(receiver, threading.Thread):
            self._started_threads.append(receiver)

    def _check_line(self, line: str) -> None:
        rehearsed_lines = self._policy.rehearsed.handover_lines
        if self._policy.is_rehearsal:
            rehearsed_lines.add(line)
        elif line not in rehearsed_lines:
            self._policy.report_effect(BACKGROUND)

    def check_queue(self, receiver: object) -> None:
        """Report work for a queue that is older than the test."""
        if self._is_old_queue(receiver):
            self._policy.report_effect(_OUTLIVES_TEST)

    def _is_old_queue(self, receiver: object) -> bool:
        """Return whether `receiver` is a queue that may be older than the test. Remember a newer one."""
        if not issubclass(type(receiver), _QUEUE_CLASSES):
            return False
        if self._old_queues is None or id(receiver) in self._old_queues:
            return True
        self._has_used_new_queue = True
        return False

    def note_future(self, future: Any, caller: FrameType | None) -> None:
        """Remember a job that the project has submitted to an executor, for `check_leftovers`."""
        if self._policy.is_rehearsal and future is not None and _responsible_line(caller) is not None:
            self._futures.append(future)

    def check_worker_call(self, frame: FrameType) -> None:
        """Report a method call on an object whose own thread is older than the test, as a side effect.

        An example is an exporter that collects metrics, and sends them in batches.
        """
        if id(frame.f_locals.get("self")) not in self._old_workers:
            return
        if is_in_extra_call() or _responsible_line(frame.f_back) is not None:
            self._policy.report_effect(_OUTLIVES_TEST)

    def check_log_handler(self, handler: object) -> None:
        """Report a log handler that may buffer a record, and send it after the test."""
        names = [f"{base.__module__}.{base.__qualname__}" for base in type(handler).__mro__]
        if harmless.LOG_HANDLERS.isdisjoint(names) and not _discards_records(handler):
            reason = f"the tests log to a {type(handler).__name__}, which may send its records elsewhere"
            self._policy.report_effect(Obstacle(reason, "Remove that log handler in the tests."))

    def note_rehearsed_queues(self) -> None:
        """At the end of the rehearsal, record whether later runs must tell new queues from old ones."""
        self._policy.rehearsed.needs_queue_scan = self._has_used_new_queue

    def check_leftovers(self) -> None:
        """Report the test's threads and executor jobs that are still running after its teardown."""
        for thread in self._started_threads:
            if thread.is_alive():
                thread.join(_JOIN_TIMEOUT_S)
            if thread.is_alive():
                self._policy.report_effect(_OUTLIVES_TEST)
                return
        if not all(future.done() for future in self._futures):
            self._policy.report_effect(BACKGROUND)


def _is_work_of_test() -> bool:
    """Return whether the current code works for the project, and not for an old thread or the test runner."""
    return (is_in_extra_call() or bool(current_project_line())) and not is_called_by_runner(sys._getframe())


def _is_method_of_worker(frame: FrameType) -> bool:
    """Return whether a frame of an old thread runs a method of an object that may accept work for later."""
    if PROJECT.file_of(frame).role is not Role.APPLICATION or "self" not in frame.f_locals:
        return False
    return not is_in_module(frame, *_POOLS) and not is_driver(package_of(frame))


def _discards_records(handler: object) -> bool:
    """Return whether a log handler's `emit` has an empty body, as in a project's own NullHandler."""
    code = getattr(getattr(handler, "emit", None), "__code__", None)
    return code is not None and not code.co_names and not code.co_freevars


def _responsible_line(caller: FrameType | None) -> str | None:
    """Return the project's line that starts background work, searching outwards from `caller`.

    Return None if the work comes from a sleep, a Redis client or pyredis-cluster itself.
    """
    for frame in frames_from(caller):
        if is_own_wrapper(frame):
            continue
        file = PROJECT.file_of(frame)
        if file.is_project_code:
            return PROJECT.line_of(frame)
        if file.role is Role.CLIENT or package_of(frame) == "pyredis_cluster":
            return None
        if frame.f_code.co_name == "sleep":
            return None
    return None
