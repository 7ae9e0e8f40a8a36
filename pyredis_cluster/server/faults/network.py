"""The network of one server, with faults that delay, block, throttle or cut connections.

Each connection has a `FaultyConnection` between its transport and its protocol. It passes data on immediately
while no fault applies to the connection.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from pyredis_cluster.execution.faults.replies import Fault, OutputDelays
from pyredis_cluster.execution.faults.wire import WireTrouble
from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET
from pyredis_cluster.server.clients.connection import ClientConnection
from pyredis_cluster.server.faults.connection import FaultyConnection, Troubles, count_dropped_packets
from pyredis_cluster.server.faults.packets import CAN_DROP, DropCounter, drop_packets
from pyredis_cluster.server.net.accepting import Accepting
from pyredis_cluster.server.net.network import CLIENT, Network, ProtocolFactory, is_same_host

if TYPE_CHECKING:
    import socket
    from collections.abc import Callable

    from pyredis_cluster.execution.interfaces.connection import Connection
    from pyredis_cluster.system import Random


@dataclass(slots=True, eq=False)
class WireFault(Fault):
    """A network fault, such as a delay, on connections of one server.

    `client` is the connection that `trouble.client_id` names, or else that of the client that has asked.
    """

    network: FaultyNetwork
    trouble: WireTrouble
    client: Connection | None = None
    hits: int = 0
    """The data, packets and attempts to connect that it has held up, and the connections it has closed."""

    def begin(self) -> None:
        self.network.begin(self)

    def end(self) -> None:
        self.network.end(self)

    def describe(self) -> dict[bytes, bytes | int | float]:
        fields = self.trouble.describe()
        if self.trouble.drops_packets:
            fields[b"drops-packets"] = int(self.network.can_drop_packets)
            self.network.count_dropped_packets()
        return {**fields, b"hits": self.hits}

    def trouble_for(self, connection: FaultyConnection | None) -> WireTrouble | None:
        """The effect on one connection, or on a new one. The client that has asked is at most slowed down."""
        trouble = self.trouble
        is_named = connection is not None and connection is faulty_connection_of(self.client)
        if trouble.client_id:
            return trouble if is_named else None
        if not is_named:
            return trouble
        return replace(
            trouble, blocks_in=False, blocks_out=False, held_bytes=0, drop_probability=0, drops_packets=False
        )

    def concerns(self, wire: str, peer: tuple[str, int] | None) -> bool:
        """Whether the fault affects connections of the kind `wire`, such as `bus`, to the address `peer`.

        `peer` is None for connections that this server has accepted.
        """
        trouble = self.trouble
        if trouble.wires and wire not in trouble.wires:
            return False
        if trouble.peer is None:
            return True
        addresses = [*trouble.peers, *trouble.peer_aliases]
        for host, port in trouble.peers:
            addresses.append((host, self.network.bus_port_of(host, port) or port + BUS_PORT_OFFSET))
        return peer is not None and any(
            peer[1] == address[1] and is_same_host(peer[0], address[0]) for address in addresses
        )


def faulty_connection_of(client: Connection | None) -> FaultyConnection | None:
    """What stands between a client and its socket; None if it has none, or has disconnected."""
    transport = client.transport if isinstance(client, ClientConnection) else None
    return transport.get_extra_info("faulty_connection") if transport is not None else None


class FaultyNetwork(Network, OutputDelays):
    """Adds faults to the connections of one server. The sockets belong to the network `shared`."""

    def __init__(self, shared: Network, random: Random, *, wire: str = "") -> None:
        # The constructor of the base class is not called, since `shared` has all that it would create.
        self.loop = shared.loop
        self.has_local_replicas = shared.has_local_replicas
        self.kept_sockets = shared.kept_sockets
        self._shared = shared
        self._random = random
        self._wire = wire
        self._wires: dict[str, FaultyNetwork] = {}
        self._connections: dict[FaultyConnection, None] = {}
        self._listeners: dict[socket.socket, DropCounter] = {}
        self._faults: list[WireFault] = []
        self._changed = asyncio.Event()
        self.has_dropped_packets = False
        self.bus_port_of: Callable[[str, int], int | None] = lambda host, port: None
        """Finds the bus port of a known cluster node by its client address."""

    def on(self, wire: str) -> Network:
        if wire not in self._wires:
            self._wires[wire] = FaultyNetwork(self._shared, self._random, wire=wire)
            self._wires[wire]._faults = self._faults
        return self._wires[wire]

    @property
    def can_drop_packets(self) -> bool:
        """Whether `drops_packets` has an effect. It has none on other systems, or in virtual time."""
        return CAN_DROP and any(each._listeners for each in self._wires.values())

    def begin(self, fault: WireFault) -> None:
        """Activate a fault."""
        if fault.trouble.drops_packets:
            self.count_dropped_packets()  # Earlier ones are not its hits.
        self._faults.append(fault)
        self.has_dropped_packets |= fault.trouble.drops_packets
        self._update()

    def end(self, fault: WireFault) -> None:
        """End a fault, unless it has ended with the server."""
        if fault in self._faults:
            self._faults.remove(fault)
        self._update()

    def count_dropped_packets(self) -> None:
        """Update the hits of all black holes."""
        for each in self._wires.values():
            for counter in each._listeners.values():
                count_dropped_packets(counter, each.troubles_of(None))
            for connection in each._connections:
                connection.count_dropped_packets()

    def drop(self, wire: str) -> int:
        """Close all connections of kind `wire`, such as `bus`. Return how many there were."""
        connections = self._list_connections(wire)
        for connection in connections:
            connection.abort()
        return len(connections)

    def drop_blocked(self, peer: tuple[str, int]) -> None:
        """Close the connections on which a fault holds back the data from `peer`, and discard that data."""
        for each in self._wires.values():
            for connection in list(each._connections):
                troubles = each.troubles_of(connection.peer, connection).values()
                if any(trouble.peer == peer and trouble.blocks_in for trouble in troubles):
                    connection.abort()

    def _list_connections(self, wire: str) -> list[FaultyConnection]:
        return list(self._wires[wire]._connections) if wire in self._wires else []

    def delay_output(self, client: Connection, delay_ms: float, fault_number: int) -> None:
        connection = faulty_connection_of(client)
        if connection is not None:
            connection.delay_output(delay_ms, fault_number)

    def end_delays(self, fault_number: int) -> None:
        for connection in self._list_connections(CLIENT):
            connection.end_delays(fault_number)

    def release(self) -> None:
        """Close all connections and drop waiting data, as the server has ended."""
        self._faults.clear()
        for each in (self, *self._wires.values()):
            for connection in list(each._connections):
                connection.abort()
        self._update()

    def _update(self) -> None:
        for each in (self, *self._wires.values()):
            each._changed.set()
            each._changed = asyncio.Event()
            each._update_listeners()
            for connection in list(each._connections):
                connection.update(each.troubles_of(connection.peer, connection))

    def _update_listeners(self) -> None:
        self._listeners = {each: counter for each, counter in self._listeners.items() if each.fileno() >= 0}
        for listener in self._listeners:
            drop_packets(listener, any(trouble.drops_packets for trouble in self.troubles_of(None).values()))

    def troubles_of(
        self, peer: tuple[str, int] | None, connection: FaultyConnection | None = None
    ) -> Troubles:
        """The faults that apply to `connection`, or a new one, to `peer`; None means accepted connections."""
        faults = [fault for fault in self._faults if fault.concerns(self._wire, peer)]
        return {fault: trouble for fault in faults if (trouble := fault.trouble_for(connection)) is not None}

    def _tapped(self, factory: ProtocolFactory, peer: tuple[str, int] | None) -> ProtocolFactory:
        def make() -> asyncio.Protocol:
            connection = FaultyConnection(self.loop, factory(), self._random, peer, self._forget)
            if self._faults:
                connection.update(self.troubles_of(peer))
            self._connections[connection] = None
            return connection

        return make

    def adopt(self, connection: FaultyConnection) -> None:
        """Take over an accepted connection from the network of another server."""
        connection.change_owner(self._forget)
        connection.end_delays()
        connection.update(self.troubles_of(None))
        self._connections[connection] = None

    def _forget(self, connection: FaultyConnection) -> None:
        self._connections.pop(connection, None)

    def accept(
        self, listener: socket.socket, factory: ProtocolFactory, failed: Callable[[OSError], None]
    ) -> Accepting:
        return self._shared.accept(listener, self._tapped(factory, None), failed)

    def holding(self, port: int) -> AbstractContextManager[Iterable[socket.socket]]:  # type: ignore[override]
        return self._shared.holding(port)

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
        tapped = self._tapped(factory, None)
        accepting = self._shared.listen(address, port, backlog, tapped, failed, local=local)
        if accepting.listener is not None:
            self._listeners[accepting.listener] = DropCounter(accepting.listener)
            self._update_listeners()
        return accepting

    async def connect(
        self, factory: ProtocolFactory, host: str, port: int, *, source: str = "", local: bool = False
    ) -> None:
        """Open a connection. If a fault blocks connections to this address, wait until the fault ends."""
        peer = (host, port)
        while blocking := [
            fault
            for fault, trouble in self.troubles_of(peer).items()
            if trouble.blocks_in or trouble.blocks_out
        ]:
            for fault in blocking:
                fault.hits += 1
            await self._changed.wait()
        await self._shared.connect(self._tapped(factory, peer), host, port, source=source, local=local)

    def resolve(self, host: str, *, by_name: bool) -> str | None:
        return self._shared.resolve(host, by_name=by_name)

    def resolve_soon(self, host: str, done: Callable[[str, str | None], None]) -> None:
        self._shared.resolve_soon(host, done)

    @property
    def api(self) -> str:
        return self._shared.api
