"""Notices when code is about to reach a server outside the test's process."""

from __future__ import annotations

import _socket
import contextlib
import gc
import ipaddress
import os
import socket
import ssl
import stat
import sys
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Final, NamedTuple
from unittest.mock import patch

from pyredis_cluster.finders.guard.boundary import MOCK_IT, Boundary, is_called_by
from pyredis_cluster.finders.guard.sql import ORMS, is_of_driver
from pyredis_cluster.finders.points import Obstacle

_DESCRIPTORS: Final = "/dev/fd"
_LAST_STANDARD_FD: Final = 2


class _OpenSocket(NamedTuple):
    """A socket of this process. Without a connection, its `peer` is None."""

    fd: int
    address: Any
    peer: Any


class NetworkWatch:
    """`handlers` has a function for each audit event that matters, which gets the event's arguments."""

    def __init__(self, boundary: Boundary) -> None:
        self._boundary = boundary
        self._own_ends: set[object] = set()
        """The ports and paths that sockets of this process have had."""
        self.handlers: dict[str, Callable[..., None]] = dict.fromkeys(
            ("socket.connect", "socket.sendto", "socket.sendmsg"), self.uses
        )

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        """A context that also watches what has no audit event: the use of open connections."""
        with contextlib.ExitStack() as patches:
            plain, secure = socket.socket, ssl.SSLSocket
            for kind, name in ((plain, "send"), (plain, "sendall"), (secure, "send"), (secure, "write")):
                if hasattr(kind, name):  # A plugin may have replaced the class.
                    patches.enter_context(patch.object(kind, name, self._checking_peer(getattr(kind, name))))
            yield

    def _checking_peer(self, send: Any) -> Any:
        """Wrap a socket's `send` method, so that it first checks the socket's peer."""

        def checked(sender: socket.socket, *args: Any, **options: Any) -> Any:
            self.uses(sender)
            return send(sender, *args, **options)

        return checked

    def uses(self, sock: _socket.socket, address: Any = None) -> None:
        """Check the address that a socket connects or sends to, by default its peer."""
        if not address:
            address = _peer_of(sock)
        self.reaches(address)

    def reaches(self, address: Any) -> None:
        """Report the use of an outside address, except by our servers or an ORM, which has its own watch."""
        if not self._boundary.sees_effects or self.is_own(address):
            return
        if not is_called_by("pyredis_cluster.server", *ORMS):
            self._boundary.cross(Obstacle(f"their tests use the server at {_text_of(address)}", MOCK_IT))

    def is_own(self, address: Any) -> bool:
        """Whether a socket of this process has that address. The ends of a socket pair have none."""
        if not address:
            return True
        if isinstance(address, tuple) and not _is_this_host(address[0]):
            return False
        if _end_of(address) not in self._own_ends:
            self._own_ends.update(_end_of(opened.address) for opened in _open_sockets())
        return _end_of(address) in self._own_ends

    def unwatched_connection(self) -> Obstacle | None:
        """The obstacle if compiled code has a TCP connection to the outside, whose use cannot be seen."""
        outside = {
            opened
            for opened in _open_sockets()
            if isinstance(opened.peer, tuple) and not self.is_own(opened.peer)
        }
        if not outside:
            return None
        watched = _watched_descriptors()
        # List the sockets again. One that a server's thread has closed meanwhile has no Python object either.
        for opened in _open_sockets():
            if opened in outside and opened.fd not in watched:
                return Obstacle(f"compiled code has a connection to {_text_of(opened.peer)}", MOCK_IT)
        return None


def _open_sockets() -> Iterator[_OpenSocket]:
    """Yield the sockets of this process."""
    for fd in _open_descriptors():
        with contextlib.suppress(OSError, ValueError):  # It was closed meanwhile.
            # On Windows, `fstat` does not accept a socket.
            if sys.platform == "win32" or _is_socket(fd):
                yield _describe(fd)


def _open_descriptors() -> Iterable[int]:
    """All descriptors of this process if the system lists them, or else those of Python's connections."""
    if os.path.isdir(_DESCRIPTORS):
        return map(int, os.listdir(_DESCRIPTORS))
    return _watched_descriptors()


def _is_socket(fd: int) -> bool:
    """Whether a descriptor is a socket, and not a standard stream. Raises OSError."""
    return fd > _LAST_STANDARD_FD and stat.S_ISSOCK(os.fstat(fd).st_mode)


def _describe(fd: int) -> _OpenSocket:
    """Read both addresses of a socket, without closing it or changing its mode. Raises OSError."""
    was_blocking = sys.platform != "win32" and os.get_blocking(fd)
    borrowed = _socket.socket(fileno=fd)
    try:
        if was_blocking and socket.getdefaulttimeout() is not None:  # That has changed the socket's mode.
            borrowed.setblocking(True)
        return _OpenSocket(fd, borrowed.getsockname(), _peer_of(borrowed))
    finally:
        borrowed.detach()


def _watched_descriptors() -> set[int]:
    """The descriptors of Python's sockets, and of the connections of SQL drivers. O(objects)."""
    objects = gc.get_objects()
    connection_classes = {
        kind for kind in set(map(type, objects)) if issubclass(kind, _socket.socket) or is_of_driver(kind)
    }
    descriptors = set()
    for instance in objects:
        if type(instance) in connection_classes:
            with contextlib.suppress(Exception):  # It is closed, or no connection.
                descriptors.add(instance.fileno())
    return descriptors


def _peer_of(sender: _socket.socket) -> Any:
    try:
        return sender.getpeername()
    except OSError:
        return None


def _is_this_host(host: str) -> bool:
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return host in ("", "localhost")
    if isinstance(address, ipaddress.IPv6Address) and address.ipv4_mapped:
        address = address.ipv4_mapped
    return address.is_loopback or address.is_unspecified


def _end_of(address: Any) -> object:
    """The port of an IP address, or the path of a Unix socket."""
    if not isinstance(address, tuple):
        return address
    _, port, *_ = address
    return port


def _text_of(address: Any) -> str:
    if not isinstance(address, tuple):
        return os.fsdecode(address)
    host, port, *_ = address
    return f"{host}:{port}"
