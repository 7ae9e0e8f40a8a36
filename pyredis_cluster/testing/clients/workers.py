"""Distinguishes work that a test has left running from idle threads that wait for a new job."""

from __future__ import annotations

import asyncio
import queue
import sys
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from types import FrameType
from typing import Final

_POOL_QUEUES: Final = {
    ("concurrent.futures.thread", "_worker"): "work_queue",
    ("multiprocessing.pool", "worker"): "inqueue",
}
"""The main functions of the threads of Python's pools, and their variables that hold the queue of jobs."""
_QUEUE_GET: Final = getattr(queue.Queue.get, "__code__", None)  # gevent's is compiled.


@dataclass(slots=True, frozen=True)
class UnfinishedWork:
    """Work that a thread or task was still doing when the test named `test` ended."""

    test: str
    job: FrameType | None = None
    """In a thread pool, the call that was running. Later jobs of the thread belong to later tests."""

    def includes(self, frame: FrameType | None) -> bool:
        """Return whether a worker that is executing `frame` is still doing this work."""
        return self.job is None or self.job in _walk_stack(frame)

    def is_finished_by(self, worker: object) -> bool:
        """Return whether `worker` is a thread that has finished this work."""
        if not isinstance(worker, threading.Thread):
            return False
        return worker not in threading.enumerate() or not self.includes(innermost_frame(worker))


def find_leftover(frame: FrameType | None, test: str) -> UnfinishedWork | None:
    """Return the unfinished work of the thread that is executing `frame`; None if it is idle."""
    callee = None
    for caller in _walk_stack(frame):
        if _waits_for_job(caller):
            return None
        if _is_pool_without_backlog(caller):
            return None if callee is None else UnfinishedWork(test, callee)
        callee = caller
    return UnfinishedWork(test)


def innermost_frame(thread: threading.Thread) -> FrameType | None:
    """Return the innermost frame of a thread. None for a greenlet, or if the thread has ended."""
    return sys._current_frames().get(thread.ident or 0)


def current_workers() -> list[object]:
    """Return the thread of the caller, and its task if it has one."""
    loop = asyncio.events._get_running_loop()
    task = asyncio.tasks.current_task(loop) if loop is not None else None
    if task is None:
        return [threading.current_thread()]
    return [threading.current_thread(), task]


def _walk_stack(frame: FrameType | None) -> Iterator[FrameType]:
    while frame is not None:
        yield frame
        frame = frame.f_back


def _waits_for_job(frame: FrameType) -> bool:
    """Return whether `frame` is a `Queue.get` that waits on an empty queue without a timeout."""
    if frame.f_code is not _QUEUE_GET:
        return False
    variables = frame.f_locals
    if not variables["block"] or variables["timeout"] is not None:
        return False  # The thread goes on by itself.
    return not variables["self"]._qsize()


def _is_pool_without_backlog(frame: FrameType) -> bool:
    """Return whether `frame` is the main loop of a pool thread whose job queue is empty."""
    variable = _POOL_QUEUES.get((frame.f_globals.get("__name__", ""), frame.f_code.co_name))
    if variable is None:
        return False
    jobs = frame.f_locals.get(variable)
    return jobs is not None and bool(jobs.empty())
