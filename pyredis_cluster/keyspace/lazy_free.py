"""The `lazyfree-lazy-…` directives, with which Redis frees deleted values in a background thread.

This server frees single values at once, but shows the same effects: INFO counts large values that were
freed this way (`lazyfreed_objects`), and replicas and the AOF get UNLINK instead of DEL.

Source: lazyfreeGetFreeEffort, freeObjAsync and propagateDeletion of Redis 7.2.
"""

from __future__ import annotations

from typing import Final

from pyredis_cluster.keyspace.types.value import Value

_LARGE: Final = 64
"""Redis only frees values with more allocations than this in the background."""


class LazyFree:
    """The `lazyfree-lazy-…` settings of one server, and how many values it has freed in the background."""

    __slots__ = ("count", "eviction", "expire", "server_del", "user_del")

    def __init__(self) -> None:
        self.count = 0
        self.eviction = False
        self.expire = False
        self.server_del = False
        """`lazyfree-lazy-server-del`: for values that a command overwrites or deletes as a side effect."""
        self.user_del = False

    def note(self, value: Value | None, *, lazily: bool) -> None:
        """If `lazily` is set and the value is large, count it for INFO as freed in the background."""
        if lazily and value is not None and value.allocations() > _LARGE:
            self.count += 1


def deletion(*, lazily: bool) -> bytes:
    """The command that deletes a key on replicas and in the AOF: UNLINK if `lazily`, else DEL."""
    return b"UNLINK" if lazily else b"DEL"
