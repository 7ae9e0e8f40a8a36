"""A connection to a server, over TCP, TLS or a Unix socket."""

from __future__ import annotations

import contextlib
import socket
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from pyredis_cluster.admin.errors import UsageError
from pyredis_cluster.cli.client.replies import Reply, read_reply
from pyredis_cluster.protocol.reply_reader import BadReplyError
from pyredis_cluster.socket_errors import reason_of

if TYPE_CHECKING:
    from pyredis_cluster.admin.tls import TlsOptions

HIGHEST_PORT: Final = 65535
CONNECT_LIMIT_S: Final = 10.0
CLOSED: Final = "Server closed the connection"
_POLL_S: Final = 0.1
"""The longest single wait for a socket. On Windows, Ctrl-C does not interrupt such a wait."""
_CHUNK_BYTES: Final = 64 << 10


class NoConnectionError(Exception):
    """A connection could not be made, or was lost. The message is the line that redis-cli prints."""


@dataclass(frozen=True, slots=True)
class Endpoint:
    """Where a server listens: at the Unix socket `path` if there is one, or else at `host` and `port`."""

    host: str
    port: int
    path: str | None = None


@dataclass(frozen=True, slots=True)
class Dialing:
    """How a TCP connection is made: the time limit for each address, and the family that is tried first."""

    limit_s: float | None = CONNECT_LIMIT_S
    family: socket.AddressFamily | None = None


class Connection:
    """A connection that is opened when the object is created. Every method may raise NoConnectionError."""

    def __init__(self, endpoint: Endpoint, tls: TlsOptions | None, dialing: Dialing | None = None) -> None:
        self._received = bytearray()
        try:
            self._socket = _connected(endpoint, dialing or Dialing())
        except (OSError, ValueError) as error:
            name = endpoint.path or f"{endpoint.host}:{endpoint.port}"
            raise NoConnectionError(f"Could not connect to Redis at {name}: {reason_of(error)}") from None
        try:
            self._socket = tls.wrap(self._socket) if tls else self._socket
        except UsageError as error:
            self.close()
            raise NoConnectionError(str(error)) from None
        except OSError as error:
            self.close()
            raise NoConnectionError(f"Could not negotiate a TLS connection: {reason_of(error)}") from None

    def close(self) -> None:
        """Close the connection."""
        self._socket.close()

    def send(self, data: bytes) -> None:
        """Send all of `data`. Replies are received meanwhile, in case the server waits for that."""
        rest = memoryview(data)
        while rest:
            try:
                self._socket.settimeout(_POLL_S)
                rest = rest[self._socket.send(rest[:_CHUNK_BYTES]) :]
            except TimeoutError:
                while self._receive(_POLL_S):
                    pass
            except OSError as error:
                raise NoConnectionError(f"Error: {reason_of(error)}") from None

    def has_reply(self, limit_s: float) -> bool:
        """Whether a reply has begun to arrive, or begins to within `limit_s`."""
        return bool(self._received) or self._receive(limit_s)

    def reply(self) -> Reply:
        """The next reply, however long it takes."""
        try:
            return read_reply(self)
        except BadReplyError as error:
            raise NoConnectionError(f"Error: {error}") from None

    def readline(self) -> bytes:
        """The next line with its end."""
        while (end := self._received.find(b"\r\n")) < 0:
            self._receive(_POLL_S)
        return self.read(end + 2)

    def read(self, count: int, /) -> bytes:
        """The next `count` bytes."""
        while len(self._received) < count:
            self._receive(_POLL_S)
        data = bytes(self._received[:count])
        del self._received[:count]
        return data

    def read_some(self, most: int) -> bytes:
        """The next bytes: at least one, and no more than `most`."""
        while not self._received:
            self._receive(_POLL_S)
        return self.read(min(most, len(self._received)))

    def _receive(self, limit_s: float) -> bool:
        try:
            self._socket.settimeout(limit_s)
            data = self._socket.recv(_CHUNK_BYTES)
        except TimeoutError:
            return False
        except OSError as error:
            raise NoConnectionError(f"Error: {reason_of(error)}") from None
        if not data:
            raise NoConnectionError(f"Error: {CLOSED}")
        self._received += data
        return True


def _dialed(endpoint: Endpoint, dialing: Dialing) -> socket.socket:
    found = socket.getaddrinfo(endpoint.host, endpoint.port, type=socket.SOCK_STREAM)
    *hosts, last = [str(each[4][0]) for each in sorted(found, key=lambda each: each[0] != dialing.family)]
    for host in hosts:
        with contextlib.suppress(OSError):
            return socket.create_connection((host, endpoint.port), dialing.limit_s)
    return socket.create_connection((last, endpoint.port), dialing.limit_s)


def _connected(endpoint: Endpoint, dialing: Dialing) -> socket.socket:
    if endpoint.path is None:
        connection = (
            _dialed(endpoint, dialing)
            if dialing.family
            else socket.create_connection((endpoint.host, endpoint.port), dialing.limit_s)
        )
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        return connection
    if not hasattr(socket, "AF_UNIX"):
        raise ValueError("this platform has no Unix sockets")
    connection = socket.socket(socket.AF_UNIX)
    try:
        connection.connect(endpoint.path)
    except OSError:
        connection.close()
        raise
    return connection
