"""Creates the listening sockets for `bind` and `unixsocket`."""

from __future__ import annotations

import _socket
import contextlib
import errno
import os
import socket
import sys
from typing import Any

from pyredis_cluster.server.net.originals import Socket
from pyredis_cluster.socket_errors import reason_of

SocketName = tuple[str, int]
"""An address as the directive `bind` has it, and a port. For a Unix socket, its path and 0."""


class Listener(Socket):
    """A socket whose `accept` is faster, because it does not convert family and type to enums each time."""

    family = _socket.socket.family  # type: ignore[assignment]
    type = _socket.socket.type  # type: ignore[assignment]
    name: SocketName
    is_kept = False
    """Whether `close` leaves the socket open for the next server; see `KeptSockets`."""

    @property
    def port(self) -> int:
        """The port in `name`."""
        return self.name[1]

    def accept(self) -> tuple[socket.socket, Any]:
        """Like the inherited method, which would use a test's replacement of `socket.socket`."""
        descriptor, address = self._accept()  # type: ignore[attr-defined]
        return Socket(self.family, self.type, self.proto, descriptor), address

    def close(self) -> None:
        """Close the socket, unless it is kept."""
        if not self.is_kept:
            self._release()

    def _release(self) -> None:
        """On Linux, free the port even if a process that has just been forked still has a copy."""
        with contextlib.suppress(OSError):
            self.shutdown(socket.SHUT_RDWR)
        super().close()


def tcp_socket(address: str, port: int, backlog: int) -> socket.socket:
    """Listen on one address of `bind`: a host name, an IPv4 or IPv6 address, `*` or `::*`.

    Raises OSError, whose `filename` is the name of the system call that failed.
    """
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    # Pass an ASCII address to `getaddrinfo` as bytes. For a `str`, Python would import the IDNA codec, which
    # slows down the server's start.
    host = None if address in ("*", "::*") else address.encode() if address.isascii() else address
    try:
        # Tests patch `socket.getaddrinfo` to forbid or fake the lookups of their application.
        found = _socket.getaddrinfo(host, port, family, socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
    except socket.gaierror as error:
        raise OSError(error.errno, error.strerror) from None
    except ValueError:
        raise OSError(socket.EAI_NONAME, "Name or service not known") from None
    listener = Listener(family, socket.SOCK_STREAM)
    listener.name = (address, port)
    try:
        if family == socket.AF_INET6:
            listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        # Windows gets no option. SO_REUSEADDR would let two servers use one port there, and with
        # SO_EXCLUSIVEADDRUSE a server could not start again while a connection to the old one lingers.
        if sys.platform != "win32":
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        _bind_and_listen(listener, found[0][4], backlog)
        listener.name = (address, port or listener.getsockname()[1])
    except OSError:
        listener.close()
        raise
    return listener


def loopback_addresses() -> tuple[str, ...]:
    """The words of `bind` for all that `localhost` can resolve to: 127.0.0.1, and ::1 if this host has it."""
    with contextlib.suppress(OSError), Listener(socket.AF_INET6) as probe:
        probe.bind(("::1", 0))
        return "127.0.0.1", "-::1"
    return ("127.0.0.1",)


def unix_socket(path: str, permissions: int, backlog: int) -> socket.socket:
    """Listen on a Unix socket at `path`, and replace an existing file.

    Raises OSError, whose `filename` is the name of the system call that failed.
    """
    if not hasattr(socket, "AF_UNIX"):
        raise OSError(errno.EAFNOSUPPORT, "Unix sockets do not exist on this platform")
    with contextlib.suppress(OSError):
        os.unlink(path)
    listener = Listener(socket.AF_UNIX, socket.SOCK_STREAM)
    listener.name = (path, 0)
    try:
        _bind_and_listen(listener, path, backlog, permissions)
    except OSError:
        listener.close()
        raise
    return listener


def _bind_and_listen(listener: socket.socket, address: object, backlog: int, permissions: int = 0) -> None:
    try:
        listener.bind(address)  # type: ignore[arg-type]
    except OSError as error:
        raise OSError(error.errno, reason_of(error), "bind") from None
    if permissions:
        os.chmod(str(address), permissions)
    try:
        listener.listen(backlog)
    except OSError as error:
        raise OSError(error.errno, reason_of(error), "listen") from None
