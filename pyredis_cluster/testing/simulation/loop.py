"""An asyncio event loop with virtual time: when nothing is left to do, time moves to the next timer.

It has no sockets, files, signals or threads. A program that takes its random decisions from a seed runs the
same way each time. Timers that are due at the same time fire in the order in which they were set.
"""

from __future__ import annotations

import asyncio
import heapq
import itertools
import math
from collections import deque
from collections.abc import Callable, Coroutine
from contextvars import Context
from typing import Any, Final, TypeVar, TypeVarTuple, Unpack

from pyredis_cluster.deployment.time.movable_loop import Timer, next_long_timer_s
from pyredis_cluster.testing.simulation.waiting import who_waits

_T = TypeVar("_T")
_Args = TypeVarTuple("_Args")

_CLOCK_RESOLUTION_S = 1e-9
"""Timers that are due within this time of each other fire together."""

# Indexes into a `Timer` tuple
_DUE_S: Final = 0
_HANDLE: Final = 2


class DeadlockError(RuntimeError):
    """The program waits for something that never happens, or takes more virtual time than allowed.

    The message names the waiting tasks.
    """


class VirtualLoop(asyncio.BaseEventLoop):
    """An event loop whose `time` begins at 0 and moves only when no callback is left to run."""

    poll_s = 0.002
    """The seconds between two checks of a condition in `deployment.waiting.until`."""
    _ready: deque[asyncio.Handle]
    _stopping: bool

    def __init__(self) -> None:
        super().__init__()
        self._now_s = 0.0
        # Keep timers in a separate heap. The timer heap of asyncio is slow, because it compares timers with a
        # Python method.
        self._timers: list[Timer[asyncio.TimerHandle]] = []
        self._timer_numbers = itertools.count()
        self.limit_s = math.inf
        """The virtual time at which a program fails if it has not ended."""
        self._failure: BaseException | None = None
        self.set_exception_handler(self._store_first_failure)

    def time(self) -> float:
        """Return the virtual seconds since the loop was created."""
        return self._now_s

    def call_at(
        self,
        when: float,
        callback: Callable[[Unpack[_Args]], object],
        *args: *_Args,
        context: Context | None = None,
    ) -> asyncio.TimerHandle:
        """Call `callback` when the loop's time reaches `when`."""
        handle = asyncio.TimerHandle(when, callback, args, self, context)
        heapq.heappush(self._timers, (when, next(self._timer_numbers), handle, self._now_s))
        return handle

    def jump(self, to_s: float) -> None:
        """Set the time forward to `to_s`. Timers that are then due run in the loop's next iteration."""
        self._now_s = max(self._now_s, to_s)

    def next_long_timer_s(self) -> float:
        """Return when the next long timer (set over a second ahead) is due; infinity if there is none.

        Shorter timers are ignored: they are for the work that servers repeat many times a second.
        """
        return next_long_timer_s(self._timers)

    def run(self, main: Coroutine[Any, Any, _T]) -> _T:
        """Run a coroutine to its end. Returns its result, or raises its error.

        Raises `DeadlockError` if it waits for something that never happens. If the coroutine succeeds but a
        callback has failed meanwhile, the error of the first such callback is raised.
        """
        result = self.run_until_complete(main)
        failure, self._failure = self._failure, None
        if failure is not None:
            raise failure
        return result

    def _store_first_failure(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        """Keep the first uncaught exception of a callback or task, so that `run` can raise it."""
        self._failure = self._failure or context.get("exception")

    def _run_once(self) -> None:
        """Run one iteration of the loop, for asyncio. If no callback is ready, skip to the next timer."""
        ready, timers = self._ready, self._timers
        if not ready and not self._stopping:
            self._skip_to_next_timer()
        end_s = self._now_s + _CLOCK_RESOLUTION_S
        while timers and timers[0][_DUE_S] <= end_s:
            timer = heapq.heappop(timers)[_HANDLE]
            if not timer.cancelled():
                ready.append(timer)
        for _ in range(len(ready)):
            handle = ready.popleft()
            if not handle.cancelled():
                handle._run()

    def _skip_to_next_timer(self) -> None:
        """Set the time to when the next timer is due. Raises DeadlockError if none is due by `limit_s`."""
        timers = self._timers
        while timers and timers[0][_HANDLE].cancelled():
            heapq.heappop(timers)
        if not timers:
            raise self._deadlock_error("Deadlock: every task is waiting, and no timer is pending")
        due_s = timers[0][_DUE_S]
        if due_s > self.limit_s:
            raise self._deadlock_error(f"Timed out after limit_s={self.limit_s:g} s of virtual time")
        self._now_s = max(self._now_s, due_s)

    def _deadlock_error(self, reason: str) -> DeadlockError:
        """Return an error whose message gives `reason` and lists the waiting tasks."""
        waiting = who_waits(self)
        return DeadlockError(f"{reason}. Waiting tasks:\n{waiting}" if waiting else reason)

    def _write_to_self(self) -> None:
        """Called by asyncio to wake the loop from another thread. Does nothing: no other thread uses it."""

    def close(self) -> None:
        """Cancel all tasks and close the loop."""
        if not self.is_closed():
            for task in asyncio.all_tasks(self):
                task.cancel()
            if not self.is_running():
                self.run_until_complete(asyncio.sleep(0))
        self._timers.clear()
        super().close()
