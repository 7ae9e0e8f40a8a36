"""Opens and accepts connections; all servers of an event loop share one `Network`."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import selectors
import socket
from asyncio.trsock import TransportSocket
from collections.abc import Callable, Coroutine, Iterable, Iterator
from typing import Any, Final, Protocol

from pyredis_cluster.interpreter.real_time import monotonic
from pyredis_cluster.interpreter.threads import start_thread
from pyredis_cluster.server.net.accepting import Accepting, Serve, accept_with
from pyredis_cluster.server.net.inheritance import not_inherited
from pyredis_cluster.server.net.kept_sockets import KeptSockets
from pyredis_cluster.server.net.local_links import LocalAccepting, LocalLinks
from pyredis_cluster.server.net.proactor import adapted
from pyredis_cluster.server.net.refusals import Refusals
from pyredis_cluster.server.net.sockets import tcp_socket

CLIENT: Final = "client"
BUS: Final = "bus"
REPLICATION: Final = "replication"
SENTINEL: Final = "sentinel"
"""The kinds of connections; one of them is the argument of `Network.on`."""

MOST_RECEIVED_BYTES: Final = 256 * 1024
"""The most data that a transport passes to its protocol at once."""

ProtocolFactory = Callable[[], asyncio.Protocol]


class Wire(Protocol):
    """Opens and accepts connections of one kind, such as the cluster bus. `Network` implements this."""

    loop: asyncio.AbstractEventLoop

    def listen(
        self,
        address: str,
        port: int,
        backlog: int,
        factory: ProtocolFactory,
        failed: Callable[[OSError], None],
        *,
        local: bool = False,
    ) -> Accepting:
        """Accept connections on one address of `bind`. `Network.listen` explains the parameters."""

    async def connect(
        self, factory: ProtocolFactory, host: str, port: int, *, source: str = "", local: bool = False
    ) -> None:
        """Open a connection for a protocol from `factory`. `Network.connect` explains the parameters."""


class Network:
    """The sockets of one event loop. Create one per loop, and pass it to each server of that loop."""

    has_local_replicas = False
    """Whether a replica connects without sockets to a primary of this network."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.open_socket: Callable[[str, int, int], socket.socket] = tcp_socket
        """Returns a listening socket for an address, a port and a backlog."""
        self.kept_sockets = KeptSockets()
        self.refusals = Refusals(monotonic)
        self._links = LocalLinks(loop)
        self._held: dict[int, dict[socket.socket, Serve]] = {}
        """The connections of each port in `holding`, with the functions that will serve them."""

    def on(self, wire: str) -> Network:
        """The network to use for connections of one kind, such as `CLIENT` or `BUS`.

        `FaultyNetwork` has a separate one for each kind, so that faults can be limited to a kind.
        """
        return self

    def accept(
        self, listener: socket.socket, factory: ProtocolFactory, failed: Callable[[OSError], None]
    ) -> Accepting:
        """Accept connections on a listening socket, and serve them with protocols from `factory`.

        `failed` is called with errors of accepting, at most once a second.
        """
        self.refusals.forget()
        not_inherited(listener).setblocking(False)
        factory = adapted(factory)
        name = listener.getsockname()
        port = name[1] if isinstance(name, tuple) else 0

        def serve(connection: socket.socket) -> None:
            if port in self._held:
                self._held[port][connection] = serve
            elif listener.fileno() >= 0:
                self._serve(factory, connection)
            else:  # The server has ended while the connection was held.
                connection.close()

        return accept_with(self.loop, listener, serve, failed)

    @contextlib.contextmanager
    def holding(self, port: int) -> Iterator[Iterable[socket.socket]]:
        """Keep new connections to a port from its server during the block, which may close some."""
        held = self._held[port] = {}
        try:
            yield held.keys()
        finally:
            self._held.pop(port, None)
            for connection, serve in held.items():
                serve(connection)

    def _serve(self, factory: ProtocolFactory, connection: socket.socket) -> None:
        """Give an accepted connection a protocol, which gets the first read at the start of the next turn.

        That is when Redis reads it. A task and a new transport would take up to three turns, in which a
        resumed primary would serve more requests before it reads the news of its failover, and a client that
        has left would still be listed.
        """
        try:
            not_inherited(connection).setblocking(False)
            _no_delay(connection)
            data = _waiting_data(connection)
            protocol = factory()
            _start_eagerly(self.loop.connect_accepted_socket(lambda: protocol, connection))
        except OSError:  # the client has left already
            connection.close()
            return
        if data:
            self.loop.call_soon(protocol.data_received, data)
        elif data is not None:  # The transport reports this end again, unless the protocol has closed it.
            self.loop.call_soon(protocol.eof_received)

    def listen(
        self,
        address: str,
        port: int,
        backlog: int,
        factory: ProtocolFactory,
        failed: Callable[[OSError], None],
        *,
        local: bool = False,
    ) -> Accepting:
        """Listen on one address of `bind`, and serve the connections with protocols from `factory`.

        `failed` is called if no connection can be accepted for now, at most once a second.
        With `local`, servers of this event loop connect to it without sockets. Raises OSError, whose
        `filename` is the name of the system call that failed.
        """
        listener = self.kept_sockets.take((address, port)) or self.open_socket(address, port, backlog)
        accepting = self.accept(listener, factory, failed)
        return AcceptingBoth(accepting, self._links.offer(address, port, factory)) if local else accepting

    async def connect(
        self, factory: ProtocolFactory, host: str, port: int, *, source: str = "", local: bool = False
    ) -> None:
        """Connect a protocol from `factory` to a host, from the local address `source` if it is given.

        With `local`, no socket is used if a server of this event loop listens with `local` at that address.
        Raises OSError, and ValueError or OverflowError for an invalid host or port.
        """
        if not 0 <= port <= 0xFFFF:  # uvloop would connect to the port in its lowest 16 bits
            raise OverflowError("port must be 0-65535")
        if local and not source and self._links.connect(factory, host, port):
            return
        factory = adapted(factory)
        origin = (source, 0) if source else None
        with self.refusals.attempt(host, port):
            transport, _ = await self.loop.create_connection(factory, host, port, local_addr=origin)
        if (sock := getattr(transport, "_sock", None)) is not None:
            not_inherited(sock)

    def resolve(self, host: str, *, by_name: bool) -> str | None:
        """The numeric form of the address `host`, or None if it has none.

        With `by_name`, host names are looked up, which may block. Otherwise they give None.
        """
        return resolved(host, by_name)

    def resolve_soon(self, host: str, done: Callable[[str, str | None], None]) -> None:
        """Look up a host name in the background, then call `done` with the name and its address or None."""

        def look_up() -> None:
            address = resolved(host, True)
            with contextlib.suppress(RuntimeError):  # the event loop is closed, so the result is not needed
                self.loop.call_soon_threadsafe(done, host, address)

        # Use a daemon thread, because a thread of the event loop's executor would delay the program's exit.
        start_thread(look_up, "pyredis-cluster resolver")

    @property
    def api(self) -> str:
        """The value of `multiplexing_api` in INFO: the system call in which the event loop waits."""
        selector = getattr(self.loop, "_selector", None)
        if selector is None and isinstance(self.loop, asyncio.BaseEventLoop):
            return type(self.loop).__name__.removesuffix("EventLoop").lower()
        # uvloop has no selector, but waits in the same system call as the default one.
        return (
            (type(selector) if selector else selectors.DefaultSelector)
            .__name__.removesuffix("Selector")
            .lower()
        )

    def close(self) -> None:
        """Called when all servers have ended. Only subclasses have something to release."""


def send(transport: asyncio.WriteTransport | None, data: bytes | bytearray | memoryview) -> None:
    """Write data, unless the transport is None or closing. uvloop would raise an error for a broken one."""
    if transport is not None and not transport.is_closing():
        transport.write(data)


def abort_now(transport: asyncio.WriteTransport) -> None:
    """Abort a connection, and tell the peer at once: asyncio closes the socket only in its next turn."""
    sock = transport.get_extra_info("socket")
    transport.abort()
    if isinstance(sock, TransportSocket):
        with contextlib.suppress(OSError):
            sock.shutdown(socket.SHUT_RDWR)


def set_reading(transport: asyncio.Transport | None, wanted: bool) -> None:
    """Resume reading if `wanted` is True, else pause it. Do nothing if the transport is None or closing."""
    if transport is None or transport.is_closing():
        return
    if wanted:
        transport.resume_reading()
    else:
        transport.pause_reading()


def address_of(transport: asyncio.BaseTransport | None, name: str) -> tuple[str, int]:
    """Host and port of the peer (`peername`) or of this side (`sockname`); an empty host if unknown."""
    found = transport.get_extra_info(name) if transport is not None else None
    return (str(found[0]), int(found[1])) if isinstance(found, tuple) else ("", 0)


def resolved(host: str, by_name: bool) -> str | None:
    """The numeric form of the address `host`, or None. Host names are only looked up with `by_name`."""
    address = _numeric_address(host)
    return _looked_up(host, 0) if address is None and by_name else address


def is_same_host(one: str, other: str) -> bool:
    """Whether two host names or addresses lead to the same address. Names are looked up, which may block.

    127.0.0.1 and ::1 count as the same, because systems differ in which of them `localhost` means.
    """
    if one == other:
        return True
    addresses = {resolved(host, by_name=True) or host for host in (one, other)}
    return len(addresses) == 1 or addresses == {"127.0.0.1", "::1"}


@functools.lru_cache(maxsize=1024)
def _numeric_address(host: str) -> str | None:
    """The normal form of a numeric address; None for a host name.

    The results are cached, because sentinels need them for each hello message.
    """
    return _looked_up(host, socket.AI_NUMERICHOST)


def _looked_up(host: str, flags: int) -> str | None:
    try:
        found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM, flags=flags)
    except (OSError, ValueError):
        return None
    return str(found[0][4][0])


class AcceptingBoth(Accepting):
    """Accepts connections over a socket, and without sockets from servers of this event loop."""

    def __init__(self, accepting: Accepting, local: LocalAccepting) -> None:
        self._accepting = accepting
        self._local = local
        self.listener = accepting.listener

    @property
    def name(self) -> tuple[str, int]:
        return self._accepting.name

    def pause(self, on_waiting: Callable[[], None] = lambda: None) -> None:
        self.is_paused = True
        self._accepting.pause(on_waiting)
        self._local.pause(on_waiting)

    def resume(self) -> None:
        self.is_paused = False
        self._accepting.resume()
        self._local.resume()

    def close(self) -> None:
        self._accepting.close()
        self._local.close()


def _no_delay(sock: socket.socket) -> None:
    """Turn off Nagle's algorithm. asyncio only does so for sockets whose protocol number was given."""
    if sock.family in (socket.AF_INET, socket.AF_INET6):
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


def _waiting_data(sock: socket.socket) -> bytes | None:
    """The data of one read: empty if the peer has finished sending, None if nothing has arrived yet."""
    try:
        return sock.recv(MOST_RECEIVED_BYTES)
    except BlockingIOError:
        return None


def _start_eagerly(coroutine: Coroutine[Any, None, object]) -> None:
    """Run a coroutine like a task, but begin now. Python has `eager_start` only from 3.12 on."""

    def go_on(_: object) -> None:
        with contextlib.suppress(OSError):  # The transport has closed its socket.
            _start_eagerly(coroutine)

    with contextlib.suppress(StopIteration):
        coroutine.send(None).add_done_callback(go_on)
