"""The node addresses that a client is shown, if they depend on the address that it connected to.

Clients may reach a host by several addresses and through forwarded ports. With `cluster-announce-to-clients`,
each client is shown addresses at which it can reach the nodes of this host. The addresses that nodes announce
to each other do not change.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from pyredis_cluster.cluster.node import KnownNode
from pyredis_cluster.cluster.state import ClusterState
from pyredis_cluster.cluster.wire import Detail
from pyredis_cluster.config.announcing import AnnounceRule, rule_for


@dataclass(frozen=True, slots=True)
class AdvertisedAddresses:
    """Translates the addresses and ports of nodes for the replies to one client.

    Nodes on the same host as this node are shown at the address `host`, with `port_shift` added to their
    ports.

    If `host` is empty, all nodes are shown at the addresses that they announce. Valkey nodes can announce
    separate IPv4 and IPv6 addresses for clients. `family` selects one of the two; with None, the client gets
    the address that other nodes use.
    """

    host: str = ""
    port_shift: int = 0
    family: Detail | None = None

    def ip(self, state: ClusterState, node: KnownNode) -> str:
        """The address of `node` that the client is shown."""
        if self.family is not None and self.family in node.details:
            return node.details[self.family]
        return self.host if self._concerns(state, node) else node.ip

    def port(self, state: ClusterState, node: KnownNode, *, tls: bool) -> int:
        """The port of `node` that the client should connect to."""
        if self.family is not None and (
            port := node.details.get(Detail.TLS_PORT if tls else Detail.TCP_PORT)
        ):
            return int(port)
        return self.shifted(state, node, node.client_port(tls))

    def shifted(self, state: ClusterState, node: KnownNode, port: int) -> int:
        """`port`, one of the ports of `node`, as the client should see it. 0 (no such port) stays 0."""
        return port + self.port_shift if port and self._concerns(state, node) else port

    def _concerns(self, state: ClusterState, node: KnownNode) -> bool:
        return bool(self.host) and node.ip == state.myself.ip


AS_ANNOUNCED: Final = AdvertisedAddresses()
"""No translation: clients are shown the address and ports that each node announces."""


def advertised_addresses_via(rules: Iterable[AnnounceRule], via: str) -> AdvertisedAddresses:
    """Which node addresses to show to a client that connected to address `via` of this host.

    `via` is "" for a Unix socket.
    """
    rule = rule_for(rules, via)
    if not rule.host:
        return AS_ANNOUNCED
    return AdvertisedAddresses(rule.host, rule.port_shift)
