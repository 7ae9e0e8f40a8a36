"""The keys, functions, scripts and indexes of the initial data, independent of any server."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from pyredis_cluster.deployment.data.snapshot import get_cached_scripts
from pyredis_cluster.deployment.data.undo_log import KeyCopy, Location, copy_key
from pyredis_cluster.protocol.slots import key_slot

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server


@dataclass(frozen=True, slots=True)
class InitialData:
    """The data with which servers start: keys, function libraries, cached scripts and search indexes.

    Everything except the keys is the same for all shards. The TTL of a key is its expiry time minus the Unix
    time `time_ms`.
    """

    keys: Mapping[Location, KeyCopy]
    time_ms: int
    functions: Sequence[bytes]
    scripts: Sequence[bytes]
    module_requests: Sequence[list[bytes]]
    """The requests that recreate the state that modules keep outside of keys, such as search indexes."""

    @classmethod
    def copy_from(cls, server: Server) -> InitialData:
        """Copy the data of a server. O(data)."""
        state = server.state
        state.update_time()
        keys = {}
        for db in state.keyspace.databases:
            for key in db.values:
                if db.peek_only(key) is not None and (copy := copy_key(db, key)):
                    keys[db.index, key] = copy
        return cls(
            keys,
            state.keyspace.now_ms,
            list(state.function_libraries),
            sorted(get_cached_scripts(server)),
            state.modules.restoring_requests(),
        )

    def split(self, owners: Sequence[int]) -> dict[int, InitialData]:
        """Split the keys by shard, and return each shard's data by the port of its primary. O(keys).

        `owners[slot]` is the port of the primary that owns `slot`.
        """
        parts: dict[int, dict[Location, KeyCopy]] = {port: {} for port in owners}
        for location, copy in self.keys.items():
            _, key = location
            port = owners[key_slot(key)]
            parts[port][location] = copy
        return {port: replace(self, keys=keys) for port, keys in parts.items()}
