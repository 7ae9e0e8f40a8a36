"""Describes network faults that a test causes with the command FAULT."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Literal

Address = tuple[str, int]
Direction = Literal["in", "out"]

_NUMBERS = ("latency_ms", "jitter_ms", "bytes_per_s", "held_bytes", "drop_probability", "client_id")


def address_text(address: Address) -> str:
    """The address as `host:port`, which is the format of the command FAULT."""
    return f"{address[0]}:{address[1]}"


@dataclass(frozen=True, slots=True)
class WireTrouble:
    """A network fault that disturbs some connections of a server: certain kinds, or those to one peer.

    `wires` are the kinds of connections: `client`, `bus`, `replication` (to this server's primary) and
    `sentinel` (from a sentinel). If it is empty, the fault applies to all kinds.

    `peer` is the address at which clients reach another server. With `peer`, the fault only applies to
    connections that this server opens to that one, to its bus port as well, and not to accepted connections.
    `peer_aliases` are the other addresses that it announces, such as those of forwarders. `other_peers` are
    further servers that count like `peer`.

    All data is delayed by `latency_ms` and a random time of up to `jitter_ms`. `bytes_per_s` limits the speed
    in each direction. The last `held_bytes` are only passed on when more data follows. These faults apply to
    the direction `only` (`in` or `out`), or to both. `blocks_in` stops all data to this server, `blocks_out`
    all data from it.

    `drop_probability` is the probability that the connection is closed whenever data passes.

    With `drops_packets`, the kernel acknowledges nothing, also not new connections. With `client_id`, the
    fault only applies to the connection of that client.
    """

    wires: frozenset[str] = frozenset()
    peer: Address | None = None
    blocks_in: bool = False
    blocks_out: bool = False
    latency_ms: float = 0.0
    jitter_ms: float = 0.0
    bytes_per_s: float = 0.0
    held_bytes: int = 0
    only: Literal["in", "out", ""] = ""
    drop_probability: float = 0.0
    drops_packets: bool = False
    client_id: int = 0
    peer_aliases: tuple[Address, ...] = ()
    other_peers: tuple[Address, ...] = ()

    @property
    def peers(self) -> tuple[Address, ...]:
        """All servers to which the fault is limited; none if it is not."""
        return () if self.peer is None else (self.peer, *self.other_peers)

    def limit_to(self, peers: Sequence[Address]) -> WireTrouble:
        """The same fault for the connections to these servers, if there are any."""
        return replace(self, peer=peers[0], other_peers=tuple(peers[1:])) if peers else self

    @property
    def _slows(self) -> bool:
        return bool(self.latency_ms or self.jitter_ms or self.bytes_per_s or self.held_bytes)

    def holds_up(self, direction: Direction) -> bool:
        """Whether the fault delays or blocks the data in this direction."""
        is_blocked = self.blocks_in if direction == "in" else self.blocks_out
        return is_blocked or (self._slows and self.only in ("", direction))

    @property
    def ignores_only(self) -> bool:
        """Whether `only` limits nothing, while the other direction is disturbed all the same."""
        if not self.only or self._slows:
            return False
        return bool(self.drop_probability) or self.holds_up("out" if self.only == "in" else "in")

    def describe(self) -> dict[bytes, bytes | int | float]:
        """The fields of FAULT LIST for this fault."""
        fields: dict[bytes, bytes | int | float] = {}
        if self.wires:
            fields[b"wires"] = " ".join(sorted(self.wires)).encode()
        if self.peer is not None:
            fields[b"peer"] = ",".join(map(address_text, self.peers)).encode()
        if self.blocks_in or self.blocks_out:
            both = self.blocks_in and self.blocks_out
            fields[b"blocks"] = b"both" if both else b"in" if self.blocks_in else b"out"
        if self.only:
            fields[b"only"] = self.only.encode()
        for name in _NUMBERS:
            value = getattr(self, name)
            if value:
                fields[name.replace("_", "-").encode()] = value
        return fields
