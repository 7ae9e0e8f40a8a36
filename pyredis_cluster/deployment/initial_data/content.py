"""The keys, functions, scripts and indexes of the initial data, independent of any server."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from pyredis_cluster.deployment.data.snapshot import get_cached_scripts
from pyredis_cluster.deployment.initial_data.keys import InitialKeys, KeyColumns
from pyredis_cluster.protocol.slots import key_slot

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server


@dataclass(frozen=True, slots=True)
class InitialData:
    """The data with which servers start: keys, function libraries, cached scripts and search indexes.

    Everything except the keys is the same for all shards. The TTL of a key is its expiry time minus the Unix
    time `time_ms`.
    """

    keys: InitialKeys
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
        return cls(
            InitialKeys((db.index, KeyColumns.copy_from(db)) for db in state.keyspace.databases),
            state.keyspace.now_ms,
            list(state.function_libraries),
            sorted(get_cached_scripts(server)),
            state.modules.restoring_requests(),
        )

    def split(self, owners: Sequence[int]) -> dict[int, InitialData]:
        """Split the keys by shard, and return each shard's data by the port of its primary. O(keys).

        `owners[slot]` is the port of the primary that owns `slot`.
        """
        parts: dict[int, list[tuple[int, KeyColumns]]] = {port: [] for port in owners}
        for number, columns in self.keys.databases.items():
            positions: dict[int, list[int]] = {port: [] for port in parts}
            for position, slot in enumerate(map(key_slot, columns.names)):
                positions[owners[slot]].append(position)
            for port, databases in parts.items():
                databases.append((number, columns.select(positions[port])))
        return {port: replace(self, keys=InitialKeys(databases)) for port, databases in parts.items()}
