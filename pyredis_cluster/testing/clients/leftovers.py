"""Keeps the workers that a test has left behind away from the next test's data.

Closing their connections would not do: redis-py reconnects, and a worker that is about to end would fail.
In this module, a `client` is a cluster client, or the connection pool of any other.
"""

from __future__ import annotations

import asyncio
import contextlib
import threading
import weakref
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import TYPE_CHECKING, Any

from pyredis_cluster.server.clients.clients import format_address
from pyredis_cluster.server.errors import StateError

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.server.server import Server

_LOCKED_OUT = "_pyredis_cluster_locked_out"
_ENTRY_POINTS = (
    "_execute_command",
    "get_redis_connection",
    "get_connection",
    "_connect",
    "send_packed_command",
)
"""The methods of redis-py's clients, pools and connections through which a request reaches a server."""


def pools_of(client: Any) -> list[Any]:
    """The connection pools of a client. An asynchronous cluster node is a pool."""
    if hasattr(client, "nodes_manager"):
        nodes = [getattr(node, "redis_connection", node) for node in client.get_nodes()]
        return [getattr(node, "connection_pool", node) for node in nodes if node is not None]
    return [client]


def busy_connections(client: Any) -> list[Any]:
    """The connections that wait for a reply or for messages."""
    busy: list[Any] = []
    for pool in pools_of(client):
        busy += getattr(pool, "_in_use_connections", ())
        if hasattr(pool, "_free"):
            busy += set(pool._connections).difference(pool._free)
    return busy


def tasks_beside(client: Any) -> set[asyncio.Task[Any]]:
    """The unfinished tasks of the event loops in which an asynchronous client has connections."""
    connections = busy_connections(client)
    for pool in pools_of(client):
        connections += [*getattr(pool, "_available_connections", ()), *getattr(pool, "_free", ())]
    loops = {writer._loop for each in connections if (writer := getattr(each, "_writer", None))}
    return {task for loop in loops for task in asyncio.all_tasks(loop)}


def addresses_of(connections: Iterable[Any]) -> Iterator[tuple[str, str]]:
    """The addresses of both ends of each open connection, as CLIENT LIST shows them."""
    for connection in connections:
        writer = getattr(connection, "_writer", None)
        sock = writer.get_extra_info("socket") if writer else getattr(connection, "_sock", None)
        with contextlib.suppress(OSError):
            if sock is not None and isinstance(own := sock.getsockname(), tuple):
                yield format_address(own), format_address(sock.getpeername())


def lock_out(client: Any, workers: Iterable[object], test: str) -> None:
    """From now on, let `client` raise RuntimeError in these threads and tasks, which `test` has left."""
    is_guarded = _LOCKED_OUT in vars(client)
    locked_out = vars(client).setdefault(_LOCKED_OUT, weakref.WeakKeyDictionary())
    for worker in workers:
        locked_out.setdefault(worker, test)
    if is_guarded:
        return

    def guarded(method: Callable[..., Any]) -> Callable[..., Any]:
        def call(*arguments: Any, **options: Any) -> Any:
            for worker in (threading.current_thread(), _current_task()):
                if worker in locked_out:
                    raise StateError(f"{locked_out[worker]} has ended without stopping this worker")
            return method(*arguments, **options)

        return call

    for owner in (client, *busy_connections(client)):
        for name in _ENTRY_POINTS:
            if hasattr(owner, name):
                setattr(owner, name, guarded(getattr(owner, name)))


def _current_task() -> object:
    try:
        return asyncio.current_task()
    except RuntimeError:
        return None


def detach(servers: Iterable[Server], addresses: Collection[tuple[str, str]]) -> None:
    """Remove the clients with these addresses from their servers. A wait with a timeout ends now."""
    for server in servers:
        for session in list(server.state.sessions.values()):
            if (session.address, session.local_address) in addresses:
                server.work(_Detached(session).begin)


class _Detached:
    """A connection that stays silent, and is closed when the client sends more."""

    def __init__(self, session: Session) -> None:
        self._session = session

    def begin(self) -> None:
        session = self._session
        if session.blocked is not None and session.blocked.timer is not None:
            session.unblock(session.blocked.timeout_reply)
        session.connection.flush()
        session.connection.hand_over(self)

    def received(self, data: bytes) -> None:
        self._session.connection.close(after_flush=False)

    def lost(self) -> None:
        pass
