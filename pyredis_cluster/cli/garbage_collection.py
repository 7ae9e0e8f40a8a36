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
import time
import weakref
from collections.abc import Callable, Sequence
from itertools import takewhile
from typing import TYPE_CHECKING, Any

from pyredis_cluster.cli.chores import SlicedChores

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

CAN_FREEZE = hasattr(gc, "freeze")
"""Whether the collector is that of CPython. PyPy has neither `gc.freeze` nor `gc.callbacks`."""

_LONG_NS = 1_000_000
_SURVIVALS = (5, 3)
"""For `gc.set_threshold`: how many collections of generation 0 precede one of 1, and of 1 a full one.

With Python's defaults of 10, more new objects would accumulate, and each full collection would take longer.
"""
_MOST_LEFT = 10_000
"""How many disconnected clients `gc.freeze` may keep in memory before all objects are collected again.

Until then, each of these clients still takes some kilobytes of memory.
"""
_MOST_ENDED = 50
"""The same for servers that have ended and were replaced. Each takes some 200 kB, and its data."""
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
        self._exempt: weakref.WeakSet[object] = weakref.WeakSet()
        """The exempted connections that are still in memory."""
        self._attended = 0
        self._timed_ns = 0
        """The total time spent in timer-driven garbage collections since the timer last ran a full one."""

    def begin(self) -> None:
        """Start to watch Python's garbage collections, and let full ones run more often."""
        if CAN_FREEZE:
            gc.set_threshold(gc.get_threshold()[0], *_SURVIVALS)
            gc.callbacks.append(self._on_collection)

    def watch_server(self, server: Server) -> None:
        """Set up `server` so that memory management delays its clients only briefly.

        Long tasks, such as freeing large tables, then run in short steps, and garbage is collected frequently
        while many keys change.
        """
        if not CAN_FREEZE:
            return
        self._attended += 1
        if self._servers and self._attended >= len(self._servers) + _MOST_ENDED:
            self._attended = len(self._servers)
            self._loop.call_soon(self._collect_all)
        server.loading.tunes_gc = True
        server.state.keyspace.chores = SlicedChores(server, self._exempt_all)
        server.cron.every(0, _ChangeWatch(server, self._collect_new).check)

    def _collect_new(self) -> None:
        """Collect the young generations.

        If such collections have added up to 0.5 ms, run a full one instead.
        """
        # Garbage collection is disabled while a server loads its data.
        if not gc.isenabled():
            return
        if self._timed_ns > _LONG_NS // 2:
            self._timed_ns = 0
            gc.collect()
            return
        started_ns = time.perf_counter_ns()
        gc.collect(1)
        self._timed_ns += time.perf_counter_ns() - started_ns

    def _on_collection(self, phase: str, info: dict[str, Any]) -> None:
        """Time each full collection, and exempt all objects after a slow one. Called by the collector."""
        if info["generation"] < 2:
            return
        if self._loop.is_closed():
            gc.callbacks.remove(self._on_collection)
        elif phase == "start":
            self._started_ns = time.perf_counter_ns()
        elif time.perf_counter_ns() - self._started_ns > _LONG_NS:
            self._exempt_all()

    def _exempt_all(self) -> None:
        """Exclude all existing objects from future collections with `gc.freeze`.

        If that has kept too many disconnected clients in memory, schedule one collection of everything.
        """
        gc.freeze()
        connected = 0
        for server in self._servers:
            connections = server.clients.connections
            connected += len(connections)
            # Record the connections that are newly exempt from garbage collection. Go from newest to oldest,
            # and stop at the first recorded connection, since all older ones are recorded, too.
            self._exempt.update(takewhile(lambda each: each not in self._exempt, reversed(connections)))
        if len(self._exempt) - connected >= _MOST_LEFT:
            self._exempt.clear()
            self._loop.call_soon(self._collect_all)

    def _collect_all(self) -> None:
        gc.unfreeze()
        gc.collect()


class _ChangeWatch:
    """Calls `collect` often while many keys of a server change. An idle server needs no timer for this."""

    def __init__(self, server: Server, collect: Callable[[], None]) -> None:
        self._server = server
        self._keyspace = server.state.keyspace
        self._collect = collect
        self._seen_dirty = 0
        self._is_busy = False

    def check(self, now_ms: int) -> None:
        """Start frequent garbage collections if many keys have changed. Called `hz` times a second."""
        if self._keyspace.dirty != self._seen_dirty and not self._is_busy:
            self._collect_while_busy()

    def _collect_while_busy(self) -> None:
        """Run a collection and schedule the next one, as long as many keys keep changing."""
        self._is_busy = abs(self._keyspace.dirty - self._seen_dirty) >= _MANY_CHANGES
        if self._is_busy:
            self._seen_dirty = self._keyspace.dirty
            self._server.call_later(_BUSY_INTERVAL_MS, self._collect_while_busy)
            self._collect()
