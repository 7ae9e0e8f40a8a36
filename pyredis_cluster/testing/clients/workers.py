"""Distinguishes work that a test has left running from idle threads that wait for a new job."""

from __future__ import annotations

import asyncio
import queue
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from types import FrameType
from typing import Final

from pyredis_cluster.interpreter.collector import current_frames, reading_other_threads

_POOL_QUEUES: Final = {
    ("concurrent.futures.thread", "_worker"): "work_queue",
    ("multiprocessing.pool", "worker"): "inqueue",
}
"""For each thread pool of Python: (module, thread's main function), and its variable for the job queue."""
_QUEUE_GET: Final = getattr(queue.Queue.get, "__code__", None)  # gevent's is compiled.


@dataclass(slots=True, frozen=True)
class UnfinishedWork:
    """Work that a thread or task was still doing when the test named `test` ended."""

    test: str
    job: FrameType | None = None
    """In a thread pool, the call that was running. Later jobs of the thread belong to later tests."""

    def includes(self, frame: FrameType | None) -> bool:
        """Return whether the call stack that ends in `frame` is still doing this work.

        For a thread pool, the job's call must be on that stack. For any other worker, the answer is always
        True.
        """
        return self.job is None or self.job in _walk_stack(frame)

    def is_finished_by(self, worker: object) -> bool:
        """Return whether the thread `worker` has exited, or has finished this job. False for a task."""
        if not isinstance(worker, threading.Thread):
            return False
        with reading_other_threads():
            return worker not in threading.enumerate() or not self.includes(_innermost_frame(worker))


def find_leftover(thread: threading.Thread, test: str) -> UnfinishedWork | None:
    """Return the work that a thread is still doing at the end of `test`; None if the thread is idle.

    A thread is idle if it waits for a job on an empty queue. For a pool thread with no further jobs queued,
    only the current job counts as unfinished work.
    """
    callee = None
    with reading_other_threads():
        for caller in _walk_stack(_innermost_frame(thread)):
            if _waits_for_job(caller):
                return None
            if _is_pool_without_backlog(caller):
                return None if callee is None else UnfinishedWork(test, callee)
            callee = caller
    return UnfinishedWork(test)


def _innermost_frame(thread: threading.Thread) -> FrameType | None:
    """Return the innermost frame of a thread. None for a greenlet, or if the thread has ended."""
    return current_frames().get(thread.ident or 0)


def current_workers() -> list[object]:
    """Return the current thread, and also the current asyncio task if there is one."""
    loop = asyncio.events._get_running_loop()
    task = asyncio.tasks.current_task(loop) if loop is not None else None
    if task is None:
        return [threading.current_thread()]
    return [threading.current_thread(), task]


def _walk_stack(frame: FrameType | None) -> Iterator[FrameType]:
    """Yield `frame` and then the frames of its callers, from the innermost to the outermost."""
    while frame is not None:
        yield frame
        frame = frame.f_back


def _waits_for_job(frame: FrameType) -> bool:
    """Return whether `frame` is a `Queue.get` that waits on an empty queue without a timeout."""
    if frame.f_code is not _QUEUE_GET:
        return False
    variables = frame.f_locals
    if not variables["block"] or variables["timeout"] is not None:
        return False  # The thread will continue even without a new job.
    return not variables["self"]._qsize()


def _is_pool_without_backlog(frame: FrameType) -> bool:
    """Return whether `frame` is the main loop of a pool thread whose job queue is empty."""
    variable = _POOL_QUEUES.get((frame.f_globals.get("__name__", ""), frame.f_code.co_name))
    if variable is None:
        return False
    jobs = frame.f_locals.get(variable)
    return jobs is not None and bool(jobs.empty())
