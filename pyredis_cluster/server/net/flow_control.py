"""The flow control of the transports that keep their own write buffer."""

from __future__ import annotations

import asyncio


class FlowControl:
    """Tells a protocol to pause and to resume writing, strictly in turns, as asyncio's transports do."""

    def __init__(self, protocol: asyncio.BaseProtocol | None = None) -> None:
        self.protocol = protocol
        """None before the connection is made, and after it is lost."""
        self._is_paused = False

    def pause(self) -> None:
        """Call this when the buffer is above its high-water mark."""
        if not self._is_paused and self.protocol is not None:
            self._is_paused = True
            self.protocol.pause_writing()

    def resume(self) -> None:
        """Call this when the buffer has drained to its low-water mark."""
        if self._is_paused and self.protocol is not None:
            self._is_paused = False
            self.protocol.resume_writing()
