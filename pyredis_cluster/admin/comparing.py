"""Compares the values of keys that both the source and the target of a move have."""

from __future__ import annotations

from collections.abc import Sequence

from pyredis_cluster.admin.errors import ReplyError
from pyredis_cluster.admin.link import Reply
from pyredis_cluster.admin.live import LiveCluster
from pyredis_cluster.admin.topology import Node

_NO_VALUE = b"0" * 40


def find_different(
    cluster: LiveCluster, source: Node, target: Node, keys: Sequence[bytes], database: int
) -> list[bytes]:
    """Return the keys that both nodes have, with different values. Raises ReplyError, UnreachableError.

    Most servers disable DEBUG. Then the values are compared in serialized form, in which two equal hash
    tables may differ.
    """
    try:
        on_source = _digests(cluster, source, keys, database)
        on_target = _digests(cluster, target, keys, database)
    except ReplyError:
        on_source = [_dump(cluster, source, key, database) for key in keys]
        on_target = [_dump(cluster, target, key, database) for key in keys]
    return [
        key
        for key, one, other in zip(keys, on_source, on_target, strict=True)
        if one != other and None not in (one, other)
    ]


def _digests(cluster: LiveCluster, node: Node, keys: Sequence[bytes], database: int) -> list[Reply]:
    """Return the digest of each value, or None if the node lacks the key."""
    reply = cluster.call_in(node, database, "DEBUG", "DIGEST-VALUE", *keys)
    digests = reply if isinstance(reply, list) else []
    return [None if digest == _NO_VALUE else digest for digest in digests]


def _dump(cluster: LiveCluster, node: Node, key: bytes, database: int) -> Reply:
    """Return the serialized value, or None if the node lacks the key."""
    try:
        return cluster.call_all_in(node, database, [("ASKING",), ("DUMP", key)])[1]
    except ReplyError as error:
        if error.text.startswith("ASK "):
            return None
        raise
