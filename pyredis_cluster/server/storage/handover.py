"""Passes the data of a server to its successor in the same process, without encoding the keys."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.keyspace.keyspace import Keyspace
from pyredis_cluster.persistence.rdb.form import rdb_at_once

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server


class Handover:
    """Stands for the RDB file of a server that is about to end. The disk is left as it is."""

    def __init__(self, server: Server) -> None:
        server.state.deliver_effects()
        self._keyspace = server.state.keyspace
        empty = Keyspace(1, self._keyspace.random)
        self.rdb = b"".join(rdb_at_once(empty, server.persistence.options()))
        """Everything but the keys: the replication offset, functions and the definitions of modules."""

    def move_keys(self, server: Server, *, is_replica: bool) -> list[tuple[int, bytes]]:
        """Give the keys to a server that has loaded `rdb`. Returns those that it drops as expired."""
        keyspace, log = server.state.keyspace, self._keyspace.undo_log
        if log is not None:
            log.detach()
        for db, old in zip(keyspace.databases, self._keyspace.databases, strict=True):
            old.forget_caches()
            db.swap_contents(old)
        if log is not None:
            log.attach(keyspace)
        if server.state.maxmemory:
            server.state.eviction.count_anew()
        due = [(db, key) for db in keyspace.databases if not is_replica for key in sorted(db.due_keys())]
        expired = [(db.index, key) for db, key in due if db.peek_only(key) is None]
        for number, key in expired:
            keyspace.databases[number].discard(key)
        server.loading.keys_loaded, server.loading.keys_expired = keyspace.key_count(), len(expired)
        return expired
