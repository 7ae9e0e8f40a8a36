"""Chooses the servers whose files `--load` reads, also if some are missing, and the slots that count."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations
from pathlib import Path

from pyredis_cluster.deployment.directory.conf_files import Monitor, NodeLine, NodesConf
from pyredis_cluster.deployment.directory.progress import find_newer_snapshot
from pyredis_cluster.deployment.directory.saved_server import SavedServer, Shards
from pyredis_cluster.deployment.directory.shards import (
    SavedCluster,
    find_copying_nodes,
    find_newest_monitors,
    find_primaries,
    find_shards_of_up,
)
from pyredis_cluster.deployment.initial_data.files import ambiguity_error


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
    root: Path, servers: Sequence[SavedServer], monitors: Sequence[Monitor], skip_reasons: dict[Path, str]
) -> dict[SavedServer, Role]:
    """Choose the primaries among the servers in `root`, or replicas if a primary's data is missing.

    A primary of `up` gets a replica's newer dump, as at a restart; its own is added to `skip_reasons`.
    Raises OSError, and InitialDataError if the files contradict each other or only a former primary has data.
    """
    cluster = SavedCluster(servers)
    others = [server for server in servers if server not in cluster.nodes]
    if any(server.data_files for server in cluster.nodes):
        shards = _find_cluster_shards_of_up(servers)
        _use_newest_dumps(shards, skip_reasons)
        for primary, replicas in shards.items():
            if primary.nodes_conf is None and primary.data_files:
                _replace_replicas(cluster, primary, replicas)
                others.remove(primary)
        return _choose_in_cluster(root, cluster) | {server: Role() for server in others if server.data_files}
    record = others[0].up_record
    if record is None or len({server.folder.parent for server in others}) > 1:
        return _choose_outside_cluster(root, others, find_primaries(root, others, monitors))
    shards = find_shards_of_up(
        others, find_newest_monitors(monitors).get(record.monitoring.master_name), record
    )
    _use_newest_dumps(shards, skip_reasons)
    # The servers of `up` are one shard. If the files name several primaries, the first one counts.
    return _choose_outside_cluster(root, others, list(shards)[:1])


def _find_cluster_shards_of_up(servers: Sequence[SavedServer]) -> Shards:
    """Return the shards that a restart would find. A primary may have lost its nodes.conf."""
    nodes_of_up = [server for server in servers if server.up_record is not None]
    shards: Shards = {}
    # A port identifies a node only within one directory.
    for directory in dict.fromkeys(node.folder.parent for node in nodes_of_up):
        shards |= find_copying_nodes([node for node in nodes_of_up if node.folder.parent == directory])
    return shards


def _replace_replicas(cluster: SavedCluster, primary: SavedServer, replicas: Sequence[SavedServer]) -> None:
    """Use the primary's data instead of its replicas' data, with the slots that a replica's file gives."""
    cluster.nodes[primary] = cluster.nodes[replicas[0]]
    for replica in replicas:
        del cluster.nodes[replica]


def _use_newest_dumps(shards: Shards, skip_reasons: dict[Path, str]) -> None:
    for primary, replicas in shards.items():
        if newer := find_newer_snapshot(primary, replicas):
            for path in filter(None, (primary.aof, primary.dump)):
                skip_reasons[path] = "as a replica has saved newer data"
            primary.aof = None
            primary.dump = newer.server.dump
            newer.server.dump = None


def _choose_in_cluster(root: Path, cluster: SavedCluster) -> dict[SavedServer, Role]:
    with_data = {server: conf for server, conf in cluster.nodes.items() if server.data_files}
    _require_one_cluster(root, with_data)
    ids_with_data = {conf.myself.node_id for conf in with_data.values()}
    shards_with_data = {conf.myself.shard for conf in with_data.values()}
    chosen = {}
    for server, conf in with_data.items():
        myself = conf.myself
        if myself.shard != myself.node_id and myself.shard in ids_with_data:
            continue
        primary = cluster.lines.get(myself.shard, myself)
        successors = cluster.find_successors(primary)
        if successors and successors.isdisjoint(shards_with_data):
            raise _former_primary_error(root, [server])
        if cluster.find_primary_id(myself) == myself.shard:
            chosen[server] = _make_cluster_role(primary, conf, cluster)
    if not chosen:
        raise ambiguity_error(root, "none of the nodes is a primary", _list_files(with_data))
    return chosen


def _make_cluster_role(primary: NodeLine, conf: NodesConf, cluster: SavedCluster) -> Role:
    """Return the role of the node with `conf`, which has the data of `primary`."""
    owners = cluster.owners
    own_lines = [each.myself for each in cluster.nodes.values()]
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
    root: Path, servers: Sequence[SavedServer], primaries: Iterable[SavedServer]
) -> dict[SavedServer, Role]:
    if chosen := {server: Role() for server in primaries if server.data_files}:
        return chosen
    replicas = [server for server in servers if server.data_files and server.primary_address]
    if not replicas:
        raise _former_primary_error(root, servers)
    return {server: Role(server.primary_address) for server in replicas}


def _former_primary_error(root: Path, servers: Iterable[SavedServer]) -> Exception:
    cause = "it has the data of a former primary, but not that of its successor"
    return ambiguity_error(root, cause, _list_files(servers))


def _list_files(servers: Iterable[SavedServer]) -> list[Path]:
    return [path for server in servers for path in server.data_files]
