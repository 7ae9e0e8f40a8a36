"""The clients that a test got from its servers, and may not have closed."""

from __future__ import annotations

import inspect
import threading
import weakref
from collections import deque
from collections.abc import Collection
from typing import Any, TypeVar

from pyredis_cluster.testing.clients.leftovers import (
    addresses_of,
    busy_connections,
    lock_out,
    pools_of,
    tasks_beside,
)

_T = TypeVar("_T")


class OpenClients:
    """Closes sockets before the garbage collector finds them, whose warning would fail a later test."""

    def __init__(self) -> None:
        self._clients: weakref.WeakSet[Any] = weakref.WeakSet()
        self._kept: deque[object] = deque(maxlen=8)

    def add(self, client: _T, *, keep: bool = False) -> _T:
        """Note a client and return it. `keep` is for one that only the garbage collector can free."""
        if getattr(client, "auto_close_connection_pool", True):  # or else the pool is the user's
            # A subscriber keeps the pool alive, but not the client.
            self._clients.add(getattr(client, "connection_pool", client))
        if keep:
            self._kept.append(client)
        return client

    def disconnect(self) -> None:
        """Close the connections that are not in use. A client that is used again reconnects."""
        for client in list(self._clients):
            for pool in pools_of(client):
                if not inspect.iscoroutinefunction(pool.disconnect):
                    pool.disconnect(inuse_connections=False)
        self._kept.clear()

    def end_test(self, test: str, earlier: Collection[threading.Thread]) -> set[tuple[str, str]]:
        """Lock out the workers of a test that has ended. Returns the addresses of the connections in use.

        Workers are unfinished tasks, and threads that did not run `earlier`. If a client is in use, all other
        threads count.
        """
        others = set(threading.enumerate()) - {threading.current_thread()}
        addresses: set[tuple[str, str]] = set()
        for client in list(self._clients):
            threads = others if busy_connections(client) else others.difference(earlier)
            if workers := threads | tasks_beside(client):
                lock_out(client, workers, test)
            addresses.update(addresses_of(busy_connections(client)))  # only now, as workers may reconnect
        self.disconnect()
        return addresses
