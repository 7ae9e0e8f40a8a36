"""Collects the messages between nodes in this process, so that the page can show them in flight."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

from pyredis_cluster.cluster.wire import MessageType

if TYPE_CHECKING:
    from pyredis_cluster.cluster.messages import Header
    from pyredis_cluster.deployment.node import LocalNode
    from pyredis_cluster.server.sentinel.driver import SentinelDriver

_MOST_GOSSIP: Final = 24
_MOST_OTHERS: Final = 120
_GOSSIP: Final = "gossip"
_KINDS: Final[dict[int, str]] = {
    MessageType.FAIL: "fail",
    MessageType.FAILOVER_AUTH_REQUEST: "request",
    MessageType.FAILOVER_AUTH_ACK: "vote",
}


class NodeMessage(NamedTuple):
    """A message between two nodes, for the page to animate. `sender` is a node id or an address."""

    sender: str
    receiver: str
    kind: str


class MessageTaps:
    """Records the latest messages between nodes until `take` is called.

    Gossip has its own buffer, so that it cannot crowd out rare messages such as votes.
    """

    def __init__(self) -> None:
        self._gossip: deque[NodeMessage] = deque(maxlen=_MOST_GOSSIP)
        self._others: deque[NodeMessage] = deque(maxlen=_MOST_OTHERS)

    def attach(self, members: Iterable[LocalNode], *, on: bool) -> None:
        """Start or stop listening to these nodes. Call this regularly, since a restart removes the tap."""
        for member in filter(lambda each: each.is_up, members):
            address, server = f"{member.host}:{member.port}", member.server
            if server.cluster is not None:
                server.cluster.bus.tap = partial(self._on_bus_message, address) if on else None
            elif server.sentinel is not None:
                server.sentinel.tap = (
                    partial(self._on_sentinel_command, address, server.sentinel) if on else None
                )

    def take(self) -> list[NodeMessage]:
        """Return the messages since the last call, and clear them."""
        flights = [*self._gossip, *self._others]
        self._gossip.clear()
        self._others.clear()
        return flights

    def _add(self, flight: NodeMessage) -> None:
        (self._gossip if flight.kind == _GOSSIP else self._others).append(flight)

    def _on_bus_message(self, receiver: str, header: Header) -> None:
        self._add(NodeMessage(header.sender, receiver, _KINDS.get(header.type, _GOSSIP)))

    def _on_sentinel_command(
        self, sender: str, sentinel: SentinelDriver, link_id: int, argv: tuple[bytes, ...]
    ) -> None:
        if link_id in sentinel.core.state.connections:
            to = sentinel.core.state.connections[link_id][1].instance.address
            # SENTINEL is-master-down-by-addr asks for an opinion, or with a run id for a vote.
            is_request = argv[0].lower() == b"sentinel" and argv[-1] != b"*"
            self._add(
                NodeMessage(sender, f"{to.ip.decode()}:{to.port}", "request" if is_request else _GOSSIP)
            )
