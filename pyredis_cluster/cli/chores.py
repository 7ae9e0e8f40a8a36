"""Runs a server's long tasks, such as freeing large tables, in short steps between client requests."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Final

from pyredis_cluster.keyspace.chores import Chores

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

_SLICE_NS: Final = 1_000_000


class SlicedChores(Chores):
    """Runs a server's long tasks in slices of about a millisecond, so that clients are not blocked.

    A task (a "chore") is an iterator, and each `next` runs one step of it. The tasks take turns, one step
    each. No step runs while the server is paused. `exempt_from_collection` is called when a large table was
    created, so that the garbage collector does not scan that table.
    """

    def __init__(self, server: Server, exempt_from_collection: Callable[[], None]) -> None:
        self._server = server
        self._exempt_from_collection = exempt_from_collection
        self._chores: deque[Iterator[None]] = deque()
        self._is_scheduled = False

    def add(self, steps: Iterator[None]) -> None:
        self._chores.append(steps)
        self._schedule()

    def table_created(self) -> None:
        self._exempt_from_collection()

    def _schedule(self) -> None:
        """Schedule the next slice if tasks are waiting and no slice is scheduled yet."""
        if self._chores and not self._is_scheduled:
            self._is_scheduled = True
            self._server.call_later(0, self._run_slice)

    def _run_slice(self) -> None:
        """Run steps of the tasks for about a millisecond, and schedule the rest."""
        clock_ns = self._server.state.monotonic_ns
        end_ns = clock_ns() + _SLICE_NS
        self._is_scheduled = False
        try:
            while self._chores and clock_ns() < end_ns:
                steps = self._chores.popleft()
                has_more_steps = next(steps, "exhausted") is None  # Each step yields None.
                if has_more_steps:
                    self._chores.append(steps)
        finally:  # a chore that fails does not stop the others
            self._schedule()
