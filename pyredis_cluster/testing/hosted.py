"""The base class of test servers, clusters and sentinel groups, which run during a `with` block."""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Sequence
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Generic, TypeVar

from pyredis_cluster.server.errors import StartError
from pyredis_cluster.server.groups.server_group import LocalServerGroup
from pyredis_cluster.testing.clock import Clock
from pyredis_cluster.testing.control import LocalControl
from pyredis_cluster.testing.events import Event
from pyredis_cluster.testing.interception import EVERYWHERE
from pyredis_cluster.testing.loop_thread import SHARED
from pyredis_cluster.testing.loops import running_loop
from pyredis_cluster.testing.node import Node, Surroundings
from pyredis_cluster.testing.ports import PortReservation
from pyredis_cluster.testing.simulation.program_loop import ProgramLoop

if TYPE_CHECKING:
    from pyredis_cluster.execution.maintenance.replacement import Schedule
    from pyredis_cluster.server.tls.certificates import Certificates

_NodeT = TypeVar("_NodeT", bound=Node)

_STARTS_TRIED = 5


class Hosted(ABC, Generic[_NodeT]):
    """Servers of a test that start and end together.

    They listen on `ports`, or on `count` free ports. With `with_bus`, the cluster bus port of each server is
    free, too. Random decisions inside the servers follow from `seed`. With `tls`, all connections use TLS.
    """

    def __init__(
        self,
        count: int,
        *,
        ports: Sequence[int] | None,
        seed: int | None,
        with_bus: bool = False,
        tls: bool = False,
    ) -> None:
        if ports is not None and len(ports) != count:
            raise ValueError(f"{count} ports are needed, one a server, not {len(ports)}")
        self._count = count
        self._ports = ports
        self._with_bus = with_bus
        self._seed = seed
        self._tls = tls
        self._certificates: TemporaryDirectory[str] | None = None
        self._reservations: list[PortReservation] = []
        self._surroundings: Surroundings | None = None
        self.nodes: list[_NodeT] = []
        """All servers, in the order in which they were created."""

    @abstractmethod
    async def _make(self, surroundings: Surroundings, ports: Sequence[int]) -> None:
        """Create servers on these ports, add them to `nodes` and start them. Raises StartError."""

    @abstractmethod
    async def reset(self) -> None:
        """Return to the state after the start."""

    async def start(self) -> None:
        """Start all servers and wait until they are ready. Raises StartError with the reason."""
        tries = _STARTS_TRIED if self._ports is None else 1
        while True:
            self._surroundings = Surroundings(running_loop(), seed=self._seed)
            group = LocalServerGroup(lambda: self.nodes, self._surroundings.time, self._replace)
            self._surroundings.server_group = group
            self._surroundings.control = LocalControl(
                lambda: self.nodes, self.reset, self._surroundings.timeline, group.work
            )
            EVERYWHERE.groups.add(self)
            if self._tls:
                self._surroundings.certificates = self._create_certificates()
            tries -= 1
            try:
                await self._make(self._surroundings, self._ports or self._free_ports(self._count))
            except StartError as error:
                reasons = [line for node in self.nodes for line in node.log if " # " in line]
                self._end()
                # Another process may have taken a free port before the server could listen on it: try other
                # ports.
                if not tries:
                    raise StartError("\n".join(reasons)) from error
            except BaseException:
                self._end()
                raise
            else:
                return

    async def _replace(self, node: _NodeT, schedule: Schedule) -> tuple[_NodeT, int]:
        """Replace a server. Returns its successor and the number of connections that had to be closed."""
        return node, await node.replace(pause_s=schedule.pause_ms / 1000, grace_s=schedule.grace_s)

    def _create_certificates(self) -> Certificates:
        # Imported here, as most tests need no certificates.
        from pyredis_cluster.server.tls.certificates import create_certificates

        self._certificates = TemporaryDirectory(prefix="pyredis-cluster-tls-")
        return create_certificates(self._certificates.name)

    async def stop(self) -> None:
        """End all servers without saving anything."""
        self._end()
        # Let closed sockets and cancelled tasks finish before the test goes on.
        await asyncio.sleep(0)

    def __exit__(self, *error: object) -> None:
        try:
            if self._surroundings is not None:
                self._surroundings.clients.disconnect()
        finally:
            SHARED.stop(self)

    def heal(self) -> None:
        """End all faults, partitions and pauses of all nodes."""
        for node in self.nodes:
            if node.is_up:
                node.faults.heal()
                node.resume()

    @property
    def surroundings(self) -> Surroundings:
        """What the servers share: event loop, network, clock and log.

        Raises RuntimeError if they are not started.
        """
        if self._surroundings is None:
            raise RuntimeError("the servers are not started")
        return self._surroundings

    @property
    def clock(self) -> Clock:
        """The clock of all servers, which a test can move. Raises RuntimeError if they are not started."""
        return self.surroundings.time

    @property
    def events(self) -> list[Event]:
        """The latest events of all servers, oldest first, such as failures, votes and error replies."""
        return list(self.surroundings.timeline.events)

    @property
    def story(self) -> str:
        """The latest events of all servers as text, one line for each."""
        return str(self.surroundings.timeline)

    @property
    def log(self) -> str:
        """The latest lines of the logs of all servers. Each line begins with the port of its server."""
        return "\n".join(self.surroundings.log)

    def _free_ports(self, count: int) -> list[int]:
        loop = self.surroundings.loop
        if isinstance(loop, ProgramLoop):
            return loop.free_ports(count)
        self._reservations.append(PortReservation(count, with_bus=self._with_bus))
        return self._reservations[-1].ports

    def _end(self) -> None:
        EVERYWHERE.groups.discard(self)
        for node in self.nodes:
            node.stop(save=False)
        self.nodes = []
        for reservation in self._reservations:
            reservation.close()
        self._reservations.clear()
        if self._certificates is not None:
            self._certificates.cleanup()
            self._certificates = None
        if self._surroundings is not None:
            self._surroundings.close()
            self._surroundings = None
