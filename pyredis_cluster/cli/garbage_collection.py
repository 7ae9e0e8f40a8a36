"""Keeps garbage collection pauses short, in programs that do nothing but run servers.

Python frees most objects without the garbage collector, as soon as nothing refers to them. The collector
finds unused objects that refer to each other. A full collection looks at every key, which takes 90 ms per
million keys, and the server does nothing else meanwhile. So after a slow full collection, all existing
objects are exempted from later collections with `gc.freeze`.

Python starts a collection when the number of objects has grown. If keys are deleted as fast as others are
added, that number stays the same, and new keys would pile up until one long collection scans them all. So a
timer also starts collections while many keys change.

The objects of a client are normally freed by reference counting when it disconnects. If many exempted clients
stay in memory after disconnecting, the exemption is lifted for one full collection.
"""

from __future__ import annotations

import asyncio
import gc
import sys
import time
import weakref
from collections.abc import Callable, Sequence
from itertools import takewhile
from typing import TYPE_CHECKING, Any

from pyredis_cluster.cli.chores import SlicedChores
from pyredis_cluster.interpreter.collector import PAUSE

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

CAN_FREEZE = hasattr(gc, "freeze")
"""Whether the collector is that of CPython. PyPy has neither `gc.freeze` nor `gc.callbacks`."""

_HAS_CYCLIC_TRANSPORTS = sys.version_info < (3, 12)
"""Whether a closed transport of asyncio's selector loop refers to itself, and so outlives its connection."""
_SLOW_COLLECTION_NS = 1_000_000
"""After a full collection that takes longer than this, all objects are exempted with `gc.freeze`."""
_GENERATION_THRESHOLDS = (5, 3)
"""The second and third argument of `gc.set_threshold`.

Generation 1 is collected after 5 collections of generation 0, and a full collection can follow after 3
collections of generation 1. With Python's defaults of 10, more new objects would accumulate, and each full
collection would take longer.
"""
_MAX_DISCONNECTED_CLIENTS = 10_000
"""How many disconnected clients `gc.freeze` may keep in memory before all objects are collected again.

Until then, each of these clients still takes some kilobytes of memory.
"""
_MAX_REPLACED_SERVERS = 50
"""How many stopped and replaced servers may stay in memory before all objects are collected again.

Each of them takes some 200 kB, plus its data.
"""
_MANY_CHANGES = 1000
_BUSY_INTERVAL_MS = 15
"""The interval of the timer that runs garbage collections under a heavy write load.

The timer repeats as long as there are at least `_MANY_CHANGES` changes of keys per interval.
"""


class ShortCollections:
    """Keeps garbage collection pauses short by excluding long-lived objects from them with `gc.freeze`.

    It is active from `begin` until the event loop is closed.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop, servers: Sequence[Server]) -> None:
        self._loop = loop
        self._servers = servers
        self._started_ns = 0
        self._exempt_connections: weakref.WeakSet[object] = weakref.WeakSet()
        """The exempted connections that are still in memory."""
        self._exempt_transports = 0
        """The number of exempted transports that only the garbage collector can free."""
        self._servers_in_memory = 0
        """The number of servers that may be in memory: the current ones, and those that they replaced."""
        self._young_collections_ns = 0
        """The total time that `_collect_young` has taken since it last ran a full collection."""

    def begin(self) -> None:
        """Start to watch Python's garbage collections, and let full ones run more often."""
        if CAN_FREEZE:
            gc.set_threshold(gc.get_threshold()[0], *_GENERATION_THRESHOLDS)
            gc.callbacks.append(self._on_collection)

    def watch_server(self, server: Server) -> None:
        """Set up `server` so that memory management delays its clients only briefly.

        Long tasks, such as freeing large tables, then run in short steps, and garbage is collected frequently
        while many keys change.
        """
        if not CAN_FREEZE:
            return
        self._servers_in_memory += 1
        if self._servers and self._servers_in_memory >= len(self._servers) + _MAX_REPLACED_SERVERS:
            self._servers_in_memory = len(self._servers)
            self._loop.call_soon(self._collect_all)
        server.loading.exempt_objects = gc.freeze
        server.state.keyspace.chores = SlicedChores(server, self._exempt_all)
        server.cron.every(0, _WriteLoadWatcher(server, self._collect_young).check)

    def _collect_young(self) -> None:
        """Collect generations 0 and 1, or run a full collection once such calls have taken 0.5 ms in all."""
        # Garbage collection is disabled during the start, and paused while a server loads its data.
        if not gc.isenabled() or PAUSE.holders:
            return
        if self._young_collections_ns > _SLOW_COLLECTION_NS // 2:
            self._young_collections_ns = 0
            gc.collect()
            return
        started_ns = time.perf_counter_ns()
        gc.collect(1)
        self._young_collections_ns += time.perf_counter_ns() - started_ns

    def _on_collection(self, phase: str, info: dict[str, Any]) -> None:
        """Time each full collection, and exempt all objects after a slow one. Called by the collector."""
        if info["generation"] < 2:
            return
        if self._loop.is_closed():
            gc.callbacks.remove(self._on_collection)
        elif phase == "start":
            self._started_ns = time.perf_counter_ns()
        elif time.perf_counter_ns() - self._started_ns > _SLOW_COLLECTION_NS:
            self._exempt_all()

    def _exempt_all(self) -> None:
        """Exclude all existing objects from future collections with `gc.freeze`.

        If that has kept too many disconnected clients in memory, schedule one collection of everything.
        """
        gc.freeze()
        connected, known = 0, len(self._exempt_connections)
        for server in self._servers:
            connections = server.clients.connections
            connected += len(connections)
            # Record the connections that are newly exempt from garbage collection. Go from newest to oldest,
            # and stop at the first recorded connection, since all older ones are recorded, too.
            newly_exempt = takewhile(
                lambda connection: connection not in self._exempt_connections, reversed(connections)
            )
            self._exempt_connections.update(newly_exempt)
        if _HAS_CYCLIC_TRANSPORTS and isinstance(self._loop, asyncio.SelectorEventLoop):
            self._exempt_transports += len(self._exempt_connections) - known
        disconnected = max(len(self._exempt_connections), self._exempt_transports) - connected
        if disconnected >= _MAX_DISCONNECTED_CLIENTS:
            self._exempt_connections.clear()
            self._exempt_transports = 0
            self._loop.call_soon(self._collect_all)

    def _collect_all(self) -> None:
        """Lift the exemption from all objects, and run a full collection."""
        gc.unfreeze()
        gc.collect()


class _WriteLoadWatcher:
    """Calls `collect` every 15 ms while many keys of a server change. An idle server has no such timer."""

    def __init__(self, server: Server, collect: Callable[[], None]) -> None:
        self._server = server
        self._keyspace = server.state.keyspace
        self._collect = collect
        self._last_change_count = 0
        self._is_busy = False

    def check(self, now_ms: int) -> None:
        """Start frequent garbage collections if many keys have changed. Called `hz` times a second."""
        if self._keyspace.dirty != self._last_change_count and not self._is_busy:
            self._collect_while_busy()

    def _collect_while_busy(self) -> None:
        """Run a collection and schedule the next one, as long as many keys keep changing."""
        self._is_busy = abs(self._keyspace.dirty - self._last_change_count) >= _MANY_CHANGES
        if self._is_busy:
            self._last_change_count = self._keyspace.dirty
            self._server.call_later(_BUSY_INTERVAL_MS, self._collect_while_busy)
            self._collect()
