"""String values."""

from __future__ import annotations

from typing import Self

from pyredis_cluster.keyspace.types.sizes import OBJECT_BYTES, STRING_HEADERS, allocated_bytes, string_bytes
from pyredis_cluster.keyspace.types.value import Value
from pyredis_cluster.protocol.numbers import integer_or_none

EMBSTR_MAX_BYTES = 44
_MOST_SPARE_BYTES = 1 << 20


class PlainText(bytes):
    """A result of INCRBYFLOAT. Redis does not encode it as an integer, even if it is one."""

    __slots__ = ()


class String(Value):
    """A string value.

    `data` is `bytes`, or `PlainText` after INCRBYFLOAT. After a change in place (APPEND, SETRANGE) it is a
    `bytearray`. As in Redis, its encoding is then `raw`, whatever its length.
    """

    __slots__ = ("data",)

    type_name = b"string"

    def __init__(self, data: bytes | bytearray) -> None:
        self.data = data
        self.lru = 0

    def __len__(self) -> int:
        """The length of the string in bytes. O(1)."""
        return len(self.data)

    def allocations(self) -> int:
        """Always 1."""
        return 1

    def encoding(self) -> bytes:
        """The name of the encoding: `int`, `embstr` or `raw`."""
        data = self.data
        if isinstance(data, bytearray):
            return b"raw"
        if len(data) <= 20 and type(data) is bytes and integer_or_none(data) is not None:
            return b"int"
        return b"embstr" if len(data) <= EMBSTR_MAX_BYTES else b"raw"

    def editable(self) -> bytearray:
        """The data as a `bytearray` that can be changed in place.

        The encoding becomes `raw`. O(n) the first time.
        """
        data = self.data
        if type(data) is not bytearray:
            data = self.data = bytearray(data)
        return data

    def copy(self) -> Self:
        """An independent copy of the string, with the same encoding.

        O(n) if the string was changed in place, else O(1).
        """
        data = self.data
        return type(self)(bytearray(data) if isinstance(data, bytearray) else data)

    def memory_bytes(self, samples: int = 5) -> int:
        """The bytes that Redis would use for the object header, the string header and the data.

        An integer is stored in the object header.
        """
        kind = self.encoding()
        if kind == b"int":
            return 16
        return 16 + len(self.data) + (3 if kind == b"embstr" else 9) + 1

    def counted_bytes(self) -> int:
        """The bytes that Redis would allocate for the string. O(1)."""
        kind, data = self.encoding(), self.data
        if kind == b"int":
            return OBJECT_BYTES
        if kind == b"embstr":
            return allocated_bytes(OBJECT_BYTES + STRING_HEADERS[8] + len(data) + 1)
        size = OBJECT_BYTES + string_bytes(data)
        if isinstance(data, bytearray):
            # When a string outgrows its allocation, Redis reserves as much again, up to a limit. How much of
            # that is left depends on the string's history; a third is never far from the truth.
            size += min(len(data), _MOST_SPARE_BYTES) // 3
        return size
