"""OBJECT from Redis 8.2 on, which keeps a key and its value in one object."""

from __future__ import annotations

from functools import partial

from pyredis_cluster.commands.object import object_encoding, object_refcount
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.protocol.reply import Reply

objects = Additions("generic")

_EMBEDDED_BYTES = 41
"""The maximum combined size of a key and its string value for the encoding `embstr`."""


def _encoding(call: Call, argv: list[bytes], expiry_bytes: int) -> Reply:
    """OBJECT ENCODING, counting the key and any expiry time (`expiry_bytes`) towards the `embstr` limit."""
    name = object_encoding(call, argv)
    if name != b"embstr":
        return name
    db, key = call.db, argv[2]
    size = len(key) + len(db.values[key]) + (expiry_bytes if key in db.expires else 0)
    return name if size <= _EMBEDDED_BYTES else b"raw"


objects.since("8.2.0", "OBJECT ENCODING")(partial(_encoding, expiry_bytes=8))
objects.since("8.6.0", "OBJECT ENCODING")(partial(_encoding, expiry_bytes=0))


@objects.since("8.2.0,valkey-8.1.0", "OBJECT REFCOUNT")
def _refcount(call: Call, argv: list[bytes]) -> Reply:
    """OBJECT REFCOUNT for versions that share no integer objects: 1, or nil if the key does not exist."""
    return None if object_refcount(call, argv) is None else 1
