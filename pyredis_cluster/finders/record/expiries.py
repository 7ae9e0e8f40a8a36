"""Finds the keys that expire while a fault lasts, so that their loss is not blamed on the application."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.database import Database


class ExpiryWatch:
    """Detects the keys whose TTL runs out between the fault and the next request."""

    def __init__(self) -> None:
        self.expired: frozenset[bytes] = frozenset()
        self._databases: dict[bytes, Database] = {}
        """The database in which each key was last used."""
        self._expiry_times_ms: dict[bytes, int] = {}

    def note_use(self, keys: Iterable[bytes], db: Database) -> None:
        """Remember the database of a request's keys."""
        for key in keys:
            self._databases[key] = db

    def watch_all(self) -> None:
        """Remember the expiry times of all keys that the run has used."""
        self.watch(self._databases)

    def watch(self, keys: Iterable[bytes]) -> None:
        """Remember the expiry times of these keys. A key that is watched already keeps its first time."""
        for key in keys:
            db = self._databases[key]
            if key in db.expires and db.peek_only(key) is not None:
                self._expiry_times_ms.setdefault(key, db.expires[key])

    def collect_expired(self, now_ms: int) -> None:
        """Set `expired` to the watched keys whose time has passed, and stop watching."""
        if self._expiry_times_ms:
            self.expired = frozenset(
                key for key, expiry_ms in self._expiry_times_ms.items() if expiry_ms < now_ms
            )
            self._expiry_times_ms = {}
