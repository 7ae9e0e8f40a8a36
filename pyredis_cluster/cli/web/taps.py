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

_MAX_GOSSIP_MESSAGES: Final = 24
_MAX_OTHER_MESSAGES: Final = 120
_GOSSIP: Final = "gossip"
_KINDS: Final[dict[int, str]] = {
    MessageType.FAIL: "fail",
    MessageType.FAILOVER_AUTH_REQUEST: "request",
    MessageType.FAILOVER_AUTH_ACK: "vote",
}


class NodeMessage(NamedTuple):
    """A message between two nodes, for the page to animate.

    `sender` is a node id or an address. `kind` is `gossip`, `fail`, `request` (for a vote) or `vote`.
    """

    sender: str
    receiver: str
    kind: str


class MessageTaps:
    """Records the latest messages between nodes until `take` is called.

    Gossip has its own buffer, so that it cannot crowd out rare messages such as votes.
    """

    def __init__(self) -> None:
        self._gossip: deque[NodeMessage] = deque(maxlen=_MAX_GOSSIP_MESSAGES)
        self._others: deque[NodeMessage] = deque(maxlen=_MAX_OTHER_MESSAGES)

    def attach(self, members: Iterable[LocalNode], *, on: bool) -> None:
        """Start or stop recording the messages of these nodes, by setting or removing their `tap` callbacks.

        Call this regularly, since a node loses its callback when it restarts.
        """
        for member in members:
            if not member.is_up:
                continue
            address = f"{member.host}:{member.port}"
            server = member.server
            if server.cluster is not None:
                server.cluster.bus.tap = partial(self._on_bus_message, address) if on else None
            elif server.sentinel is not None:
                server.sentinel.tap = (
                    partial(self._on_sentinel_command, address, server.sentinel) if on else None
                )

    def take(self) -> list[NodeMessage]:
        """Return the messages since the last call, and clear them."""
        messages = [*self._gossip, *self._others]
        self._gossip.clear()
        self._others.clear()
        return messages

    def add(self, message: NodeMessage) -> None:
        """Record a message."""
        buffer = self._gossip if message.kind == _GOSSIP else self._others
        buffer.append(message)

    def _on_bus_message(self, receiver: str, header: Header) -> None:
        self.add(NodeMessage(header.sender, receiver, _KINDS.get(header.type, _GOSSIP)))

    def _on_sentinel_command(
        self, sender: str, sentinel: SentinelDriver, link_id: int, argv: tuple[bytes, ...]
    ) -> None:
        """Record a command that the sentinel at `sender` sends to another node over the link `link_id`."""
        if link_id in sentinel.core.state.connections:
            _, connection = sentinel.core.state.connections[link_id]
            receiver = connection.instance.address
            # SENTINEL is-master-down-by-addr asks for a vote if it ends with a run id instead of `*`.
            is_vote_request = argv[0].lower() == b"sentinel" and argv[-1] != b"*"
            kind = "request" if is_vote_request else _GOSSIP
            self.add(NodeMessage(sender, f"{receiver.ip.decode()}:{receiver.port}", kind))
