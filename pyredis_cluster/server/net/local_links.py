"""Connections between servers of one event loop, without sockets.

Each pair of cluster nodes has two connections. For a hundred nodes in one process, sockets would need twenty
thousand open files, which is more than most systems allow, and system calls would take most of the time.
"""

from __future__ import annotations

import asyncio
import socket
from collections import deque
from collections.abc import Callable
from typing import Final, Protocol

from pyredis_cluster.server.net.flow_control import FlowControl

_WINDOW_BYTES: Final = 2 * 1024 * 1024
"""How much unread data a connection holds before the sender has to wait, like the buffers of a socket."""

_HIGH_WATER_BYTES: Final = 64 * 1024
_LOW_WATER_BYTES: Final = 16 * 1024
_FIRST_PORT: Final = 32768
_PORT_COUNT: Final = 28232
_WILDCARDS: Final = ("*", "0.0.0.0", "::", "::*")

Factory = Callable[[], asyncio.Protocol]


class LocalLinks:
    """Connects servers of one event loop without sockets, and delivers the data that they send."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self._places: dict[tuple[str, int], LocalAccepting] = {}
        self._due: deque[LocalTransport] = deque()
        self._is_scheduled = False
        self._connection_count = 0

    def offer(self, address: str, port: int, factory: Factory) -> LocalAccepting:
        """Listen on one address of `bind`, and serve connections with protocols from `factory`."""
        return LocalAccepting(self._places, (_plain(address), port), factory)

    def find(self, host: str, port: int) -> LocalAccepting | None:
        """Return the listener that a connection to this address would reach, if any."""
        accepting = self._places.get((host, port))
        if accepting is None and (host.startswith("127.") or host == "::1"):
            return self._places.get(("", port))
        return accepting

    def connect(self, factory: Factory, host: str, port: int) -> bool:
        """Connect a protocol from `factory` to a listener. Return False if nothing listens there."""
        accepting = self.find(host, port)
        if accepting is None:
            return False
        near_name = (host, _FIRST_PORT + self._connection_count % _PORT_COUNT)
        self._connection_count += 1
        near = LocalTransport(self, near_name, (host, port))
        far = LocalTransport(self, (host, port), near_name)
        near.peer, far.peer = far, near
        near.begin(factory())
        accepting.take(far)
        return True

    def wake(self, transport: LocalTransport) -> None:
        """Schedule the delivery of data that `transport` has received."""
        if transport.is_due:
            return
        transport.is_due = True
        self._due.append(transport)
        if not self._is_scheduled:
            self._is_scheduled = True
            self.loop.call_soon(self._deliver)

    def _deliver(self) -> None:
        self._is_scheduled = False
        due = self._due
        # Data that is sent during a delivery is delivered in the next iteration of the loop, as over sockets.
        for _ in range(len(due)):
            transport = due.popleft()
            transport.is_due = False
            transport.deliver()


class UnbegunTransport(Protocol):
    """One end of a new connection, before `begin` gives it the protocol that handles its data."""

    def begin(self, protocol: asyncio.Protocol) -> None:
        """Start to use `protocol` for this connection."""

    def abort(self) -> None:
        """Close the connection immediately."""


class LocalAccepting:
    """An in-process listener that uses no socket. While it is paused, connections wait to be accepted.

    It is registered in `places` under its `name` until it is closed.
    """

    listener: socket.socket | None = None

    def __init__(
        self, places: dict[tuple[str, int], LocalAccepting], name: tuple[str, int], factory: Factory
    ) -> None:
        self.name = name
        self._places = places
        self._factory = factory
        self.is_paused = False
        self._waiting: list[UnbegunTransport] = []
        self._on_waiting: Callable[[], None] = lambda: None
        places[name] = self

    def take(self, transport: UnbegunTransport) -> None:
        """Accept a connection, or queue it while the listener is paused."""
        if self.is_paused:
            self._waiting.append(transport)
            self._on_waiting()
        else:
            transport.begin(self._factory())

    def pause(self, on_waiting: Callable[[], None] = lambda: None) -> None:
        """Queue new connections until `resume`, and call `on_waiting` for each."""
        self.is_paused, self._on_waiting = True, on_waiting

    def resume(self) -> None:
        """Accept the queued connections and new ones."""
        self.is_paused = False
        waiting, self._waiting = self._waiting, []
        for transport in waiting:
            transport.begin(self._factory())

    def close(self) -> None:
        """Stop listening and close queued connections. Accepted connections stay open."""
        if self._places.get(self.name) is self:
            del self._places[self.name]
        waiting, self._waiting = self._waiting, []
        for transport in waiting:
            transport.abort()


class LocalTransport(asyncio.Transport):
    """One end of a connection without a socket. Data arrives before the end of the stream, as with TCP."""

    peer: LocalTransport

    def __init__(self, links: LocalLinks, name: tuple[str, int], peer_name: tuple[str, int]) -> None:
        super().__init__({"sockname": name, "peername": peer_name})
        self.is_due = False
        self._links = links
        self._protocol: asyncio.Protocol | None = None
        self._inbox: list[bytes] = []
        self._inbox_bytes = 0
        self._has_peer_ended = False
        self._is_reading = True
        self._is_closing = False
        self._flow = FlowControl()

    def begin(self, protocol: asyncio.Protocol) -> None:
        """Start to use `protocol` for this connection."""
        self._protocol = self._flow.protocol = protocol
        protocol.connection_made(self)
        self._wake()

    def _wake(self) -> None:
        if self._inbox or self._has_peer_ended:
            self._links.wake(self)

    def deliver(self) -> None:
        """Pass received data and the end of the stream to the protocol, unless reading is paused."""
        protocol = self._protocol
        if protocol is None or not self._is_reading or self._is_closing:
            return
        try:
            if self._inbox:
                inbox, self._inbox, self._inbox_bytes = self._inbox, [], 0
                protocol.data_received(inbox[0] if len(inbox) == 1 else b"".join(inbox))
                self.peer._resume_writing()
            is_at_eof = self._has_peer_ended and self._is_reading and not self._is_closing
            if is_at_eof and not protocol.eof_received():
                self.close()
        except Exception as error:
            self._fail(error)

    def _fail(self, error: Exception) -> None:
        context = {"message": "Failure of a protocol", "exception": error, "transport": self}
        self._links.loop.call_exception_handler(context)
        self.abort()

    def write(self, data: bytes | bytearray | memoryview) -> None:
        peer = self.peer
        if self._is_closing or peer._is_closing or not data:
            return
        peer._inbox.append(bytes(data))
        peer._inbox_bytes += len(data)
        peer._wake()
        if self.get_write_buffer_size() > _HIGH_WATER_BYTES:
            self._flow.pause()

    def _resume_writing(self) -> None:
        if self.get_write_buffer_size() <= _LOW_WATER_BYTES:
            self._flow.resume()

    def get_write_buffer_size(self) -> int:
        """By how many bytes the data that the peer has not read exceeds the simulated socket buffer."""
        return max(self.peer._inbox_bytes - _WINDOW_BYTES, 0)

    def pause_reading(self) -> None:
        self._is_reading = False

    def resume_reading(self) -> None:
        self._is_reading = True
        self._wake()

    def is_reading(self) -> bool:
        return self._is_reading

    def is_closing(self) -> bool:
        return self._is_closing

    def close(self) -> None:
        """Close the connection. Data that was written before still arrives."""
        if self._is_closing:
            return
        self._is_closing = True
        self.peer._has_peer_ended = True
        self.peer._wake()
        self._links.loop.call_soon(self._tell)

    def abort(self) -> None:
        """Close the connection. Earlier data still arrives, as a real socket would already have sent it."""
        self.close()

    def _tell(self) -> None:
        protocol, self._protocol = self._protocol, None
        self._flow.protocol = None
        self._inbox.clear()
        self._inbox_bytes = 0
        if protocol is not None:
            protocol.connection_lost(None)


def _plain(address: str) -> str:
    return "" if address in _WILDCARDS else address
