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

from pyredis_cluster.finders.guard.boundary import MOCK_IT, SideEffectPolicy, is_called_by
from pyredis_cluster.finders.guard.sql import ORMS, is_driver_class
from pyredis_cluster.finders.points import Obstacle

_DESCRIPTORS: Final = "/dev/fd"
_LAST_STANDARD_FD: Final = 2


class _OpenSocket(NamedTuple):
    """A socket of this process. Without a connection, its `peer` is None."""

    fd: int
    address: Any
    peer: Any


class NetworkWatch:
    """Reports traffic to servers outside this process. `handlers` maps audit events to checks."""

    def __init__(self, boundary: SideEffectPolicy) -> None:
        self._boundary = boundary
        self._own_ports_and_paths: set[object] = set()
        """The ports and paths that sockets of this process have had."""
        self.handlers: dict[str, Callable[..., None]] = dict.fromkeys(
            ("socket.connect", "socket.sendto", "socket.sendmsg"), self.check_socket
        )

    @contextlib.contextmanager
    def install(self) -> Iterator[None]:
        """Check sends on already open sockets during the block. These raise no audit event."""
        with contextlib.ExitStack() as patches:
            plain, secure = socket.socket, ssl.SSLSocket
            for kind, name in ((plain, "send"), (plain, "sendall"), (secure, "send"), (secure, "write")):
                if hasattr(kind, name):  # A plugin may have replaced the class.
                    patches.enter_context(
                        patch.object(kind, name, self._wrap_with_peer_check(getattr(kind, name)))
                    )
            yield

    def _wrap_with_peer_check(self, send: Any) -> Any:
        """Wrap a socket's `send` method, so that it first checks the socket's peer."""

        def checked(sender: socket.socket, *args: Any, **options: Any) -> Any:
            self.check_socket(sender)
            return send(sender, *args, **options)

        return checked

    def check_socket(self, sock: _socket.socket, address: Any = None) -> None:
        """Check the address that a socket connects or sends to, by default its peer."""
        if not address:
            address = _get_peer_address(sock)
        self.check_address(address)

    def check_address(self, address: Any) -> None:
        """Report the use of an outside address, unless our servers or an ORM use it."""
        if not self._boundary.sees_effects or self.is_own_address(address):
            return
        if not is_called_by("pyredis_cluster.server", *ORMS):
            self._boundary.report_effect(
                Obstacle(f"their tests use the server at {_format_address(address)}", MOCK_IT)
            )

    def is_own_address(self, address: Any) -> bool:
        """Return whether a socket of this process has that address. The ends of a socket pair have none."""
        if not address:
            return True
        if isinstance(address, tuple) and not _is_this_host(address[0]):
            return False
        if _port_or_path(address) not in self._own_ports_and_paths:
            self._own_ports_and_paths.update(_port_or_path(opened.address) for opened in _open_sockets())
        return _port_or_path(address) in self._own_ports_and_paths

    def find_unwatched_connection(self) -> Obstacle | None:
        """Return an obstacle if compiled code has an outside TCP connection that we cannot watch."""
        outside = {
            opened
            for opened in _open_sockets()
            if isinstance(opened.peer, tuple) and not self.is_own_address(opened.peer)
        }
        if not outside:
            return None
        watched = _watched_descriptors()
        # List the sockets again. One that a server's thread has closed meanwhile has no Python object either.
        for opened in _open_sockets():
            if opened in outside and opened.fd not in watched:
                return Obstacle(f"compiled code has a connection to {_format_address(opened.peer)}", MOCK_IT)
        return None


def _open_sockets() -> Iterator[_OpenSocket]:
    """Yield the sockets of this process."""
    for fd in _open_descriptors():
        with contextlib.suppress(OSError, ValueError):  # It was closed meanwhile.
            # On Windows, `fstat` does not accept a socket.
            if sys.platform == "win32" or _is_socket(fd):
                yield _read_addresses(fd)


def _open_descriptors() -> Iterable[int]:
    """Return all descriptors of this process, or only Python's sockets if there is no /dev/fd."""
    if os.path.isdir(_DESCRIPTORS):
        return map(int, os.listdir(_DESCRIPTORS))
    return _watched_descriptors()


def _is_socket(fd: int) -> bool:
    """Return whether a descriptor is a socket, and not a standard stream. Raises OSError."""
    return fd > _LAST_STANDARD_FD and stat.S_ISSOCK(os.fstat(fd).st_mode)


def _read_addresses(fd: int) -> _OpenSocket:
    """Read both addresses of a socket, without closing it or changing its mode. Raises OSError."""
    was_blocking = sys.platform != "win32" and os.get_blocking(fd)
    borrowed = _socket.socket(fileno=fd)
    try:
        if was_blocking and socket.getdefaulttimeout() is not None:  # That has changed the socket's mode.
            borrowed.setblocking(True)
        return _OpenSocket(fd, borrowed.getsockname(), _get_peer_address(borrowed))
    finally:
        borrowed.detach()


def _watched_descriptors() -> set[int]:
    """Return the descriptors of Python's sockets, and of the connections of SQL drivers. O(objects)."""
    objects = gc.get_objects()
    connection_classes = {
        kind for kind in set(map(type, objects)) if issubclass(kind, _socket.socket) or is_driver_class(kind)
    }
    descriptors = set()
    for instance in objects:
        if type(instance) in connection_classes:
            with contextlib.suppress(Exception):  # It is closed, or no connection.
                descriptors.add(instance.fileno())
    return descriptors


def _get_peer_address(sender: _socket.socket) -> Any:
    try:
        return sender.getpeername()
    except OSError:
        return None


def _is_this_host(host: str) -> bool:
    """Return whether a host name or IP address is localhost, a loopback address or a wildcard."""
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return host in ("", "localhost")
    if isinstance(address, ipaddress.IPv6Address) and address.ipv4_mapped:
        address = address.ipv4_mapped
    return address.is_loopback or address.is_unspecified


def _port_or_path(address: Any) -> object:
    """Return the port of an IP address, or the path of a Unix socket."""
    if not isinstance(address, tuple):
        return address
    _, port, *_ = address
    return port


def _format_address(address: Any) -> str:
    if not isinstance(address, tuple):
        return os.fsdecode(address)
    host, port, *_ = address
    return f"{host}:{port}"
