"""Chooses the clients that a periodic task checks next.

Source: clientsCron of Redis 7.2.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from itertools import islice
from typing import Final, Generic, TypeVar

LEAST_CLIENTS: Final = 5

_ClientT = TypeVar("_ClientT")


class Rotation(Generic[_ClientT]):
    """Goes through all clients about once a second, if it is asked `hz` times a second."""

    def __init__(self) -> None:
        self._round: Iterator[_ClientT] = iter(())

    def next_of(self, clients: Collection[_ClientT], hz: int) -> list[_ClientT]:
        """The next few clients. Some of them may have left since the round began."""
        count = max(LEAST_CLIENTS, len(clients) // hz)
        chosen = list(islice(self._round, count))
        missing = min(count, len(clients)) - len(chosen)
        if missing > 0:
            self._round = iter(list(clients))
            chosen += islice(self._round, missing)
        return chosen
