"""Lets the operations of a deployment that must not overlap take turns.

These are moves of slots, safety copies, snapshots and their restoring, resets, and changes of membership.
Faults, failovers and restarts take no turn, because they may strike at any time.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable
from typing import Any, Final

from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.server.errors import StateError

_CANCEL_LIMIT_S: Final = 60.0


class OperationQueue:
    """The operations of one deployment that are running or waiting."""

    def __init__(self) -> None:
        self._lock = asyncio.Lock()
        self._task_in_turn: asyncio.Task[Any] | None = None
        self._cancellable: dict[asyncio.Task[Any], bool] = {}
        """Maps each task that is in `run_unless_reset` to whether a reset has cancelled it."""

    @property
    def tasks(self) -> set[asyncio.Task[Any]]:
        """The task whose turn it is, and those in `run_unless_reset`."""
        return set(filter(None, (self._task_in_turn, *self._cancellable)))

    @contextlib.asynccontextmanager
    async def take_turn(self) -> AsyncIterator[None]:
        """Run the block after all operations that asked earlier. An operation can contain others."""
        task = asyncio.current_task()
        if task is not None and task is self._task_in_turn:
            yield
            return
        async with self._lock:
            self._task_in_turn = task
            try:
                yield
            finally:
                self._task_in_turn = None

    async def run_unless_reset(self, operation: Awaitable[object]) -> object:
        """Await an operation on the nodes. If a reset happens first, cancel it and raise RuntimeError."""
        if (task := asyncio.current_task()) is None:
            return await operation
        self._cancellable[task] = False
        try:
            return await operation
        except asyncio.CancelledError:
            was_cancelled_by_reset = self._cancellable[task]
            # If another cancellation is pending besides that of the reset, pass it on.
            if was_cancelled_by_reset and not task.uncancel():
                raise StateError("the nodes were reset before the operation had finished") from None
            raise
        finally:
            del self._cancellable[task]

    async def cancel_for_reset(self) -> bool:
        """Cancel the operations in `run_unless_reset`, and wait for them. Return whether there were any."""
        if not self._cancellable:
            return False
        for task, is_cancelled in self._cancellable.items():
            self._cancellable[task] = is_cancelled or task.cancel()
        await until(
            lambda: not any(self._cancellable.values()),
            _CANCEL_LIMIT_S,
            "the running FAULT commands are cancelled",
        )
        return True
