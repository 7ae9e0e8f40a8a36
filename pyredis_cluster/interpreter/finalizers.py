"""Prevents the finalizers (`__del__`) of a test's objects from running in the middle of server code.

The garbage collector runs in whichever thread allocates an object, and calls `__del__` there. If a finalizer
interrupts server code and sends a Redis command, it waits forever for the reply.

1. While the main thread runs server code, the collector is paused. It catches up right afterwards.
2. A pause cannot protect the servers' thread, which allocates objects even as it waits for events. So a
   collection that begins there finds nothing: all objects are frozen until it ends.
3. Unfreezing moves all objects to the oldest generation. A full collection in a new thread frees the garbage
   among them: at once if the process has grown (see `growth`), and otherwise after a while.
"""

from __future__ import annotations

import asyncio
import contextlib
import gc
import operator
import threading
from collections.abc import Callable, Iterator
from time import thread_time
from typing import Final

from pyredis_cluster.interpreter import real_time
from pyredis_cluster.interpreter.collector import CRASHES_WITH_PROFILER, IS_CPYTHON, PAUSE
from pyredis_cluster.interpreter.growth import Growth
from pyredis_cluster.interpreter.threads import ThreadLocal, start_thread

_MAX_FROZEN_BY_PYTHON: Final = 1000
"""Python 3.12 freezes about 400 objects by itself. A call of `gc.freeze` freezes many thousands."""
_MIN_INTERVAL_S: Final = 1
"""The shortest time between our full collections, unless the process grows."""
_MAX_TIME_SHARE: Final = 0.005
"""The share of time that our full collections may take, unless the process grows. They stop all threads."""


class _PerThreadCallback(ThreadLocal):
    """An entry of `gc.callbacks` that calls `hook` only in the thread that has set it.

    Other threads run no Python code for it. In such code, the exception of a signal handler would be lost.
    """

    hook: Callable[[str, dict[str, int]], object] = operator.is_
    __call__ = property(operator.attrgetter("hook"))


class FinalizerGuard:
    """Keeps the garbage collector from running finalizers in the thread of `loop`."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._has_frozen = False
        self._user_has_frozen = False
        """Cached until the next full collection, because counting frozen objects is O(n)."""
        self._growth = Growth()
        self._is_check_scheduled = False
        self._is_collecting = False
        self._collection_timer: asyncio.TimerHandle | None = None
        self._next_collection_s = real_time.monotonic() + _MIN_INTERVAL_S
        self._join_collector: Callable[[], object] = lambda: None

    @contextlib.contextmanager
    def protect_thread(self) -> Iterator[None]:
        """During the block, collections find no garbage if they begin in this thread, which runs the loop."""
        callback = _PerThreadCallback()
        callback.hook = self._skip_collection
        callbacks = gc.callbacks if IS_CPYTHON else []
        callbacks.append(callback)
        try:
            yield
        finally:
            if callback in callbacks:
                callbacks.remove(callback)
            self._join_collector()

    def _skip_collection(self, phase: str, _info: dict[str, int]) -> None:
        """Freeze all objects during a collection, unless that would end with unfreezing the user's.

        This must not release the GIL. Until it returns, `gc.collect` does nothing in other threads.
        """
        if phase == "start":
            if not self._is_check_scheduled:
                self._is_check_scheduled = True
                self._loop.call_soon(self._plan_collection)  # The loop may be changing its timers.
            if self._user_has_frozen or gc.get_freeze_count() > _MAX_FROZEN_BY_PYTHON:
                self._user_has_frozen = True
            else:
                self._has_frozen = True
                gc.freeze()
        elif self._has_frozen:
            self._has_frozen = False
            gc.unfreeze()

    def _plan_collection(self) -> None:
        """Make up for a skipped collection: now if the process has grown, and otherwise later."""
        self._is_check_scheduled = False
        if self._is_collecting:
            return
        if self._growth.is_large():
            self._start_collector()
        elif self._collection_timer is None:
            self._collection_timer = self._loop.call_at(self._next_collection_s, self._start_collector)

    def _start_collector(self) -> None:
        """Collect in a new thread, because the test's threads may all be waiting."""
        if self._collection_timer is not None:
            self._collection_timer.cancel()
            self._collection_timer = None
        self._is_collecting = True
        self._join_collector = start_thread(self._collect, "pyredis-cluster collector")

    def _collect(self) -> None:
        """Run a full collection, unless the user has turned automatic collections off."""
        start_s = thread_time()
        count = gc.get_stats()[-1]["collections"]
        is_on = gc.isenabled() and (PAUSE.saved_threshold or gc.get_threshold()[0])
        if is_on and not (CRASHES_WITH_PROFILER and PAUSE.holders and threading.getprofile()):
            gc.collect()  # This does nothing while another thread is collecting.
        if not is_on or gc.get_stats()[-1]["collections"] > count:
            interval_s = max(_MIN_INTERVAL_S, (thread_time() - start_s) / _MAX_TIME_SHARE)
            self._next_collection_s = real_time.monotonic() + interval_s
            self._growth.reset()
            self._user_has_frozen = False
        self._is_collecting = False
