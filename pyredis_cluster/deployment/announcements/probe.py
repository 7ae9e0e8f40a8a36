"""Finds out where an announced address leads: sends a random word there, and looks for it at the node's port.

Only that tells a forwarder from another server. To Redis, the word is the argument of ECHO. The node itself
never sees it, so neither its statistics nor its log change, and TLS and the cluster bus need nothing special.
"""

from __future__ import annotations

import asyncio
import contextlib
import enum
import os
import socket
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.server.net.accepting import accept_with
from pyredis_cluster.server.net.inheritance import not_inherited
from pyredis_cluster.server.net.network import Network, send
from pyredis_cluster.server.net.originals import Socket

if TYPE_CHECKING:
    from pyredis_cluster.deployment.announcements.listing import Announcement
    from pyredis_cluster.deployment.node import LocalNode

_LIMIT_S: Final = 3.0
_PEEKED_BYTES: Final = 1024
"""Enough for the request, and for any header that a forwarder puts before it."""


class Destination(enum.Enum):
    """Where an address leads."""

    NODE = enum.auto()
    ELSEWHERE = enum.auto()
    NOWHERE = enum.auto()


class _Request(asyncio.Protocol):
    """Sends ECHO with a random word, and notes whether anything comes back."""

    def __init__(self) -> None:
        self.word = os.urandom(16).hex().encode()
        self.transport: asyncio.WriteTransport | None = None
        self.is_answered = False

    def connection_made(self, transport: asyncio.WriteTransport) -> None:  # type: ignore[override]
        self.transport = transport
        send(transport, b"*2\r\n$4\r\nECHO\r\n$%d\r\n%b\r\n" % (len(self.word), self.word))

    def data_received(self, data: bytes) -> None:
        self.is_answered = True

    def connection_lost(self, error: Exception | None) -> None:
        self.is_answered = True


async def probe_running_node(node: LocalNode, announcement: Announcement) -> Destination:
    """Return where an address leads while the node listens on its port. New clients wait meanwhile."""
    with node.server.network.holding(announcement.own_port) as connections:
        return await _probe(announcement, connections)


async def probe_stopped_node(
    open_socket: Callable[[str, int, int], socket.socket],
    addresses: Sequence[str],
    announcement: Announcement,
) -> Destination:
    """Return where an address leads, by listening in the node's place on the `addresses` of its `bind`."""
    with _listening(open_socket, addresses, announcement.own_port) as connections:
        return await _probe(announcement, connections)


@contextlib.contextmanager
def _listening(
    open_socket: Callable[[str, int, int], socket.socket], addresses: Sequence[str], port: int
) -> Iterator[list[socket.socket]]:
    loop = asyncio.get_running_loop()
    connections: list[socket.socket] = []
    with contextlib.ExitStack() as stack:

        def keep(connection: socket.socket) -> None:
            connections.append(stack.enter_context(not_inherited(connection)))

        for address in addresses:
            with contextlib.suppress(OSError):  # The node's start reports that.
                listener = not_inherited(open_socket(address.removeprefix("-"), port, socket.SOMAXCONN))
                listener.setblocking(False)
                stack.callback(accept_with(loop, listener, keep, lambda error: None).close)
        yield connections


async def _probe(announcement: Announcement, connections: Iterable[socket.socket]) -> Destination:
    """Send a request to the address, and close the one of the node's new `connections` that brings it."""
    request = _Request()
    network = Network(asyncio.get_running_loop())
    connecting = asyncio.ensure_future(network.connect(lambda: request, announcement.host, announcement.port))

    def list_carriers() -> list[socket.socket]:
        return [connection for connection in connections if request.word in _peek(connection)]

    def is_decided() -> bool:
        has_failed = connecting.done() and connecting.exception() is not None
        return has_failed or request.is_answered or bool(list_carriers())

    try:
        with contextlib.suppress(TimeoutError):
            await until(is_decided, _LIMIT_S, "the request has arrived")
    finally:
        connecting.cancel()
        if request.transport is not None:
            request.transport.abort()
    if carriers := list_carriers():
        carriers[0].close()
        return Destination.NODE
    return Destination.NOWHERE if request.transport is None else Destination.ELSEWHERE


def _peek(connection: socket.socket) -> bytes:
    try:
        connection.setblocking(False)
        return connection.recv(_PEEKED_BYTES, socket.MSG_PEEK)
    except OSError:
        return b""


def is_served(path: str) -> bool:
    """Return whether a program listens on the Unix socket at `path`."""
    if not hasattr(socket, "AF_UNIX"):
        return False
    with not_inherited(Socket(socket.AF_UNIX)) as connection:
        connection.setblocking(False)
        try:
            connection.connect(path)
        except OSError as error:
            return isinstance(error, BlockingIOError)  # Its backlog is full.
    return True
