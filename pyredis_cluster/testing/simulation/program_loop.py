"""An event loop that runs user code in virtual time: unmodified asyncio clients and their servers.

Connections are made in a simulated network with a single host. Anything outside the simulation, such as a
thread or a real socket, is refused with an error.
"""

from __future__ import annotations

import asyncio
import contextlib
import ipaddress
import random
import socket
import threading
from collections.abc import Callable, Iterator
from contextvars import Context
from ssl import SSLContext, create_default_context
from typing import TYPE_CHECKING, Any, Final, NoReturn, TypeVarTuple, Unpack

from pyredis_cluster.server.errors import StateError
from pyredis_cluster.server.tls.connection import connect_securely
from pyredis_cluster.testing.simulation.clock import SimulatedClock
from pyredis_cluster.testing.simulation.loop import VirtualLoop
from pyredis_cluster.testing.simulation.network import Address, NetworkWorld

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

_Args = TypeVarTuple("_Args")

_HOST: Final = "127.0.0.1"
_FIRST_PORT: Final = 10300
_NO_THREADS: Final = "there are no threads: run_in_executor and asyncio.to_thread cannot work"
_NO_SOCKETS: Final = "there are no real sockets, files or pipes to wait for"


def _make_refusing_method(explanation: str) -> Any:
    """Return a stand-in for an event loop method that cannot work in virtual time.

    It raises RuntimeError with the `explanation`.
    """

    def refuse(*args: object, **options: object) -> NoReturn:
        raise RuntimeError(f"in virtual time {explanation}")

    return refuse


class ProgramSocket:
    """A stand-in for the socket of a simulated connection, for clients that ask their transport for one.

    It knows the addresses of both ends, and ignores socket options.
    """

    family = socket.AF_INET
    type = socket.SOCK_STREAM
    proto = socket.IPPROTO_TCP

    def __init__(self, local: Address, remote: Address) -> None:
        self._local = local
        self._remote = remote

    def getsockname(self) -> Address:
        """Return the address of this end."""
        return self._local

    def getpeername(self) -> Address:
        """Return the address of the other end."""
        return self._remote

    def setsockopt(self, *args: object) -> None:
        """Do nothing: no option has an effect here."""

    def fileno(self) -> int:
        """Return -1, because a simulated socket has no file descriptor."""
        return -1


class ProgramLoop(VirtualLoop):
    """A virtual-time event loop that gives its servers a simulated network, clock and random generator.

    `limit_s` is how many virtual seconds the program may take. The clock starts at the Unix time
    `unix_time_s`.
    """

    poll_s = 0.05  # Poll rarely: sleeping takes no real time here, but each check does.

    def __init__(self, *, seed: int, limit_s: float, unix_time_s: int) -> None:
        super().__init__()
        # Restore asyncio's default handler, which logs uncaught exceptions of callbacks. The base class's
        # handler would instead store the first exception and raise it when the program ends.
        self.set_exception_handler(None)
        self.limit_s = limit_s
        self.seed = seed
        self.random = random.Random(seed)
        self.world = NetworkWorld(self, random.Random(self.random.getrandbits(64)))
        self.network = self.world.host(_HOST)
        self.clock = SimulatedClock(self, epoch_ns=unix_time_s * 10**9)
        self.servers: list[Server] = []
        """The servers that have started in this loop."""
        self._is_moving = False
        self._own_thread_id = threading.get_ident()
        self._next_port = _FIRST_PORT

    # Methods for the clock with which a test moves time, see `pyredis_cluster.deployment.time.clock`

    @contextlib.contextmanager
    def moving(self) -> Iterator[None]:
        """Mark the block as one in which a test moves time, with `pass_until` or `jump`.

        Raises RuntimeError if another such block is active.
        """
        if self._is_moving:
            raise StateError("the clock is already being advanced: wait for that call to return")
        self._is_moving = True
        try:
            yield
        finally:
            self._is_moving = False

    async def pass_until(self, end_s: float) -> None:
        """Let time pass until `end_s`. This time does not count towards the time limit `limit_s`."""
        began_s = self.time()
        self.limit_s += end_s - began_s
        await asyncio.sleep(end_s - began_s)

    def jump(self, to_s: float) -> None:
        """Set the time forward to `to_s`. The skipped time does not count towards the time limit."""
        self.limit_s += to_s - self.time()
        super().jump(to_s)

    @property
    def is_stopped(self) -> bool:
        """False, because virtual time cannot be stopped."""
        return False

    def stand_still(self) -> None:
        """Raise RuntimeError: a test cannot stop virtual time, which passes only while the program waits."""
        raise StateError("virtual time cannot be frozen: it only passes while all tasks are waiting")

    go_on = stand_still

    # Methods for connections, ports and threads

    def free_ports(self, count: int) -> list[int]:
        """Allocate `count` consecutive ports of the simulated network that were not handed out before."""
        self._next_port += count
        return list(range(self._next_port - count, self._next_port))

    async def create_connection(  # type: ignore[override]
        self,
        protocol_factory: Callable[[], asyncio.Protocol],
        host: str | None = None,
        port: int | None = None,
        *,
        ssl: object = None,
        sock: object = None,
        **options: object,
    ) -> tuple[asyncio.Transport, asyncio.Protocol]:
        """Connect a protocol to a server in this loop, and return the transport and the protocol.

        `ssl` is True or a context for a connection with TLS. Raises OSError, and RuntimeError if `sock` is
        given.
        """
        if sock is not None:
            raise RuntimeError("in virtual time `sock` is not supported: pass a host and a port")
        address_infos = await self.getaddrinfo(host, port)
        _, _, _, _, (address, port_number) = address_infos[0]
        protocol = protocol_factory()

        async def connect(factory: Callable[[], asyncio.Protocol]) -> asyncio.Transport:
            transport = await self.network.open(factory, address, port_number)
            local = transport.get_extra_info("sockname")
            remote = transport.get_extra_info("peername")
            transport.socket = ProgramSocket(local, remote)
            return transport

        try:
            if not ssl:
                return await connect(lambda: protocol), protocol
            context = ssl if isinstance(ssl, SSLContext) else create_default_context()
            hostname = str(options.get("server_hostname") or host)
            tls_transport = await connect_securely(
                lambda incoming, outgoing: context.wrap_bio(incoming, outgoing, server_hostname=hostname),
                protocol,
                connect,
            )
            return tls_transport, protocol
        except ConnectionRefusedError as error:
            raise ConnectionRefusedError(
                error.errno,
                f"no server listens on {address}:{port_number} in virtual time. Start the server"
                " inside the test: code in virtual time cannot reach servers started by fixtures,"
                " other threads or other processes",
            ) from None

    async def getaddrinfo(  # type: ignore[override]
        self, host: str | bytes | None, port: str | int | None, **options: object
    ) -> list[tuple[socket.AddressFamily, socket.SocketKind, int, str, tuple[str, int]]]:
        """Look up a host: `localhost` or an IPv4 address. Raises `socket.gaierror` for others."""
        name = host.decode() if isinstance(host, bytes) else host or _HOST
        try:
            address = _HOST if name == "localhost" else str(ipaddress.IPv4Address(name))
        except ValueError:
            raise socket.gaierror(
                socket.EAI_NONAME, f"cannot resolve {name!r}: virtual time supports only localhost"
            ) from None
        return [(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", (address, int(port or 0)))]

    def call_soon_threadsafe(
        self,
        callback: Callable[[Unpack[_Args]], object],
        *args: *_Args,
        context: Context | None = None,
    ) -> asyncio.Handle:
        """Call `callback` in the loop's next iteration. Raises RuntimeError if called from another thread."""
        if threading.get_ident() != self._own_thread_id:
            raise RuntimeError(f"in virtual time {_NO_THREADS}")
        return super().call_soon_threadsafe(callback, *args, context=context)

    run_in_executor = _make_refusing_method(_NO_THREADS)
    getnameinfo = _make_refusing_method("reverse DNS lookups are not supported")
    create_server = create_unix_server = _make_refusing_method("only servers of pyredis_cluster can listen")
    create_unix_connection = create_datagram_endpoint = connect_accepted_socket = _make_refusing_method(
        "connections are made with create_connection or open_connection only"
    )
    start_tls = _make_refusing_method("an open connection cannot be upgraded to TLS")
    add_reader = remove_reader = add_writer = remove_writer = _make_refusing_method(_NO_SOCKETS)
    sock_recv = sock_recv_into = sock_recvfrom = sock_recvfrom_into = _make_refusing_method(_NO_SOCKETS)
    sock_sendall = sock_sendto = sock_connect = sock_accept = _make_refusing_method(_NO_SOCKETS)
    sendfile = sock_sendfile = connect_read_pipe = connect_write_pipe = _make_refusing_method(_NO_SOCKETS)
    subprocess_exec = subprocess_shell = _make_refusing_method("subprocesses are not supported")
    add_signal_handler = remove_signal_handler = _make_refusing_method("signal handlers are not supported")
