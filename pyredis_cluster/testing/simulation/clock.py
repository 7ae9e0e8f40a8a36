"""The clock of one host in virtual time."""

from __future__ import annotations

import asyncio
from typing import Final

EPOCH_NS: Final = 1_700_000_000 * 10**9


class SimulatedClock:
    """A server's clock in virtual time. Set `skew_s` to put its wall clock that many seconds ahead."""

    def __init__(self, loop: asyncio.AbstractEventLoop, *, epoch_ns: int = EPOCH_NS) -> None:
        """Create a clock that shows the Unix time `epoch_ns` when the loop's time is 0."""
        self._loop = loop
        self._epoch_ns = epoch_ns
        self.skew_s = 0.0

    def unix_ns(self) -> int:
        """Return the wall-clock time in nanoseconds since 1970. It may jump."""
        return self._epoch_ns + int((self._loop.time() + self.skew_s) * 1e9)

    def monotonic_ns(self) -> int:
        """Return nanoseconds on a clock that never goes back. Only differences have a meaning."""
        return int(self._loop.time() * 1e9)
