"""Creates the nodes.conf files of a new cluster, so that its nodes know each other when they start."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING

from pyredis_cluster.cluster.initial_config import NewNode, initial_nodes_confs
from pyredis_cluster.config.bind import client_host
from pyredis_cluster.server.cluster.settings import cluster_settings

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.system import Disk, Random


def nodes_confs_of(configs: Iterable[Config], primary_count: int, random: Random) -> list[str]:
    """The content of nodes.conf for each server in `configs`.

    The first `primary_count` servers become primaries, and the others their replicas.
    """
    return initial_nodes_confs([_new_node(config) for config in configs], primary_count, random)


def _new_node(config: Config) -> NewNode:
    settings = cluster_settings(config)
    return NewNode(
        client_host([settings.announce_ip] if settings.announce_ip else config.words("bind")),
        settings.announced_tcp_port,
        settings.announced_bus_port,
        settings.announced_tls_port,
        settings.announce_hostname,
    )


def write_nodes_conf(
    places: Iterable[tuple[Disk, str]], texts: Sequence[str], *, where_empty: bool = False
) -> bool:
    """Write the nodes.conf of each node. Raises OSError.

    With `where_empty`, write nothing and return False if any of the files has content already.
    """
    with contextlib.ExitStack() as closing:
        files = []
        for disk, path in places:
            files.append(closing.enter_context(contextlib.closing(disk.lock(path))))
        if where_empty and any(file.read() for file in files):
            return False
        for file, text in zip(files, texts, strict=True):
            file.replace(text.encode(), sync=False)
    return True
