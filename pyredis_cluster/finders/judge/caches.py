"""Tells which keys the application can rebuild."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from pyredis_cluster.finders.record.key_states import KeyState
from pyredis_cluster.protocol.glob import glob_match


class Caches(NamedTuple):
    """`patterns` are those that the user has declared, in the syntax of KEYS."""

    patterns: Sequence[str] = ()

    def declare(self, key: bytes) -> bool:
        """Whether the user has said that a key is a cache."""
        return any(glob_match(pattern.encode(errors="surrogateescape"), key) for pattern in self.patterns)

    def include(self, key: bytes, state: KeyState | None = None) -> bool:
        """Whether a key is probably a cache. A list with a TTL is more likely a queue."""
        expires = state is not None and state.has_ttl and state.type not in ("list", "stream")
        return expires or b"cache" in key.lower() or self.declare(key)
