"""What OBJECT and DEBUG OBJECT show of values. Since 8.1, Valkey stores key and value in one object."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import partial

from pyredis_cluster.commands.object import object_encoding, object_refcount
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler
from pyredis_cluster.keyspace.types.string import String
from pyredis_cluster.protocol.reply import Reply, Status

objects = Additions("generic")

_SLOW_FIELDS = re.compile(rb" (serializedlength|ql_uncompressed_size):\d+")
_EXPIRY_BYTES = 8
_SHORT_KEY_BYTES = 31
"""In 9.1, a key up to this length has a header of one byte instead of three."""


def _fits_in_8_1(key: bytes, value_bytes: int) -> bool:
    return 23 + len(key) + value_bytes <= 64


def _fits_in_9_1(key: bytes, value_bytes: int) -> bool:
    return (15 if 0 < len(key) <= _SHORT_KEY_BYTES else 17) + len(key) + value_bytes <= 128


def _encoding(fits: Callable[[bytes, int], bool], call: Call, argv: list[bytes]) -> Reply:
    """OBJECT ENCODING: a string is `embstr` if headers, key, value and expiry time fit in one object."""
    key, name = argv[2], object_encoding(call, argv)
    value = call.db.values.get(key)
    if name in (None, b"int") or not isinstance(value, String) or isinstance(value.data, bytearray):
        return name
    return b"embstr" if fits(key, len(value) + _EXPIRY_BYTES * (key in call.db.expires)) else b"raw"


@objects.since("valkey-8.1.0", "OBJECT REFCOUNT")
def unshared_refcount(call: Call, argv: list[bytes]) -> Reply:
    """OBJECT REFCOUNT key

    1, since no values are shared; nil if the key does not exist.
    """
    return object_refcount(call, argv) and 1


def _with_fast_object(debug: Handler) -> Handler:
    """Wrap DEBUG: `OBJECT key FAST` leaves out the sizes."""

    def run(call: Call, argv: list[bytes]) -> Reply:
        if len(argv) != 4 or argv[1].upper() != b"OBJECT":
            return debug(call, argv)
        line = debug(call, argv[:3])
        return Status(_SLOW_FIELDS.sub(b"", line.text)) if argv[3].upper() == b"FAST" else line

    return run


objects.since("valkey-8.0.0", "DEBUG", wrap=_with_fast_object)
objects.since("valkey-8.1.0", "OBJECT ENCODING")(partial(_encoding, _fits_in_8_1))
objects.since("valkey-9.1.0", "OBJECT ENCODING")(partial(_encoding, _fits_in_9_1))
