"""Starts the servers behind `FakeServer`s, and keeps a few used ones, because a reset is much quicker."""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from pyredis_cluster.deployment.waiting import at_once
from pyredis_cluster.testing.fakeredis_adapter.memory_server import MemoryServer
from pyredis_cluster.testing.fakeredis_adapter.order import FakeredisOrder
from pyredis_cluster.testing.servers.interception import EVERYWHERE

_DIRECTIVES: Final = {"notify-keyspace-events": "KEA"}
"""fakeredis sends keyspace events without being asked to."""
_MADE_UP_PORTS: Final = range(1024, 6379)
_MOST_IDLE: Final = 64
"""For each product. The garbage collector may free many `FakeServer`s at once."""


class Product(NamedTuple):
    """What a server emulates."""

    server_type: str
    version: str


class ServerPool:
    """The idle servers of one process. `modules` is the option of that name for those that emulate Redis."""

    def __init__(self, modules: object) -> None:
        self._modules = modules
        self._idle: defaultdict[Product, list[MemoryServer]] = defaultdict(list)
        self._ports = itertools.cycle(_MADE_UP_PORTS)

    def create(self, product: Product, directives: Mapping[str, Any]) -> MemoryServer:
        """Return a new server that is not started yet. Raises ValueError for an unknown directive."""
        options: dict[str, Any] = {f"{product.server_type}_version": product.version}
        if product.server_type == "redis":
            options["modules"] = self._modules
        server = MemoryServer(port=next(self._ports), config={**_DIRECTIVES, **directives}, **options)
        server.is_reported = False
        server.hash_order = FakeredisOrder()
        return server

    def take(self, product: Product) -> MemoryServer:
        """Return an empty, running server. Call this as the servers' loop."""
        if self._idle[product] and _may_reuse():
            return self._idle[product].pop()
        server = self.create(product, {})
        at_once(server.start())
        return server

    def give_back(self, product: Product, server: MemoryServer) -> None:
        """Keep or stop a server from `take`. Call this as the servers' loop."""
        idle = self._idle[product]
        if len(idle) < _MOST_IDLE and _may_reuse() and server.try_to_clear():
            idle.append(server)
        else:
            server.stop_now()


def _may_reuse() -> bool:
    """A bug finder that repeats tests saves the data of each server from its start on, and restores it."""
    return not EVERYWHERE.on_start
