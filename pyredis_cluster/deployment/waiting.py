"""Waits for conditions of nodes by polling, because the nodes have no event that could be awaited."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Final, TypeVar

from pyredis_cluster.server import real_time

_T = TypeVar("_T")

_CHECKS_WITHOUT_DELAY: Final = 4
"""The first checks are only one event loop iteration apart, which often suffices within this process."""
_POLL_S: Final = 0.002


async def until(holds: Callable[[], bool | Awaitable[bool]], limit_s: float, what: str) -> None:
    """Poll until `holds()` is true. Raises TimeoutError after `limit_s` seconds.

    `holds` may be a coroutine function. `what` describes the condition for the error message, such as "the
    cluster is ready". An event loop with virtual time sets the polling interval in its attribute `poll_s`.
    """
    loop = asyncio.events.get_running_loop()
    virtual_poll_s = getattr(loop, "poll_s", 0)
    now_s = loop.time if virtual_poll_s else real_time.monotonic
    deadline_s = now_s() + limit_s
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
        elif now_s() > deadline_s:
            raise TimeoutError(f"not within {limit_s} s: {what}")
        else:  # Leave most of the time to the nodes, even if there are so many that a check takes long.
            await real_time.sleep(virtual_poll_s or max(_POLL_S, 2 * (now_s() - check_began_s)))


def at_once(work: Coroutine[Any, Any, _T]) -> _T:
    """Run a coroutine that never suspends, without an event loop, and return its result.

    Use it for coroutines that only call nodes in this process. Raises AssertionError if it does suspend.
    """
    try:
        work.send(None)
    except StopIteration as end:
        result: _T = end.value
        return result
    work.close()
    raise AssertionError(f"{work} has to wait")
