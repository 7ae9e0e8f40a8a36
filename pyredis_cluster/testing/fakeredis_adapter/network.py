"""The network of a server whose port is only a name, until someone needs to reach it over TCP."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from pyredis_cluster.server.net.accepting import Accepting
from pyredis_cluster.server.net.network import AcceptingBoth, Network, ProtocolFactory
from pyredis_cluster.testing.fakeredis_adapter.pipe import PipeTransport


class MemoryNetwork(Network):
    """The network of one server. The first port on which that listens needs no socket."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__(loop)
        self._made_up_port: int | None = None
        self.real_port: int | None = None
        """The port that stands for the made-up one in the operating system, if there is one."""

    def listen(
        self,
        address: str,
        port: int,
        backlog: int,
        factory: ProtocolFactory,
        failed: Callable[[OSError], None],
        *,
        local: bool = False,
    ) -> Accepting:
        """Listen as `Network` does, but replace the made-up port with `real_port`, or with no socket."""
        self._made_up_port = self._made_up_port or port
        if port != self._made_up_port:
            return super().listen(address, port, backlog, factory, failed, local=local)
        in_memory = self._links.offer(address, port, factory)
        if self.real_port is None:
            return in_memory
        over_tcp = super().listen(address, self.real_port, backlog, factory, failed)
        _, self.real_port = over_tcp.name
        return AcceptingBoth(over_tcp, in_memory)

    def accept_pipe(self, transport: PipeTransport) -> None:
        """Give a connection in memory to the listener at its address. Close it if there is none."""
        if (accepting := self._links.find(*transport.get_extra_info("sockname"))) is not None:
            accepting.take(transport)
        else:
            transport.abort()
