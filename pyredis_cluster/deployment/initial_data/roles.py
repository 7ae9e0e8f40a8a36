"""Uses the nodes' configuration files to choose the servers that hold the current data of a deployment."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations
from pathlib import Path

from pyredis_cluster.deployment.initial_data.conf_files import Monitor, NodeLine, NodesConf
from pyredis_cluster.deployment.initial_data.files import ambiguity_error
from pyredis_cluster.deployment.initial_data.saved_servers import SavedServer


@dataclass(frozen=True, slots=True)
class Role:
    """The part of a deployment's data that a server holds."""

    shard: str = ""
    """The same for all servers that hold copies of the same data. Empty if that is unknown."""
    is_cluster_node: bool = False
    foreign_slots: frozenset[int] = frozenset()
    """No client would get the server's keys in these slots."""
    importing_slots: frozenset[int] = frozenset()
    """In these slots, a client would get only the keys that the owner lacks."""


def choose_servers(
    root: Path, servers: Sequence[SavedServer], monitors: Sequence[Monitor]
) -> dict[SavedServer, Role]:
    """Choose the primaries among the servers in `root`, or replicas if a primary's data is missing.

    Raises InitialDataError if the files contradict each other, or if only a former primary has data.
    """
    nodes = {server: server.nodes_conf for server in servers if server.nodes_conf is not None}
    others = [server for server in servers if server not in nodes]
    if any(server.data_files for server in nodes):
        return _choose_in_cluster(root, nodes) | {server: Role() for server in others if server.data_files}
    return _choose_outside_cluster(root, others, monitors)


def _choose_in_cluster(root: Path, nodes: Mapping[SavedServer, NodesConf]) -> dict[SavedServer, Role]:
    with_data = {server: conf.myself for server, conf in nodes.items() if server.data_files}
    _require_one_cluster(root, {server: nodes[server] for server in with_data})
    # A node knows best about itself. About a missing node, the view with the highest epoch is the newest.
    hearsay = sorted((line for conf in nodes.values() for line in conf.others), key=lambda line: line.epoch)
    own_lines = [conf.myself for conf in nodes.values()]
    lines = {line.node_id: line for line in (*hearsay, *own_lines, *with_data.values())}
    owners: dict[int, NodeLine] = {}
    for line in sorted(lines.values(), key=lambda line: line.epoch):
        owners.update(dict.fromkeys(line.slots, line))

    ids_with_data = {line.node_id for line in with_data.values()}
    shards_with_data = {line.shard for line in with_data.values()}
    chosen = {}
    for server, myself in with_data.items():
        is_replica = myself.shard != myself.node_id
        if is_replica and myself.shard in ids_with_data:
            continue
        primary = lines.get(myself.shard, myself)
        if primary.shard != myself.shard:  # Its primary has become a replica, too.
            continue
        # A primary that was down during a failover still claims its slots, but with an older epoch.
        successors = {owners[slot].node_id for slot in primary.slots}
        if successors and primary.node_id not in successors:
            if successors.isdisjoint(shards_with_data):
                raise _former_primary_error(root, [server])
            continue
        chosen[server] = _make_cluster_role(primary, nodes[server], owners, own_lines)
    if not chosen:
        raise ambiguity_error(root, "none of the nodes is a primary", _list_files(with_data))
    return chosen


def _make_cluster_role(
    primary: NodeLine, conf: NodesConf, owners: Mapping[int, NodeLine], own_lines: Sequence[NodeLine]
) -> Role:
    """Return the role of the node with `conf`, which has the data of `primary`."""
    foreign = {slot for slot, owner in owners.items() if owner.node_id != primary.shard}
    # The node may have given a slot away before the new owner has claimed it.
    foreign.update(slot for line in conf.others for slot in line.slots if slot not in owners)
    importing = set()
    for slot in primary.importing:
        # Only the owner's own file shows whether it sends clients to the importing node.
        if owners.get(slot) not in own_lines or slot in owners[slot].migrating:
            importing.add(slot)
    return Role(
        primary.shard,
        is_cluster_node=True,
        foreign_slots=frozenset(foreign - importing),
        importing_slots=frozenset(importing),
    )


def _require_one_cluster(root: Path, nodes: Mapping[SavedServer, NodesConf]) -> None:
    """Raise InitialDataError if two nodes claim a slot, and their epochs do not tell which is right."""
    for (first, one), (second, other) in combinations(nodes.items(), 2):
        if one.myself.node_id == other.myself.node_id:
            if one.myself != other.myself:
                raise ambiguity_error(root, "it has two copies of a node", _list_files([first, second]))
        elif one.myself.slots & other.myself.slots:
            are_strangers = bool(one.others or other.others) and _get_ids(one).isdisjoint(_get_ids(other))
            if are_strangers or one.myself.epoch == other.myself.epoch:
                raise ambiguity_error(root, "two nodes claim the same slots", _list_files([first, second]))


def _get_ids(conf: NodesConf) -> set[str]:
    return {line.node_id for line in (conf.myself, *conf.others)}


def _choose_outside_cluster(
    root: Path, servers: Sequence[SavedServer], monitors: Sequence[Monitor]
) -> dict[SavedServer, Role]:
    """Trust the sentinels first, and then the servers' own configuration files."""
    primaries = _find_monitored(root, servers, monitors)
    if not primaries:
        primaries = [server for server in servers if not _get_primary_address(server)]
    if len({server.folder.parent for server in servers}) == 1 and servers[0].is_of_up:
        primaries = primaries[:1]  # `up` makes the others its replicas.
    if any(server.data_files for server in primaries):
        return {server: Role() for server in primaries if server.data_files}
    replicas = [server for server in servers if server.data_files and _get_primary_address(server)]
    if not replicas:
        raise _former_primary_error(root, servers)
    return {server: Role(_get_primary_address(server)) for server in replicas}


def _find_monitored(
    root: Path, servers: Sequence[SavedServer], monitors: Sequence[Monitor]
) -> list[SavedServer]:
    """Return the primaries that the sentinels chose last, or none if their ports do not identify them."""
    newest = {monitor.name: monitor for monitor in sorted(monitors)}
    primaries = []
    for monitor in newest.values():
        matches = [server for server in servers if _has_port(root, server, monitor.port)]
        if len(matches) != 1:
            return []
        primary = matches[0]
        # Such a sentinel.conf may be the template that the sentinels were started from.
        if monitor.epoch == 0 and _get_primary_address(primary) and not primary.is_of_up:
            return []
        primaries.append(primary)
    return primaries


def _has_port(root: Path, server: SavedServer, port: str) -> bool:
    """Return whether the server's configuration has this port, or else the path of its files."""
    if "port" in server.directives:
        return server.directives["port"] == port
    path = server.dump or server.aof or server.folder
    return port in re.findall(r"\d+", str(path.relative_to(root)))


def _get_primary_address(server: SavedServer) -> str:
    address = server.directives.get("replicaof", "")
    return "" if address.lower() == "no one" else address


def _former_primary_error(root: Path, servers: Iterable[SavedServer]) -> Exception:
    cause = "it has the data of a former primary, but not that of its successor"
    return ambiguity_error(root, cause, _list_files(servers))


def _list_files(servers: Iterable[SavedServer]) -> list[Path]:
    return [path for server in servers for path in server.data_files]
