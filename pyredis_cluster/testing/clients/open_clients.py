"""The blocking clients that a test got from its servers, and may not have closed."""

from __future__ import annotations

import weakref
from collections import deque
from typing import Any, TypeVar

_T = TypeVar("_T")


class OpenClients:
    """Closes sockets before the garbage collector finds them, whose warning would fail a later test."""

    def __init__(self) -> None:
        self._clients: weakref.WeakSet[Any] = weakref.WeakSet()
        self._kept: deque[object] = deque(maxlen=8)

    def add(self, client: _T, *, keep: bool = False) -> _T:
        """Note a client and return it. `keep` is for one that only the garbage collector can free."""
        self._clients.add(client)
        if keep:
            self._kept.append(client)
        return client

    def disconnect(self) -> None:
        """Close the connections that are not in use. A client that is used again reconnects."""
        for client in list(self._clients):
            is_cluster = hasattr(client, "nodes_manager")
            for each in [node.redis_connection for node in client.get_nodes()] if is_cluster else [client]:
                if each is not None and getattr(each, "auto_close_connection_pool", True):
                    each.connection_pool.disconnect(inuse_connections=False)
        self._kept.clear()
