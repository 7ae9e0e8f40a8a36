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
from collections.abc import Callable, Iterator
from functools import partial
from time import thread_time
from typing import Final

from pyredis_cluster.server import real_time
from pyredis_cluster.testing.growth import Growth

_IS_SUPPORTED: Final = hasattr(gc, "freeze")  # PyPy has another collector.
_MAX_FROZEN_BY_PYTHON: Final = 1000
"""Python 3.12 freezes about 400 objects by itself. A call of `gc.freeze` freezes many thousands."""
_MIN_INTERVAL_S: Final = 1
"""The shortest time between our full collections, unless the process grows."""
_MAX_TIME_SHARE: Final = 0.005
"""The share of time that our full collections may take, unless the process grows. They stop all threads."""


class _PerThreadCallback(real_time.ThreadLocal):
    """An entry of `gc.callbacks` that calls `hook` only in the thread that has set it.

    Other threads run no Python code for it. In such code, the exception of a signal handler would be lost.
    """

    hook: Callable[[str, dict[str, int]], object] = operator.is_
    __call__ = property(operator.attrgetter("hook"))


class FinalizerGuard:
    """Keeps the garbage collector from running finalizers in the middle of server code."""

    def __init__(self) -> None:
        self._callback = _PerThreadCallback()
        self._paused_threshold = 0
        self._has_frozen = False
        self._user_has_frozen = False
        """Cached until the next full collection, because counting frozen objects is O(n)."""
        self._growth = Growth()
        self._is_check_scheduled = False
        self._is_collecting = False
        self._collection_timer: asyncio.TimerHandle | None = None
        self._next_collection_s = real_time.monotonic() + _MIN_INTERVAL_S
        self._join_collector: Callable[[], object] = lambda: None

    def pause_collector(self) -> None:
        """Stop automatic collections in all threads, until `resume_collector`."""
        # With `gc.disable`, we could not tell whether another thread has called it, too.
        if _IS_SUPPORTED and (threshold := gc.get_threshold()[0]):
            gc.set_threshold(0)
            self._paused_threshold = threshold

    def resume_collector(self) -> None:
        """Undo `pause_collector`, unless another thread has set a new threshold meanwhile."""
        threshold = self._paused_threshold
        self._paused_threshold = 0
        if threshold and gc.get_threshold()[0] == 0:
            gc.set_threshold(threshold)

    @contextlib.contextmanager
    def protect_thread(self, loop: asyncio.AbstractEventLoop) -> Iterator[None]:
        """During the block, collections find no garbage if they begin in this thread, which runs `loop`."""
        self._is_check_scheduled = False
        self._is_collecting = False
        self._collection_timer = None
        self._user_has_frozen = False
        self._join_collector = lambda: None  # After a fork, the last collector is the parent's thread.
        callback = self._callback = _PerThreadCallback()
        callback.hook = partial(self._skip_collection, loop)
        callbacks = gc.callbacks if _IS_SUPPORTED else []
        callbacks.append(callback)
        try:
            yield
        finally:
            if callback in callbacks:
                callbacks.remove(callback)
            self._join_collector()

    def _skip_collection(self, loop: asyncio.AbstractEventLoop, phase: str, _info: dict[str, int]) -> None:
        """Freeze all objects during a collection, unless that would end with unfreezing the user's."""
        if phase == "start":
            self._schedule_check(loop)
            if self._user_has_frozen or gc.get_freeze_count() > _MAX_FROZEN_BY_PYTHON:
                self._user_has_frozen = True
            else:
                self._has_frozen = True
                gc.freeze()
        elif self._has_frozen:
            self._has_frozen = False
            gc.unfreeze()

    def _schedule_check(self, loop: asyncio.AbstractEventLoop) -> None:
        if not self._is_check_scheduled:
            self._is_check_scheduled = True
            # The collection may have interrupted the loop while it was changing its timers.
            loop.call_soon_threadsafe(self._plan_collection, loop)

    def _plan_collection(self, loop: asyncio.AbstractEventLoop) -> None:
        """Make up for a skipped collection: now if the process has grown, and otherwise later."""
        self._is_check_scheduled = False
        if self._is_collecting:
            return
        if self._growth.is_large():
            self._start_collector()
        elif self._collection_timer is None:
            self._collection_timer = loop.call_at(self._next_collection_s, self._start_collector)

    def _start_collector(self) -> None:
        """Collect in a new thread, because the test's threads may all be waiting."""
        if self._collection_timer is not None:
            self._collection_timer.cancel()
            self._collection_timer = None
        self._is_collecting = True
        self._join_collector = real_time.start_thread(self._collect, "pyredis-cluster collector")

    def _collect(self) -> None:
        """Run a full collection, unless the user has turned automatic collections off."""
        start_s = thread_time()
        is_on = gc.isenabled() and (self._paused_threshold or gc.get_threshold()[0])
        if not is_on or self._try_collection():
            interval_s = max(_MIN_INTERVAL_S, (thread_time() - start_s) / _MAX_TIME_SHARE)
            self._next_collection_s = real_time.monotonic() + interval_s
            self._growth.reset()
            self._user_has_frozen = False
        self._is_collecting = False

    def _try_collection(self) -> bool:
        """Return whether `gc.collect` has worked. It does nothing while another thread is collecting."""
        phases: list[str] = []
        self._callback.hook = lambda phase, _info: phases.append(phase)
        gc.collect()
        return bool(phases)
