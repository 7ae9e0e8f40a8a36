"""How the network faults of a server affect its links to other nodes."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import TYPE_CHECKING, Literal, NamedTuple

from pyredis_cluster.server.faults.network import WireFault
from pyredis_cluster.server.net.network import BUS, CLIENT, REPLICATION, SENTINEL

if TYPE_CHECKING:
    from pyredis_cluster.execution.faults.wire import WireTrouble
    from pyredis_cluster.server.server import Server


class Delay(NamedTuple):
    """How long faults delay data. `fixed_s` is infinite if they hold it back."""

    fixed_s: float = 0
    per_byte_s: float = 0


def find_blocked_peers(server: Server) -> set[tuple[str, int]]:
    """Return the host and port of each node from which a partition separates the server."""
    peers: set[tuple[str, int]] = set()
    for fault in _list_wire_faults(server):
        trouble = fault.trouble
        if trouble.peer and (trouble.blocks_in or trouble.blocks_out) and fault.concerns(BUS, trouble.peer):
            peers.update(trouble.peers)
    return peers


def list_heartbeat_troubles(server: Server) -> list[WireTrouble]:
    """Return the faults that disturb the pings of all nodes that watch this one, or that this one watches."""
    if server.cluster is not None:
        wires = [BUS]
    else:  # For a server, a sentinel is one of its clients.
        wires = [CLIENT, SENTINEL] if server.config.is_sentinel else [CLIENT]
    return [
        fault.trouble
        for fault in _list_wire_faults(server)
        if not fault.trouble.client_id and any(fault.concerns(wire, None) for wire in wires)
    ]


def read_receive_delay(server: Server) -> Delay:
    """Return how long faults delay the writes that a replica receives."""
    primary = server.replication_roles.primary
    if primary is None:
        return Delay()
    if server.state.pauses.is_active:  # CLIENT PAUSE also stops the writes of the primary.
        return Delay(math.inf)
    troubles = [fault.trouble for fault in _list_wire_faults(server) if fault.concerns(REPLICATION, primary)]
    return _add_up([trouble for trouble in troubles if not trouble.client_id], "in")


def read_send_delays(server: Server) -> dict[int, Delay]:
    """Return how long faults delay the writes that a primary sends, by the announced port of the replica."""
    # For a primary, a replica is one of its clients.
    troubles = [fault.trouble for fault in _list_wire_faults(server) if fault.concerns(CLIENT, None)]
    if not troubles:
        return {}
    delays = {}
    for session in server.state.sessions.values():
        replica = server.replicas.of(session)
        if replica is not None:
            own_troubles = [trouble for trouble in troubles if trouble.client_id in (0, session.id)]
            delays[replica.listening_port] = _add_up(own_troubles, "out")
    return delays


def _list_wire_faults(server: Server) -> list[WireFault]:
    if server.state.faults is None:
        return []
    return [fault for fault in server.state.faults.active.values() if isinstance(fault, WireFault)]


def _add_up(troubles: Iterable[WireTrouble], direction: Literal["in", "out"]) -> Delay:
    """Return the longest delay that these faults cause in one direction."""
    fixed_s = per_byte_s = 0.0
    for trouble in troubles:
        is_blocked = trouble.blocks_in if direction == "in" else trouble.blocks_out
        applies = trouble.only in ("", direction)
        if is_blocked or (applies and trouble.held_bytes):
            return Delay(math.inf)
        if applies:
            fixed_s += (trouble.latency_ms + trouble.jitter_ms) / 1000
            per_byte_s += 1 / trouble.bytes_per_s if trouble.bytes_per_s else 0
    return Delay(fixed_s, per_byte_s)
