"""The nodes that a deployment should have. Outside a cluster, no server lists the nodes that are down."""

from __future__ import annotations

from dataclasses import dataclass

from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.link import Credentials


@dataclass(frozen=True, slots=True)
class Roster:
    """All nodes of a deployment, whether they run or not. The servers that run come first."""

    servers: list[Address]
    sentinels: list[Address]
    sentinel_credentials: Credentials
    is_cluster: bool
    has_managed_failover: bool
    """Whether a replica replaces a failed primary without sentinels."""
