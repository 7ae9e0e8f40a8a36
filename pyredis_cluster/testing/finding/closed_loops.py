"""Deals with the connections and tasks that a closed event loop leaves to the repeated tests."""

from __future__ import annotations

import asyncio
import contextlib
import sys
from collections.abc import Iterator
from typing import Any

import pytest

from pyredis_cluster.finders.record.gates import CLIENTS


@contextlib.contextmanager
def reconnect_after_closed_loops() -> Iterator[None]:
    """During the block, redis-py and valkey-py reopen a connection whose event loop has been closed.

    They would otherwise reuse it, and fail with "Event loop is closed".
    """
    with pytest.MonkeyPatch.context() as patches:
        for library in CLIENTS:
            module = sys.modules.get(f"{library}.asyncio.connection")
            if module is not None:
                base_class = getattr(module, "AbstractConnection", module.Connection)
                patches.setattr(base_class, "is_connected", _require_open_loop(base_class.is_connected))
        yield


def _require_open_loop(original: Any) -> property:
    """Wrap the property `is_connected`, so that it is false once the connection's loop is closed."""

    def is_connected(connection: Any) -> bool:
        return bool(original.fget(connection)) and not _has_closed_loop(connection._writer)

    return property(is_connected)


def _has_closed_loop(writer: object) -> bool:
    if not isinstance(writer, asyncio.StreamWriter):  # It is a mock.
        return False
    loop: asyncio.AbstractEventLoop | None = getattr(writer, "_loop", None)
    return loop is not None and loop.is_closed()


def protect_abandoned_tasks() -> None:
    """Keep Python 3.11 from crashing when it collects a task that was pending when its loop was closed.

    The collector may close an inner coroutine first. If that drops the last reference to the task, as the
    end of `asyncio.timeout` can, the task closes the same coroutine again while it runs. A task that refers
    to itself is freed only afterwards.
    """
    all_tasks = getattr(asyncio.tasks, "_all_tasks", ())  # Later versions have neither this set nor the bug.
    with contextlib.suppress(RuntimeError):  # Another thread has added a task. The next run tries again.
        for task in list(all_tasks):
            if not task.done() and task.get_loop().is_closed():
                task.pyredis_cluster_cycle = task
