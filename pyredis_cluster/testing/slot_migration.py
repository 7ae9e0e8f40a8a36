"""The migration of a slot from one primary to another."""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.database import Database
    from pyredis_cluster.testing.cluster_node import ClusterNode

_KEYS_AT_ONCE = 100
_TIMEOUT_MS = 10_000


class SlotMigration:
    """The migration of one slot from the node `source` to the node `target`.

    The steps are those of `redis-cli --cluster reshard`, with the same commands. A test may stop after any of
    them.
    """

    def __init__(self, slot: int, source: ClusterNode, target: ClusterNode) -> None:
        self.slot = slot
        self.source = source
        self.target = target

    def open(self) -> None:
        """Mark the slot as importing at the target and as migrating at the source. Raises CommandError."""
        self.target.cluster.mark_importing(self.slot, self.source.node_id)
        self._tell_replicas(self.target, b"IMPORTING", self.source)
        self.source.cluster.mark_migrating(self.slot, self.target.node_id)
        self._tell_replicas(self.source, b"MIGRATING", self.target)

    def _tell_replicas(self, node: ClusterNode, action: bytes, named: ClusterNode) -> None:
        """If `node` is a Valkey primary, send CLUSTER SETSLOT for this slot to its replicas, as Valkey does.

        `action` is the subcommand, such as MIGRATING, and `named` is the node whose id follows it.
        """
        server = node.server
        if node.cluster.settings.is_valkey and server.state.replicas and not node.is_replica:
            request = [b"CLUSTER", b"SETSLOT", b"%d" % self.slot, action, named.node_id.encode()]
            server.work(server.state.replicas.replicate, (request,))

    async def move_keys(self, part: float = 1.0) -> list[bytes]:
        """Move keys of the slot from the source to the target, in the order of their names.

        `part` is the share of the source's remaining keys to move in each database, from 0 to 1. Returns
        the moved keys. Raises `redis.ResponseError` and `redis.ConnectionError`.
        """
        databases = self.source.server.state.keyspace.databases
        return [key for database in databases for key in await self._move_keys_of(database, part)]

    async def _move_keys_of(self, database: Database, part: float) -> list[bytes]:
        count = database.count_keys_in_slot(self.slot)
        keys = sorted(database.keys_in_slot(self.slot, count))[: math.ceil(count * part)]
        if not keys:
            return keys
        async with self.source.client(db=database.index) as client:
            for at in range(0, len(keys), _KEYS_AT_ONCE):
                await client.migrate(
                    self.target.host,
                    self.target.port,
                    keys[at : at + _KEYS_AT_ONCE],
                    destination_db=database.index,
                    timeout=_TIMEOUT_MS,
                    auth=self.target.password,
                )
        return keys

    async def finish(self, primaries: Iterable[ClusterNode] = ()) -> None:
        """Move the remaining keys, and make the target the owner of the slot.

        Source, target and `primaries` know the new owner at once; other nodes learn it from the cluster bus.
        Raises the errors of `move_keys`.
        """
        while await self.move_keys():
            pass
        for node in (self.target, self.source, *primaries):
            node.cluster.assign_slot(self.slot, self.target.node_id)
            self._tell_replicas(node, b"NODE", self.target)
