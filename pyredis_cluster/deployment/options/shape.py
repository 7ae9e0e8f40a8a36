"""The node counts and ports of `pyredis-cluster up`, and the options for its sentinels."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from pyredis_cluster.deployment.options.spec import MASTER_NAME, OldConnections
from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET


@dataclass(frozen=True, slots=True)
class Shape:
    """How many nodes of each kind there are, and on which ports.

    These values cannot change between starts with the same `--dir`.
    """

    primaries: int
    replicas: int
    """The number of replicas of each primary."""
    sentinels: int
    """The number of sentinels. If there are any, there is one primary, which is not in cluster mode."""
    port: int
    """The first port. It belongs to the endpoint if there is one, and otherwise to the first server."""
    standalone: bool = False
    """Whether there is one primary, without cluster mode and without sentinels."""
    endpoint: OldConnections | None = None
    """The value of --endpoint: whether a failover keeps or closes old connections. None for no endpoint."""
    hosted: str | None = None
    """The managed service to emulate: the name of its profile, or the absolute path of a profile file."""
    sentinel_port: int | None = None
    """The port of the first sentinel. If this is None, it is the port after that of the last server."""
    cluster_port: int | None = None
    """The cluster bus port of the first node, if the user has chosen one."""

    @property
    def server_count(self) -> int:
        """The number of primaries and replicas. Sentinels do not count."""
        return self.primaries * (1 + self.replicas)

    @property
    def server_ports(self) -> range:
        """The ports of the servers, the primaries first."""
        first = self.port + 1 if self.endpoint else self.port
        return range(first, first + self.server_count)

    @property
    def bus_offset(self) -> int:
        """The number to add to a node's client port to get its bus port. Nodes added later use it too."""
        return self.cluster_port - self.server_ports.start if self.cluster_port else BUS_PORT_OFFSET

    @property
    def bus_ports(self) -> range:
        """The ports of the cluster bus, in the order of the servers; none outside a cluster."""
        first = self.server_ports.start + self.bus_offset
        return range(first, first + self.server_count) if self.is_cluster else range(0)

    @property
    def sentinel_ports(self) -> range:
        """The ports of the sentinels."""
        first = self.sentinel_port or self.server_ports.stop
        return range(first, first + self.sentinels)

    @property
    def ports(self) -> Sequence[int]:
        """The ports of all nodes, the primaries first and the sentinels last."""
        if self.sentinel_port:
            return [*self.server_ports, *self.sentinel_ports]
        return range(self.server_ports.start, self.sentinel_ports.stop)

    @property
    def consecutive_ports(self) -> range:
        """The unbroken range of ports that starts at `port`.

        It covers the endpoint, the servers, and the sentinels unless these have their own `sentinel_port`.
        """
        last = self.server_ports if self.sentinel_port else self.sentinel_ports
        return range(self.port, last.stop)

    @property
    def is_cluster(self) -> bool:
        """Whether the nodes form a cluster."""
        return not (self.sentinels or self.standalone)


@dataclass(frozen=True, slots=True)
class Monitoring:
    """The options for sentinels.

    If an option is None, each sentinel keeps the value that its sentinel.conf already has.
    """

    master_name: str = MASTER_NAME
    quorum: int | None = None
    down_after_ms: int | None = None
    sentinel_password: str | None = None
