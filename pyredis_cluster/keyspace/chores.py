"""Runs long tasks on large dicts and lists in short steps, so that clients are served in between.

`Keyspace.chores` is set only in dedicated server processes. Servers that are embedded in a test run such
tasks to completion at once.
"""

from __future__ import annotations

from collections.abc import Iterator
from heapq import heappush
from typing import Any, Final, Protocol

MANY_KEYS: Final = 10_000
"""Tables with fewer keys are processed at once, not in steps, since that takes a millisecond at most."""
_KEYS_PER_STEP: Final = 250

Table = dict[Any, Any] | list[Any]


class Chores(Protocol):
    """Runs long tasks, such as freeing a large table, in short steps between the requests of clients."""

    def add(self, steps: Iterator[None]) -> None:
        """Schedule a task, of which each `next(steps)` runs one step.

        The task starts in the next iteration of the event loop. No step runs during a command.
        """

    def table_created(self) -> None:
        """Keep the garbage collector from looking through a large table that was just created."""


def freeing(*tables: Table) -> Iterator[None]:
    """Empty unused tables, yielding after each batch. Freeing them at once would block the server."""
    for table in tables:
        remove = table.popitem if isinstance(table, dict) else table.pop
        while table:
            for _ in range(min(len(table), _KEYS_PER_STEP)):
                remove()
            yield


def refilling(
    deadlines: list[tuple[int, bytes]], tables: list[dict[bytes, int]], chores: Chores
) -> Iterator[None]:
    """Push the keys of `tables` with their expiry times onto the heap `deadlines`. Yields after each batch.

    The tables may change between two batches.
    """
    for expires in tables:
        keys = list(expires)
        if len(keys) >= MANY_KEYS:
            chores.table_created()
        while keys:
            for key in keys[-_KEYS_PER_STEP:]:
                if key in expires:
                    heappush(deadlines, (expires[key], key))
            del keys[-_KEYS_PER_STEP:]
            yield
