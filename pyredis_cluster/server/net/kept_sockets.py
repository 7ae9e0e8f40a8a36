"""Keeps listening sockets open between the end of one server and the start of its successor."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence

from pyredis_cluster.server.net.sockets import Listener, SocketName


class KeptSockets:
    """The listening sockets that wait for a new server. New connections wait in their backlogs meanwhile."""

    def __init__(self) -> None:
        self._listeners: dict[SocketName, Listener] = {}

    @contextlib.contextmanager
    def keep(self, listeners: Sequence[Listener]) -> Iterator[None]:
        """Keep these sockets open while their server stops. Close those that are not taken in the block."""
        for listener in listeners:
            listener.is_kept = True
            self._listeners[listener.name] = listener
        try:
            yield
        finally:
            for listener in listeners:
                if unused := self.take(listener.name):
                    unused.close()

    def take(self, name: SocketName) -> Listener | None:
        """Return the kept socket with this address and port, or None. The caller becomes its owner."""
        listener = self._listeners.pop(name, None)
        if listener is not None:
            listener.is_kept = False
        return listener
