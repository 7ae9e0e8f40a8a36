"""Works out the nodes of a --dir, and which files are theirs."""

from __future__ import annotations

import contextlib
import glob
import os
from collections.abc import Iterable
from pathlib import Path

from pyredis_cluster.deployment.directory import layout
from pyredis_cluster.deployment.directory.conf_files import (
    Directives,
    Monitor,
    parse_directives,
    read_conf_files,
    read_directives,
)
from pyredis_cluster.deployment.directory.record import LastStart
from pyredis_cluster.deployment.directory.saved_server import SavedServer
from pyredis_cluster.deployment.directory.shards import find_newest_monitors, find_primary_port
from pyredis_cluster.deployment.port_check import find_conflicts
from pyredis_cluster.files import exists
from pyredis_cluster.protocol.ports import HIGHEST_PORT
from pyredis_cluster.server.tls.certificates import certificates_in


def choose_ports(directory: Path, start: LastStart) -> tuple[list[int], list[int]]:
    """Return the ports of the nodes to restart, and of those that are left out. Raises OSError.

    A cluster node or a primary is left out if its folder was deleted, unless those of all servers were.
    """
    shape = start.shape
    deleted = [port for port in shape.ports if not exists(str(directory / str(port)))]
    if set(deleted).issuperset(shape.server_ports):  # No data is left, so all start as new nodes.
        return list(shape.ports), []
    added = find_added_ports(directory, start)
    # An added node whose port is in use is probably running already.
    added -= {conflict.port for conflict in find_conflicts([start.host], added) if conflict.prevents_start}
    if deleted and not shape.is_cluster:
        # Replicas and sentinels get their state from the others. An empty primary would empty its replicas.
        roles = read_roles(directory, shape.server_ports, shape.sentinel_ports, start.monitoring.master_name)
        deleted = [port for port in deleted if str(port) == find_primary_port(*roles)]
    return [port for port in shape.ports if port not in deleted] + sorted(added), deleted


def find_added_ports(directory: Path, start: LastStart) -> set[int]:
    """Return the ports of the cluster nodes whose folders the user has added. Raises OSError."""
    if not start.shape.is_cluster:
        return set()
    ports = {int(name) for name in os.listdir(directory) if name.isdecimal()}.difference(start.shape.ports)
    nodes_conf = start.file_names["cluster-config-file"]
    return {port for port in ports if belongs_to_port(directory / str(port) / nodes_conf, port)}


def belongs_to_port(nodes_conf: Path, port: int) -> bool:
    """Whether the `myself` line of this nodes.conf has `port`. If not, the file is a copy or is unusable."""
    with contextlib.suppress(OSError):
        for conf in read_conf_files([nodes_conf]).nodes:
            return 0 < port <= HIGHEST_PORT and str(port) in (conf.myself.port, conf.myself.tls_port)
    return False


def read_roles(
    directory: Path, ports: Iterable[int], sentinel_ports: Iterable[int], master_name: str
) -> tuple[list[SavedServer], Monitor | None]:
    """Return the servers with their own directives, and the primary of the sentinels. Raises OSError."""
    folders = [directory / str(port) for port in ports]
    servers = [SavedServer(each, directives=read_directives(each / layout.SERVER_CONF)) for each in folders]
    paths = [directory / str(port) / layout.SENTINEL_CONF for port in sentinel_ports]
    monitors = read_conf_files(path for path in paths if exists(str(path))).monitors
    return servers, find_newest_monitors(monitors).get(master_name)


def choose_file_names(start: LastStart, own: Directives) -> layout.FileNames:
    """Return the names with which a node starts. The options of `up` override its `own` directives."""
    given = parse_directives(start.directives)
    return {each: name if each in given else own.get(each, name) for each, name in start.file_names.items()}


def match_certificates() -> list[str]:
    """Return the patterns of the files that `up --tls` creates."""
    return layout.within(layout.CERTIFICATES, map(os.path.basename, certificates_in("")))


def match_directory(directory: Path, start: LastStart) -> list[str]:
    """Return the patterns of all files that the nodes of a --dir read at their start. Raises OSError."""
    patterns = [layout.RECORD, layout.RETURNING_KEYS]
    if start.tls:
        patterns += match_certificates()
    shared = [parse_directives(start.directives)]
    if start.config_file:
        shared.append(read_directives(Path(start.config_file)))
    for port in [*start.shape.ports, *find_added_ports(directory, start)]:
        folder = directory / str(port)
        own = read_directives(folder / layout.SERVER_CONF)
        files = [layout.SERVER_CONF, layout.SENTINEL_CONF, layout.MOVED_KEYS]
        for names in (start.file_names, {**start.file_names, **own}):
            files += [*layout.match_data_of_node(names), layout.match_nodes_conf(folder, names)]
        # ACL SAVE writes the file in the form of its version. A file in another folder is shared.
        acl_files = [directives["aclfile"] for directives in (*shared, own) if directives.get("aclfile")]
        files += [glob.escape(name) for name in acl_files if not os.path.dirname(name)]
        patterns += layout.within(port, files)
    return patterns
