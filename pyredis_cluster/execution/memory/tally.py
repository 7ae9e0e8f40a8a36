"""Adds up the memory that Redis would need for everything besides keys and buffers.

Each part of the server adds the size of what it stores, and subtracts it again when it drops it. So the sum
is known at any time. The sizes stand beside the code that stores the things; they were measured as the growth
of `used_memory` of Redis 7.2 on 64-bit Linux.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.keyspace.types.sizes import OBJECT_BYTES, string_bytes, strings_bytes

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

_POINTER_BYTES = 8


class Tally:
    """The bytes of one server's scripts, subscriptions, users, logs and the like."""

    __slots__ = ("on_change", "total")

    def __init__(self) -> None:
        self.total = 0
        self.on_change: Callable[[], None] | None = None
        """Called after `total` has changed; None without `maxmemory`."""

    def add(self, size: int) -> None:
        """Count `size` more bytes, or fewer if it is negative."""
        self.total += size
        if self.on_change is not None:
            self.on_change()


class Share:
    """The part of a tally that belongs to one owner, who can replace or release it as a whole."""

    __slots__ = ("_tally", "size")

    def __init__(self, tally: Tally) -> None:
        self._tally = tally
        self.size = 0

    def add(self, size: int) -> None:
        """Count `size` more bytes, or fewer if it is negative."""
        self.size += size
        self._tally.add(size)

    def set(self, size: int) -> None:
        """Count `size` bytes in place of all earlier ones."""
        self.add(size - self.size)


def word_bytes(word: bytes) -> int:
    """The size of an argument of a request that Redis keeps, such as the name of a channel."""
    return OBJECT_BYTES + string_bytes(word)


def argv_bytes(argv: Sequence[bytes]) -> int:
    """The size of a whole request that Redis keeps. O(arguments)."""
    return (_POINTER_BYTES + OBJECT_BYTES) * len(argv) + strings_bytes(argv)
