"""Works out from the files of stopped servers which of them will copy the data of which."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path

from pyredis_cluster.cli.up.directory.saved_data import SavedData
from pyredis_cluster.cli.up.options import UpOptions
from pyredis_cluster.deployment.initial_data.conf_files import NodeLine, NodesConf, read_conf_files
from pyredis_cluster.server.storage.files import exists

Shards = dict[SavedData, list[SavedData]]
"""Each primary with its replicas."""


def find_shards(options: UpOptions, servers: Sequence[SavedData]) -> Shards:
    """Group the servers as their configuration files say. Raises OSError."""
    followed = _read_cluster_roles(servers) if options.shape.is_cluster else _read_roles(options, servers)
    shards: Shards = {server: [] for server in servers if server not in followed}
    for replica in followed:
        primary = replica
        for _ in servers:  # Replicas may form a chain, or even a cycle.
            primary = followed.get(primary, primary)
        if primary in shards:
            shards[primary].append(replica)
    return shards


def _read_roles(options: UpOptions, servers: Sequence[SavedData]) -> Mapping[SavedData, SavedData]:
    """Return the server that each replica follows, if it is one of `servers`."""
    hosts = (options.host, "localhost", "127.0.0.1", "::1")
    by_address = {(host, server.port): server for server in servers for host in hosts}
    followed = {}
    for server in servers:
        if (address := server.config.replica_of) in by_address:
            followed[server] = by_address[address]
    return followed


def _read_cluster_roles(servers: Sequence[SavedData]) -> Mapping[SavedData, SavedData]:
    """Return the node that each replica follows, and the successor of each replaced primary."""
    lines: dict[SavedData, NodeLine] = {}
    followed = {}
    for server in servers:
        if exists(path := server.config.path("cluster-config-file")):
            for conf in read_conf_files([Path(path)]).nodes:
                lines[server] = conf.myself
                if primary := _find_at_primary_port(conf, servers):
                    followed[server] = primary
    for server, line in lines.items():
        for other, other_line in lines.items():
            if other is not server and _will_follow(line, other_line):
                followed[server] = other
    return followed


def _find_at_primary_port(conf: NodesConf, servers: Sequence[SavedData]) -> SavedData | None:
    """Return the server that a replica connects to. It copies even one that has lost its id."""
    ports = {line.port for line in conf.others if line.node_id == conf.myself.shard}
    return next((server for server in servers if str(server.port) in ports), None)


def _will_follow(node: NodeLine, other: NodeLine) -> bool:
    if node.slots:
        # A primary that was down during its failover still claims its slots, but with an older epoch.
        return node.epoch < other.epoch and node.slots <= other.slots
    return node.shard == other.node_id


def find_unrecorded_primary(options: UpOptions, shards: Shards) -> SavedData | None:
    """Return the server that all others should follow, if their files have missed a failover."""
    if options.shape.is_cluster or options.shape.sentinels:
        return None  # Their epochs decide.
    primaries = [server for server in shards if server.config.replica_of is None]
    if len(primaries) == 1:
        successors = [server for server in shards[primaries[0]] if _has_taken_over(server, primaries[0])]
        return max(successors, key=lambda server: server.modified_ns, default=None)
    if not primaries or not options.shape.endpoint:
        return None
    if any(server.is_aof for server in primaries):
        return max(primaries, key=lambda server: server.modified_ns)
    return max(primaries, key=lambda server: server.offset)


def _has_taken_over(server: SavedData, primary: SavedData) -> bool:
    """Whether `server` was promoted without CONFIG REWRITE, and has all writes of `primary` and more."""
    if not server.history.is_primary:
        return False
    last_offset = max(primary.offset, primary.history.offset)
    if server.history.count_shared_bytes(primary.history.replid, last_offset) != last_offset:
        return False
    if server.is_aof:
        return server.modified_ns > primary.modified_ns
    return server.offset > primary.offset
