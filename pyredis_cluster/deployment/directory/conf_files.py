"""Reads what the redis.conf, nodes.conf and sentinel.conf files in a folder say about their servers.

These files may come from any version, so lines that are not understood are ignored.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

from pyredis_cluster.config.byte_order_mark import as_utf8
from pyredis_cluster.config.layers import split_line
from pyredis_cluster.files import exists
from pyredis_cluster.protocol.node_lines import find_node_lines

_MONITOR: Final = re.compile(r"^sentinel monitor (.+) \S+ (\d+) \d+\s*$", re.MULTILINE)
_EPOCH: Final = re.compile(r"^sentinel config-epoch (.+) (\d+)\s*$", re.MULTILINE)

Directives = Mapping[str, str]


@dataclass(frozen=True, slots=True)
class NodeLine:
    """A line of a nodes.conf. `shard` is the id of the node's primary, or its own id."""

    node_id: str
    port: str
    tls_port: str
    shard: str
    epoch: int
    slots: frozenset[int]
    migrating: frozenset[int]
    importing: frozenset[int]


class NodesConf(NamedTuple):
    """A cluster node's view of itself and of the other nodes."""

    path: Path
    myself: NodeLine
    others: list[NodeLine]


class Monitor(NamedTuple):
    """The port of the primary that a sentinel knew by `name` in the configuration `epoch`."""

    name: str
    epoch: int
    port: str


@dataclass(slots=True)
class ConfFiles:
    """The content of some `.conf` files, by their kind."""

    servers: list[Directives] = field(default_factory=list)
    nodes: list[NodesConf] = field(default_factory=list)
    monitors: list[Monitor] = field(default_factory=list)


def read_conf_files(paths: Iterable[Path]) -> ConfFiles:
    """Read files of any of the three kinds. Raises OSError."""
    confs = ConfFiles()
    for path in paths:
        content = path.read_bytes()
        with contextlib.suppress(ValueError):
            content = as_utf8(content)
        text = content.decode("utf-8", "surrogateescape")
        if nodes_conf := _parse_nodes_conf(path, text):
            confs.nodes.append(nodes_conf)
        elif monitors := _parse_monitors(text):
            confs.monitors += monitors
        elif directives := parse_directives(content):
            confs.servers.append(directives)
    return confs


def read_directives(path: Path) -> Directives:
    """Return the directives in a redis.conf, or none if it is missing. Raises OSError."""
    return next(iter(read_conf_files([path] if exists(str(path)) else []).servers), {})


def _parse_nodes_conf(path: Path, text: str) -> NodesConf | None:
    myself = None
    others = []
    for fields in find_node_lines(text):
        line = NodeLine(
            fields.node_id,
            str(fields.port),
            tls_port=fields.address.partition(",tls-port=")[2].partition(",")[0],
            shard=(fields.primary_id or "-") if "slave" in fields.flags else fields.node_id,
            epoch=fields.config_epoch,
            slots=frozenset(fields.collect_slots()),
            migrating=frozenset(fields.migrating),
            importing=frozenset(fields.importing),
        )
        if "myself" in fields.flags:
            myself = line
        else:
            others.append(line)
    return None if myself is None else NodesConf(path, myself, others)


def _parse_monitors(text: str) -> list[Monitor]:
    epochs = dict(_EPOCH.findall(text))
    return [Monitor(name, int(epochs.get(name, 0)), port) for name, port in _MONITOR.findall(text)]


def parse_directives(content: bytes) -> Directives:
    """Return the last value of each directive, without quotes."""
    directives = {}
    for words in map(split_line, content.splitlines()):
        if len(words) > 1:
            name, _, value = b" ".join(words).decode("utf-8", "surrogateescape").partition(" ")
            directives[name.lower().replace("slaveof", "replicaof")] = value
    return directives
