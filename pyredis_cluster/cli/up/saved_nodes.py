"""Finds out from the nodes' own files which of them the directory of an earlier `up` has."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING, NamedTuple

from pyredis_cluster.cli.up.options import HIGHEST_PORT, NodePlan, UpOptions
from pyredis_cluster.cli.up.sentinels import saved_primary

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config


class SavedNodes(NamedTuple):
    """The ports of the nodes to start, and a note for each node that is left out."""

    ports: list[int]
    notes: list[str]


def saved_nodes(options: UpOptions, directory: str, config: Config) -> SavedNodes:
    """The nodes in `directory`. `config` is the configuration that they share. Raises OSError and UpError."""
    first_ports = options.shape.ports
    deleted = [port for port in first_ports if not os.path.exists(os.path.join(directory, str(port)))]
    if set(deleted).issuperset(options.shape.server_ports):  # No data is left, so all start as new nodes.
        return SavedNodes(list(first_ports), [])
    if options.shape.is_cluster:
        added = _added_ports(options, directory, config.text("cluster-config-file"))
        left_out = deleted
    else:
        added = []
        # Replicas and sentinels get their state from the others. An empty primary would empty its replicas.
        left_out = [port for port in deleted if port == _primary_port(options, directory)]
    notes = [
        f"Node {options.host}:{port} is not started, as its folder in {options.directory} was deleted."
        for port in left_out
    ]
    return SavedNodes([port for port in first_ports if port not in left_out] + added, notes)


def _added_ports(options: UpOptions, directory: str, nodes_conf: str) -> list[int]:
    """The ports of further cluster nodes that have a folder here, unless they are running already."""
    ports = [
        int(name)
        for name in os.listdir(directory)
        if name.isdecimal() and os.path.exists(os.path.join(directory, str(int(name)), nodes_conf))
    ]
    added = {port for port in ports if 0 < port <= HIGHEST_PORT and port not in options.shape.ports}
    if not added:
        return []
    from pyredis_cluster.cli.taken_ports import taken

    return sorted(added.difference(taken(options.host, added)))


def _primary_port(options: UpOptions, directory: str) -> int:
    shape = options.shape
    plans = [
        NodePlan(port, os.path.join(directory, str(port)), "", is_sentinel=port in shape.sentinel_ports)
        for port in shape.ports
    ]
    return saved_primary(options, plans)
