"""Remembers which of our own stopped nodes refuse connections.

Each cluster node tries to reach a stopped one ten times a second. With sockets, these attempts would take
half of the time that a test spends on moving the clock past a failover.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Collection, Iterator
from typing import Final, NamedTuple

_VALID_S: Final = 0.5
"""After this much real time, a socket checks again whether another program has taken the port."""


class _Refusal(NamedTuple):
    until_s: float
    error_arguments: tuple[object, ...]


class Refusals:
    """The recent refusals on ports that are reserved for our nodes. Others may listen on any other port."""

    def __init__(self, real_time_s: Callable[[], float]) -> None:
        self._real_time_s = real_time_s
        self._own_ports: set[int] = set()
        self._recent: dict[tuple[str, int], _Refusal] = {}

    @contextlib.contextmanager
    def reserving(self, ports: Collection[int]) -> Iterator[None]:
        """Treat these ports as our own during the block."""
        self._own_ports.update(ports)
        try:
            yield
        finally:
            self._own_ports.difference_update(ports)
            self.forget()

    def forget(self) -> None:
        """Let the next connection to each port use a socket."""
        self._recent = {}  # A new dictionary, so that an attempt in progress adds its refusal to the old one.

    @contextlib.contextmanager
    def attempt(self, host: str, port: int) -> Iterator[None]:
        """Run a block that connects. If it was refused a moment ago, raise that error again instead."""
        recent = self._recent
        refusal = recent.get((host, port))
        if refusal is not None and self._real_time_s() < refusal.until_s:
            raise ConnectionRefusedError(*refusal.error_arguments)
        try:
            yield
        except ConnectionRefusedError as error:
            if port in self._own_ports:
                recent[host, port] = _Refusal(self._real_time_s() + _VALID_S, error.args)
            raise
