"""The asyncio transport for one end of a pipe. Servers and asynchronous clients use the same class."""

from __future__ import annotations

import asyncio
import contextlib
from _thread import get_ident
from typing import Final

from pyredis_cluster.server.net.network import MOST_RECEIVED_BYTES
from pyredis_cluster.testing.direct.pipe import PipeEnd

_HIGH_WATER_BYTES: Final = 64 * 1024
_LOW_WATER_BYTES: Final = 16 * 1024


class PipeTransport(asyncio.Transport):
    """An asyncio transport for one end of an in-memory pipe, which behaves like the transport of a socket.

    It calls `protocol` in `loop`. `extra` holds additional values for `get_extra_info`.
    """

    def __init__(
        self, loop: asyncio.AbstractEventLoop, end: PipeEnd, protocol: asyncio.Protocol, **extra: object
    ) -> None:
        super().__init__({"sockname": end.address, "peername": end.peer.address, **extra})
        self._loop = loop
        self._end = end
        self._protocol: asyncio.Protocol | None = protocol
        self._unsent = bytearray()
        self._is_scheduled = False
        self._is_reading = True
        self._is_closing = False
        self._is_protocol_paused = False
        self._has_seen_eof = False
        end.on_change = self._schedule_events
        protocol.connection_made(self)
        if end.is_readable:
            self._schedule_events()

    def _schedule_events(self) -> None:
        """Schedule `handle_events_or_abort` in the loop. Any thread may call this."""
        if self._is_scheduled:
            return
        self._is_scheduled = True
        loop = self._loop
        is_own_thread = getattr(loop, "_thread_id", None) == get_ident()
        with contextlib.suppress(RuntimeError):  # The loop is closed.
            if is_own_thread:
                loop.call_soon(self.handle_events_or_abort)
            else:
                loop.call_soon_threadsafe(self.handle_events_or_abort)

    def handle_events_or_abort(self) -> None:
        """Call `handle_events`, and close the connection if the protocol raises an error."""
        self._is_scheduled = False
        try:
            self.handle_events()
        except Exception:
            self.abort()
            raise

    def handle_events(self) -> None:
        """Flush unsent data, then pass one chunk of input, or the end of the stream, to the protocol."""
        end, protocol = self._end, self._protocol
        if self._unsent:
            self._flush()
        if protocol is None or not self._is_reading or self._has_seen_eof or not end.is_readable:
            return
        if data := end.read(MOST_RECEIVED_BYTES):
            protocol.data_received(data)
            if self._is_reading and end.is_readable:
                self._schedule_events()
        else:
            self._has_seen_eof = True
            if not protocol.eof_received():
                self.close()

    def write(self, data: bytes | bytearray | memoryview) -> None:
        if self._is_closing:
            return
        if not self._unsent and len(data) <= self._end.room_bytes:
            self._end.write(bytes(data))
        else:
            self._unsent += data
            self._flush()

    def _flush(self) -> None:
        """Fill the pipe with unsent data, then finish a pending close or apply flow control."""
        unsent = self._unsent
        while unsent and (room_bytes := self._end.room_bytes):
            data = bytes(unsent[:room_bytes])
            del unsent[:room_bytes]
            self._end.write(data)
        if self._is_closing and not unsent:
            self.abort()
        elif self._protocol is not None:
            self._pause_or_resume_protocol(self._protocol)

    def _pause_or_resume_protocol(self, protocol: asyncio.Protocol) -> None:
        """Tell the protocol to stop writing if much data is unsent, and to resume once little is left."""
        if self._is_protocol_paused and len(self._unsent) <= _LOW_WATER_BYTES:
            self._is_protocol_paused = False
            protocol.resume_writing()
        elif not self._is_protocol_paused and len(self._unsent) > _HIGH_WATER_BYTES:
            self._is_protocol_paused = True
            protocol.pause_writing()

    def get_write_buffer_size(self) -> int:
        return len(self._unsent)

    def pause_reading(self) -> None:
        self._is_reading = False

    def resume_reading(self) -> None:
        if not (self._is_reading or self._is_closing):
            self._is_reading = True
            self._schedule_events()

    def is_reading(self) -> bool:
        return self._is_reading

    def is_closing(self) -> bool:
        return self._is_closing

    def close(self) -> None:
        """Close the connection as soon as all data is in the pipe."""
        self._is_closing, self._is_reading = True, False
        if not self._unsent:
            self.abort()

    def abort(self) -> None:
        """Close the connection. Data that is not in the pipe yet is lost."""
        self._is_closing, self._is_reading = True, False
        self._unsent.clear()
        if not self._end.is_closed:
            self._end.close()
            self._loop.call_soon(self._report_loss)

    def _report_loss(self) -> None:
        """Call the protocol's `connection_lost`, at most once."""
        protocol, self._protocol = self._protocol, None
        if protocol is not None:
            protocol.connection_lost(None)
