"""Keeps clients away from a program that shares a port with our nodes, such as AirPlay Receiver on macOS.

That program would get the connections whenever our node is down. So the listening socket stays open for as
long as the deployment runs. A node borrows a copy of it, and while no node has one, each connection is reset.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import socket
import struct
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Final

from pyredis_cluster.server.net.inheritance import not_inherited
from pyredis_cluster.server.net.sockets import Listener, SocketName, tcp_socket

_RESET_AT_CLOSE: Final = struct.pack("ii", 1, 0)


class SharedPorts:
    """The listening sockets for a deployment's shared ports."""

    def __init__(self) -> None:
        self._sockets: dict[SocketName, socket.socket] = {}
        self._borrowers: dict[SocketName, object] = {}
        self._loop: asyncio.AbstractEventLoop | None = None

    def hold(self, addresses: Sequence[str], ports: Iterable[int]) -> None:
        """Listen on these ports until `close`. If that fails, so will the node, with Redis's message."""
        if sys.platform == "win32":  # Its event loop cannot use two copies of a socket.
            return
        for port in ports:
            for word in addresses:
                address = word.removeprefix("-")
                with contextlib.suppress(OSError):
                    listener = not_inherited(tcp_socket(address, port, socket.SOMAXCONN))
                    listener.setblocking(False)
                    self._sockets[address, port] = listener

    @property
    def descriptors(self) -> dict[SocketName, int]:
        """The file descriptor of each socket, for `open_or_borrow` in this process or in a child."""
        return {name: listener.fileno() for name, listener in self._sockets.items()}

    @property
    def idle_ports(self) -> set[int]:
        """The ports that are held, but on which no node listens."""
        return {port for _, port in self._sockets.keys() - self._borrowers.keys()}

    def open_socket(self, address: str, port: int, backlog: int) -> socket.socket:
        """Replaces `tcp_socket` for the nodes in this process."""
        return open_or_borrow(self.descriptors, self.note_loan, address, port, backlog)

    def watch(self, loop: asyncio.AbstractEventLoop) -> None:
        """Use this event loop to reset connections, after a node has returned its socket."""
        self._loop = loop

    def note_loan(self, name: SocketName, is_lent: bool, borrower: object = None) -> None:
        """Note that a node has borrowed a socket, or has returned it."""
        listener = self._sockets.get(name)
        if listener is None or self._loop is None or self._loop.is_closed():
            return
        if is_lent:
            self._borrowers[name] = borrower
            self._loop.remove_reader(listener.fileno())
        elif self._borrowers.get(name) == borrower:
            self._borrowers.pop(name, None)
            self._loop.add_reader(listener.fileno(), _reset_connection, listener)

    def end_loans(self, borrower: object) -> None:
        """Take back the sockets of a node whose process has ended."""
        for name in list(self._borrowers):
            self.note_loan(name, False, borrower)

    def close(self) -> None:
        """Leave the ports to the other programs."""
        while self._sockets:
            _, listener = self._sockets.popitem()
            if self._loop is not None and not self._loop.is_closed():
                self._loop.remove_reader(listener.fileno())
            listener.close()


class _BorrowedSocket(Listener):
    on_close: Callable[[], None]

    def _release(self) -> None:
        """Close only this copy. `Listener` would shut the socket down for its owner, too."""
        if self.fileno() >= 0:
            os.close(self.detach())
            self.on_close()


def open_or_borrow(
    descriptors: Mapping[SocketName, int],
    note_loan: Callable[[SocketName, bool], None],
    address: str,
    port: int,
    backlog: int,
) -> socket.socket:
    """Return a copy of the shared socket with this address and port, or else a new one. Raises OSError."""
    name = (address, port)
    if name not in descriptors:
        return tcp_socket(address, port, backlog)
    borrowed = _BorrowedSocket(fileno=os.dup(descriptors[name]))
    borrowed.name = name
    borrowed.on_close = partial(note_loan, name, False)
    borrowed.listen(backlog)
    note_loan(name, True)
    return borrowed


def _reset_connection(listener: socket.socket) -> None:
    with contextlib.suppress(OSError), listener.accept()[0] as connection:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_AT_CLOSE)
