"""The cluster-* directives as values for `ClusterCore`. The server updates them after CONFIG SET."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum

from pyredis_cluster.cluster.blacklist import BLACKLIST_TTL_S
from pyredis_cluster.cluster.wire import Detail
from pyredis_cluster.config.announcing import AnnounceRule
from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET

NODE_TIMEOUT_MS_DEFAULT = 15_000


class EndpointType(Enum):
    """How redirections and CLUSTER SLOTS name a node (`cluster-preferred-endpoint-type`)."""

    IP = "ip"
    HOSTNAME = "hostname"
    UNKNOWN = "unknown-endpoint"


@dataclass(slots=True)
class ClusterSettings:
    """One field per directive, with Redis's defaults. Ports that are not set are 0, texts "".

    Some fields have no directive. `writable_delay_ms`: a primary that has just started keeps the state `fail`
    for this time, so that it can learn of a failover that happened meanwhile. A higher value delays each
    start, a lower one risks writes to slots that another node has taken over. `sends_extensions` is false if
    `redis-version` is 6.2: nodes of that version drop a PING with extensions.
    """

    port: int = 6379
    tls_port: int = 0
    cluster_port: int = 0
    tls_cluster: bool = False
    tls_replication: bool = False
    node_timeout_ms: int = NODE_TIMEOUT_MS_DEFAULT
    ping_interval_ms: int = 0
    require_full_coverage: bool = True
    allow_reads_when_down: bool = False
    allow_pubsubshard_when_down: bool = True
    allow_replica_migration: bool = True
    migration_barrier: int = 1
    replica_no_failover: bool = False
    replica_validity_factor: int = 10
    repl_ping_period_s: int = 10
    announce_ip: str = ""
    announce_port: int = 0
    announce_tls_port: int = 0
    announce_bus_port: int = 0
    announce_hostname: str = ""
    announce_human_nodename: str = ""
    preferred_endpoint_type: EndpointType = EndpointType.IP
    announce_rules: tuple[AnnounceRule, ...] = ()
    writable_delay_ms: int = 2000
    sends_extensions: bool = True
    blacklist_ttl_s: int = BLACKLIST_TTL_S
    manual_failover_timeout_ms: int = 5000
    gossip_percent: int = 10
    save_behavior: str = "sync"
    details: dict[Detail, str] = field(default_factory=dict)
    """The client addresses, ports and availability zone that this node announces, if its version has them."""

    suspects_nobody: bool = False
    """Whether silence is no sign of a failure, because the other nodes of this process are yet to start."""

    # The following fields are set by subcommands of DEBUG.
    skips_random_pings: bool = False
    skips_reconnecting: bool = False
    closes_link_on_drop: bool = False

    # The following fields depend on the emulated version: see `server.cluster.settings`.
    has_secret: bool = False
    """Whether the nodes share an internal secret, with which they can log in to each other as clients."""
    is_valkey: bool = False
    """Whether the node uses Valkey's short bus headers, and continues slot migrations after a failover."""
    capabilities: int = 0
    """The `wire.READS_…` flags with which this node announces the message formats that it understands."""
    votes_again: bool = False
    """Whether this node may vote again for a replica of the same primary within two node timeouts."""
    counts_failures: bool = False
    """Whether CLUSTER INFO counts failing nodes, and failure reports about FAIL nodes are ignored."""
    counts_bytes: bool = False
    shows_shard_id: bool = False
    finds_shard_slots: bool = False
    """Whether CLUSTER SHARDS takes a shard's slots from the node with the most, not from its first node."""
    refuses_own_marks: bool = False
    """Whether CLUSTER SETSLOT MIGRATING and IMPORTING reject this node's own id."""
    ranks_failed_shards: bool = False
    """Whether shards that fail together hold their elections one after the other."""
    scales_election_delay: bool = False
    """Whether the delay before an election shrinks with the node timeout."""

    @property
    def listen_port(self) -> int:
        """The port of the cluster bus: `cluster-port`, or the client port + 10,000. It may exceed 65535."""
        return self.cluster_port or self._client_port + BUS_PORT_OFFSET

    @property
    def announced_tcp_port(self) -> int:
        """The port for clients without TLS, as this node announces it to other nodes."""
        return self.announce_port or self.port

    @property
    def announced_tls_port(self) -> int:
        """The port for clients with TLS, as this node announces it to other nodes."""
        return self.announce_tls_port or self.tls_port

    @property
    def announced_bus_port(self) -> int:
        """The port of the cluster bus, as this node announces it to other nodes."""
        return self.announce_bus_port or self.listen_port

    @property
    def _client_port(self) -> int:
        return self.tls_port if self.tls_cluster else self.port
