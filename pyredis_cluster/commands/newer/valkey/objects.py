"""Valkey's changes to OBJECT and DEBUG OBJECT. Since 8.1, it stores a key and its value in one object."""

from __future__ import annotations

import re
from functools import partial

from pyredis_cluster.commands.object import object_encoding
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler
from pyredis_cluster.keyspace.types.string import String
from pyredis_cluster.protocol.reply import Reply, Status

objects = Additions("generic")

_SLOW_FIELDS = re.compile(rb" (serializedlength|ql_uncompressed_size):\d+")
_EXPIRY_BYTES = 8
_SHORT_KEY_BYTES = 31
_ROOM = {"valkey-8.1.0": (41, 41), "valkey-9.0.0": (41, 39), "valkey-9.1.0": (113, 111)}
"""The `embstr` size limit for key, value and expiry time together, by version: (short key, longer key)."""


def _encoding(room: tuple[int, int], call: Call, argv: list[bytes]) -> Reply:
    """OBJECT ENCODING: a string is `embstr` if its key, value and expiry time fit the size limit `room`."""
    key, name = argv[2], object_encoding(call, argv)
    value = call.db.values.get(key)
    if name in (None, b"int") or not isinstance(value, String) or isinstance(value.data, bytearray):
        return name
    size = len(key) + len(value) + _EXPIRY_BYTES * (key in call.db.expires)
    return b"embstr" if size <= room[len(key) > _SHORT_KEY_BYTES] else b"raw"


def _with_fast_object(debug: Handler) -> Handler:
    """Wrap DEBUG to accept `OBJECT key FAST`, which omits `serializedlength` and `ql_uncompressed_size`."""

    def run(call: Call, argv: list[bytes]) -> Reply:
        if len(argv) != 4 or argv[1].upper() != b"OBJECT":
            return debug(call, argv)
        line = debug(call, argv[:3])
        return Status(_SLOW_FIELDS.sub(b"", line.text)) if argv[3].upper() == b"FAST" else line

    return run


objects.since("valkey-8.0.0", "DEBUG", wrap=_with_fast_object)
for _since, _room in _ROOM.items():
    objects.since(_since, "OBJECT ENCODING")(partial(_encoding, _room))
