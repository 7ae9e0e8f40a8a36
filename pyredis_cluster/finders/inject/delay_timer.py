"""Adds up the real time for which the injection of a fault delays the clients."""

from __future__ import annotations

from pyredis_cluster.interpreter import real_time


class DelayTimer:
    """A stopwatch that can be stopped and started again. One thread controls it, and any may read it."""

    def __init__(self) -> None:
        self._state: tuple[float, float | None] = (0.0, None)
        """The seconds before the latest start, and the time of that start, or None if it is stopped."""

    def read_s(self) -> float:
        """Return the total so far."""
        earlier_s, started_at_s = self._state
        if started_at_s is None:
            return earlier_s
        return earlier_s + real_time.monotonic() - started_at_s

    def start(self) -> None:
        """Begin or continue to count."""
        self._state = (self.read_s(), real_time.monotonic())

    def stop(self) -> None:
        """Stop counting."""
        self._state = (self.read_s(), None)

    def add(self, seconds: float) -> None:
        """Add a delay that was measured elsewhere."""
        earlier_s, started_at_s = self._state
        self._state = (earlier_s + seconds, started_at_s)
