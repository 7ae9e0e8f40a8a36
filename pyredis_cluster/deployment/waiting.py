"""Waits for conditions of nodes by polling, because the nodes have no event that could be awaited."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Final, TypeVar

from pyredis_cluster.interpreter import real_time
from pyredis_cluster.server.errors import StateError

_T = TypeVar("_T")

_CHECKS_WITHOUT_DELAY: Final = 4
"""The first checks are only one event loop iteration apart, which often suffices within this process."""
_POLL_S: Final = 0.002
_MAX_POLL_S: Final = 0.02
"""The longer a wait lasts, the less often it checks, up to this interval."""


class WaitTimeoutError(TimeoutError):
    """A wait has timed out. `what` is the condition that did not become true."""

    what = ""
    obstacle = ""
    """A sentence about the node that was in the way, if that is known."""


def describe_timeout(elapsed_s: float, what: str) -> str:
    """Return the first sentence of the message of a timeout."""
    return f"Timed out after {elapsed_s:.1f} s waiting until {what}."


def _get_virtual_poll_s() -> float:
    """Return the polling interval of an event loop with virtual time, or 0 for any other loop."""
    return getattr(asyncio.events.get_running_loop(), "poll_s", 0)


def now_s() -> float:
    """Return the time by which waits are measured: virtual time if the loop has it, or else real time."""
    return asyncio.events.get_running_loop().time() if _get_virtual_poll_s() else real_time.monotonic()


class Deadline:
    """A time limit that begins now, and that several waits can share."""

    def __init__(self, limit_s: float) -> None:
        self._limit_s = limit_s
        self._start_s = now_s()

    @property
    def remaining_s(self) -> float:
        """The seconds until the limit, or 0 if it has passed."""
        return max(self._start_s + self._limit_s - now_s(), 0)

    async def wait_until(self, holds: Callable[[], bool | Awaitable[bool]], what: str) -> None:
        """Poll until `holds()`, which may be a coroutine function, is true. Raises TimeoutError.

        `what` describes the condition for the error message, such as "the cluster is ready".
        """
        virtual_poll_s = _get_virtual_poll_s()
        quick_checks_left = 0 if virtual_poll_s else _CHECKS_WITHOUT_DELAY
        while True:
            check_began_s = now_s()
            result = holds()
            if isinstance(result, Awaitable):
                result = await result
            if result:
                return
            if quick_checks_left:
                quick_checks_left -= 1
                await asyncio.tasks.sleep(0)
            elif (elapsed_s := now_s() - self._start_s) > self._limit_s:
                error = WaitTimeoutError(describe_timeout(elapsed_s, what))
                error.what = what
                raise error
            else:  # Leave most of the time to the nodes, even if there are so many that a check takes long.
                poll_s = min(_POLL_S + elapsed_s / 20, _MAX_POLL_S)
                await real_time.sleep(virtual_poll_s or max(poll_s, 2 * (now_s() - check_began_s)))


async def until(holds: Callable[[], bool | Awaitable[bool]], limit_s: float, what: str) -> None:
    """Poll until `holds()` is true, as `Deadline.wait_until` does, for at most `limit_s` seconds."""
    await Deadline(limit_s).wait_until(holds, what)


class Backoff:
    """Says when to repeat an action: at once, then after intervals that grow by `factor`."""

    def __init__(self, interval_s: float, *, factor: float, max_interval_s: float = math.inf) -> None:
        self._interval_s = interval_s
        self._factor = factor
        self._max_interval_s = max_interval_s
        self._due_s = now_s()

    def is_due(self) -> bool:
        """Return whether it is time for the action. If so, the next interval begins."""
        if now_s() < self._due_s:
            return False
        self.postpone()
        return True

    def postpone(self) -> None:
        """Begin the next interval."""
        self._due_s = now_s() + self._interval_s
        self._interval_s = min(self._interval_s * self._factor, self._max_interval_s)


def at_once(work: Coroutine[Any, Any, _T]) -> _T:
    """Run a coroutine that never suspends, without an event loop, and return its result.

    Use it for coroutines that only call nodes in this process. Raises RuntimeError if it does suspend.
    """
    try:
        work.send(None)
    except StopIteration as end:
        result: _T = end.value
        return result
    work.close()
    raise StateError("this call cannot wait for the running operation or script: await that first")
