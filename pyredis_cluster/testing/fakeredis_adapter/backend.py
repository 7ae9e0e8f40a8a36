"""The server behind a `FakeServer`, which starts at its first use and works in the threads of its clients."""

from __future__ import annotations

import errno
import sys
from collections import deque
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, TypeVar

from pyredis_cluster.server.errors import StartError
from pyredis_cluster.testing.fakeredis_adapter.memory_server import MemoryServer
from pyredis_cluster.testing.fakeredis_adapter.pipe import Address, PipeTransport
from pyredis_cluster.testing.fakeredis_adapter.pool import Product, ServerPool
from pyredis_cluster.testing.loop_thread import SHARED
from pyredis_cluster.testing.servers.interception import EVERYWHERE

_T = TypeVar("_T")


def needs_packets() -> bool:
    """Return whether a bug finder may inject a fault that only a real connection can show."""
    return not SHARED.allows_direct or EVERYWHERE.is_injecting


def call_as_loop(function: Callable[[], _T]) -> _T:
    """Call `function` as the servers' loop, in the caller's thread unless a bug finder needs the other."""
    return SHARED.call_now(function, may_borrow=not needs_packets())


class Backend:
    """A server from `pool` that emulates `product`. The methods may be called in any thread."""

    def __init__(self, pool: ServerPool, product: Product) -> None:
        self._pool = pool
        self._product = product
        self.is_inherited = False
        """Whether the server runs in the process that has forked this one."""
        self.server: MemoryServer | None = None
        """None before the first use."""
        self._is_changed = False
        """Whether the server differs from those of the pool, even after a reset."""
        self._address: Address | None = None
        self._abandoned: deque[PipeTransport] = deque()

    def start_with(self, directives: Mapping[str, Any]) -> None:
        """Start a server with these directives now. Raises ValueError and StartError."""
        server = self._pool.create(self._product, directives)
        SHARED.run(server.start())
        self.server, self._is_changed = server, True

    def start(self) -> MemoryServer:
        """Return the server, and start it first if needed."""
        return self.server or call_as_loop(self._start)

    def _start(self) -> MemoryServer:
        if self.server is None:
            self.server = self._pool.take(self._product)
        return self.server

    def connect(self) -> PipeTransport:
        """Return the server's end of a new connection in memory. It is accepted with its first data."""
        return self.start().create_pipe()

    def listen(self) -> Address:
        """Return the server's address for TCP, on which it listens from now on. Raises OSError."""
        if self._address is None:
            if self.is_inherited:
                raise ConnectionRefusedError(errno.ECONNREFUSED, "The server could not listen for this child")
            try:
                self._address = SHARED.call_now(lambda: self._start().listen(), may_borrow=False)
            except StartError as error:
                raise ConnectionRefusedError(errno.ECONNREFUSED, str(error)) from error
        return self._address

    def deliver(self, transport: PipeTransport) -> None:
        """Let the server read what a client has sent.

        If an unexpected exception interrupts it, restart it with its data, and raise that exception. Time
        limits raise theirs in other threads at any moment, and nothing can postpone that.
        """
        has_faults = needs_packets()
        if has_faults:
            self.listen()  # While a fault restarts the server, new connections wait at its port.
        error = SHARED.call_now(partial(self._deliver, transport), may_borrow=not has_faults)
        if error is not None:
            SHARED.run(self._restart())
            raise error

    def _deliver(self, transport: PipeTransport) -> BaseException | None:
        """Return the unexpected exception, if there was one."""
        server = self._start()
        if not server.node.is_up:
            transport.abort()
            return None
        log = server.node.server.log
        errors: list[BaseException] = []
        try:
            log.on_failure = errors.append
            server.node.wake()
            self._close_abandoned()
            if transport.is_new:
                server.accept(transport)
            transport.deliver()
        except BaseException as error:
            errors.append(error)
        finally:
            log.on_failure = None
        return errors[0] if errors else None

    async def _restart(self) -> None:
        from pyredis_cluster.finders.inject.restart import Restart

        node = self._start().node
        if node.is_up:
            await Restart(node).recover()

    def disconnect(self, transport: PipeTransport) -> None:
        """Note that a client has left. A finalizer may call this, wherever it runs.

        The server learns of it before the next request in memory, which is as soon as anyone could tell.
        """
        transport.has_client_left = True
        self._abandoned.append(transport)
        if self._address is not None and not (self.is_inherited or sys.is_finalizing()):
            SHARED.loop.call_soon_threadsafe(self._close_abandoned)

    def _close_abandoned(self) -> None:
        while self._abandoned:
            self._abandoned.popleft().deliver()

    def catch_up(self) -> None:
        """Wait until the server has finished what it is doing."""
        call_as_loop(lambda: None)

    def switch_version(self, version: str) -> None:
        """Emulate another version. A running server restarts with its data. Raises StartError."""
        self._product = self._product._replace(version=version)
        if self.server is not None:
            self._is_changed = True
            SHARED.run(self._restart_as_product())

    async def _restart_as_product(self) -> None:
        node = self._start().node
        node.kill_keeping_data()
        node.directives[f"{self._product.server_type}-version"] = self._product.version
        await node.start()

    def release(self) -> None:
        """Give up the server, which no client can reach any more. Call this as the servers' loop."""
        self._close_abandoned()
        server, self.server = self.server, None
        if server is None:
            return
        if self._is_changed:
            server.stop_now()
        else:
            self._pool.give_back(self._product, server)
