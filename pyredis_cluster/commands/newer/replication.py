"""Newer options of REPLCONF.

Replicas of Redis 8 and Valkey can offer to get the data set on a second connection. This server declines,
like a real one on which that feature is off, and they use a single connection.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import partial
from typing import Final

from pyredis_cluster.commands.cluster import as_text, cluster_node
from pyredis_cluster.commands.replication import Option, replconf, zero_or_one
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.protocol.errors import CommandError, c_string
from pyredis_cluster.protocol.numbers import integer
from pyredis_cluster.replication.primary import Replica

server = Additions("server")

_RELEASE = re.compile(rb"(\d{0,9})\.(\d{0,9})\.(\d{0,9})")
_MAX_PART = 255


def _check_channel(call: Call, replica: Replica, value: bytes) -> None:
    """Validate REPLCONF rdb-channel (0 or 1). It has no effect, since a full sync uses one connection."""
    zero_or_one(value)


def _refuse_pairing(message: str, call: Call, replica: Replica, value: bytes) -> None:
    """Refuse the REPLCONF option that names a replica's separate RDB connection, as none is ever opened."""
    raise CommandError(f"{message} {integer(value)}")


def _set_uncompressed(call: Call, replica: Replica, value: bytes) -> None:
    replica.wants_uncompressed = zero_or_one(value)


def _set_version(call: Call, replica: Replica, value: bytes) -> None:
    match = _RELEASE.fullmatch(c_string(value))
    parts = tuple(int(part or 0) for part in match.groups()) if match else ()
    if not parts or max(parts) > _MAX_PART:
        raise CommandError(b"ERR Unrecognized version format: %b" % c_string(value))
    replica.version = parts


def _set_node_id(call: Call, replica: Replica, value: bytes) -> None:
    node_id = as_text(value)
    # Called only to raise an error if the node id is unknown.
    cluster_node(call).failure_reports(node_id)
    replica.node_id = node_id


def _declare(since: str, options: Mapping[bytes, Option]) -> None:
    server.since(since, "REPLCONF")(partial(replconf, newer=options))


_OF_REDIS: Final[Mapping[bytes, Option]] = {
    b"rdb-channel": _check_channel,
    b"main-ch-client-id": partial(_refuse_pairing, "ERR Unrecognized RDB client id:"),
}
_OF_VALKEY: Final[Mapping[bytes, Option]] = {
    b"rdb-channel": _check_channel,
    b"set-rdb-client-id": partial(_refuse_pairing, "ERR Unrecognized RDB client id"),
    b"version": _set_version,
}

_declare("8.0.0", _OF_REDIS)
_declare("8.6.0", {**_OF_REDIS, b"rdb-no-compress": _set_uncompressed})
_declare("valkey-8.0.0", _OF_VALKEY)
_declare("valkey-9.0.0", {**_OF_VALKEY, b"set-cluster-node-id": _set_node_id})
