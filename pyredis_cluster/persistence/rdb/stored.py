"""Finds the end and the length of a value in RDB data without decoding it. `values` has the layouts."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

from pyredis_cluster.keyspace.limits import EncodingLimits
from pyredis_cluster.keyspace.types.value import Value
from pyredis_cluster.persistence.rdb import opcodes
from pyredis_cluster.persistence.rdb.errors import RdbError
from pyredis_cluster.persistence.rdb.strings import read_length, read_string, skip_string, skip_strings
from pyredis_cluster.persistence.rdb.values import load_value
from pyredis_cluster.protocol.errors import CommandError

Skip = Callable[[bytes, int], int]
"""Returns the position after a value, which may be beyond the data. Raises RdbError and IndexError."""

_SCORE_BYTES: Final = 8
_UNKNOWN_COUNT: Final = 0xFFFF
_COUNTED: Final = (opcodes.TYPE_LIST, opcodes.TYPE_SET, opcodes.TYPE_HASH, opcodes.TYPE_ZSET_2)
_ENTRIES_PER_ELEMENT: Final = {
    opcodes.TYPE_SET_LISTPACK: 1,
    opcodes.TYPE_HASH_LISTPACK: 2,
    opcodes.TYPE_ZSET_LISTPACK: 2,
}


def _skip_elements(data: bytes, position: int) -> int:
    count, position = read_length(data, position)
    return skip_strings(data, position, count)


def _skip_pairs(data: bytes, position: int) -> int:
    count, position = read_length(data, position)
    return skip_strings(data, position, 2 * count)


def _skip_scored(data: bytes, position: int) -> int:
    count, position = read_length(data, position)
    return skip_strings(data, position, count, _SCORE_BYTES)


def _skip_nodes(data: bytes, position: int) -> int:
    count, position = read_length(data, position)
    for _ in range(count):
        position = skip_string(data, read_length(data, position)[1])
    return position


_LAYOUTS: Final[dict[int, tuple[bytes, Skip]]] = {
    opcodes.TYPE_STRING: (b"string", skip_string),
    opcodes.TYPE_LIST: (b"list", _skip_elements),
    opcodes.TYPE_LIST_ZIPLIST: (b"list", skip_string),
    opcodes.TYPE_LIST_QUICKLIST: (b"list", _skip_elements),
    opcodes.TYPE_LIST_QUICKLIST_2: (b"list", _skip_nodes),
    opcodes.TYPE_SET: (b"set", _skip_elements),
    opcodes.TYPE_SET_INTSET: (b"set", skip_string),
    opcodes.TYPE_SET_LISTPACK: (b"set", skip_string),
    opcodes.TYPE_HASH: (b"hash", _skip_pairs),
    opcodes.TYPE_HASH_ZIPLIST: (b"hash", skip_string),
    opcodes.TYPE_HASH_LISTPACK: (b"hash", skip_string),
    opcodes.TYPE_ZSET_2: (b"zset", _skip_scored),
    opcodes.TYPE_ZSET_ZIPLIST: (b"zset", skip_string),
    opcodes.TYPE_ZSET_LISTPACK: (b"zset", skip_string),
}
"""The types that can stay stored. A server needs streams, expiring fields and modules at once."""


@dataclass(frozen=True, slots=True)
class RdbForm:
    """A `StoredForm`. Its values get the encodings of `limits`, whatever CONFIG SET does before their use."""

    kind: int
    type_name: bytes
    skip: Skip
    limits: EncodingLimits

    def decode(self, data: bytes) -> Value:
        try:
            return load_value(self.kind, data, 0, self.limits)[0]
        except RdbError as error:
            raise CommandError(
                f"ERR the file that this key was loaded from is damaged: {error.message}"
            ) from None

    def measure(self, data: bytes) -> int | None:
        if self.kind in _COUNTED:
            return read_length(data, 0)[0]
        if self.kind in _ENTRIES_PER_ELEMENT:
            with contextlib.suppress(RdbError):
                count = int.from_bytes(read_string(data, 0)[0][4:6], "little")
                if count != _UNKNOWN_COUNT:
                    return count // _ENTRIES_PER_ELEMENT[self.kind]
        return None


def make_forms(limits: EncodingLimits, newest_kind: int = max(_LAYOUTS)) -> dict[int, RdbForm]:
    """The forms of the types up to `newest_kind` that can stay stored, by their type bytes."""
    frozen = replace(limits, module_loaders=None)
    return {kind: RdbForm(kind, *layout, frozen) for kind, layout in _LAYOUTS.items() if kind <= newest_kind}
