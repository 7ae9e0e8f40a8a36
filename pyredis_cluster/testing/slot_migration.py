"""The migration of a slot from one primary to another."""

from __future__ import annotations

import contextlib
import math
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Generic, TypeVar

from pyredis_cluster.server.errors import MissingError
from pyredis_cluster.server.groups.readiness import driver_of
from pyredis_cluster.server.groups.server_group import Member
from pyredis_cluster.testing.cluster_node import ClusterNode
from pyredis_cluster.testing.local_client import LocalClient

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.database import Database

_MemberT = TypeVar("_MemberT", bound=Member)

_KEYS_AT_ONCE = 100
_TIMEOUT_MS = 10_000


def owner_of(slot: int, primaries: Iterable[_MemberT]) -> _MemberT:
    """The one of these running primaries that owns a slot. Raises MissingError if none does."""
    states = {node: driver_of(node).core.state for node in primaries}
    owners = [node for node, state in states.items() if state.slots[slot] is state.myself]
    if not owners:
        raise MissingError(f"no running node owns slot {slot}")
    # After a partition, two nodes may claim the slot for a while: the one with the newer epoch counts.
    return max(owners, key=lambda node: states[node].myself.config_epoch)


def begun_target(slot: int, owner: Member, primaries: Iterable[_MemberT]) -> _MemberT | None:
    """The primary to which a slot of `owner` is migrating; None if there is none, or if it is down."""
    begun = driver_of(owner).core.state.migrating_to.get(slot)
    return next((node for node in primaries if begun and driver_of(node).my_id == begun.node_id), None)


class MigrationSteps(Generic[_MemberT]):
    """The migration of one slot from the node `source` to the node `target`, which run in this process.

    The steps are those of `redis-cli --cluster reshard`. Keys move without a connection, so that no password
    or certificate is needed. So in place of the errors of redis-py, `hiredis.ReplyError` is raised if a node
    refuses, and RuntimeError if it is paused.
    """

    def __init__(self, slot: int, source: _MemberT, target: _MemberT) -> None:
        self.slot = slot
        self.source = source
        self.target = target

    def open(self) -> None:
        """Mark the slot as importing at the target and as migrating at the source. Raises CommandError."""
        driver_of(self.target).mark_importing(self.slot, driver_of(self.source).my_id)
        self._tell_replicas(self.target, b"IMPORTING", self.source)
        driver_of(self.source).mark_migrating(self.slot, driver_of(self.target).my_id)
        self._tell_replicas(self.source, b"MIGRATING", self.target)

    def _tell_replicas(self, node: Member, action: bytes, named: Member) -> None:
        """If `node` is a Valkey primary, send CLUSTER SETSLOT for this slot to its replicas, as Valkey does.

        `action` is the subcommand, such as MIGRATING, and `named` is the node whose id follows it.
        """
        server, driver = node.server, driver_of(node)
        if driver.settings.is_valkey and server.state.replicas and not driver.is_replica:
            request = [b"CLUSTER", b"SETSLOT", b"%d" % self.slot, action, driver_of(named).my_id.encode()]
            server.work(server.state.replicas.replicate, (request,))

    async def move_keys(self, part: float = 1.0) -> list[bytes]:
        """Move keys of the slot from the source to the target, in the order of their names.

        `part` is the share of the source's remaining keys to move in each database, from 0 to 1. Returns
        the moved keys. Raises `redis.ResponseError` and `redis.ConnectionError`.
        """
        databases = self.source.server.state.keyspace.databases
        return [key for database in databases for key in await self._move_keys_of(database, part)]

    async def move_key(self, key: bytes) -> None:
        """Move one key of the slot, if it exists. Raises the errors of `move_keys`."""
        for database in self.source.server.state.keyspace.databases:
            if key in database.values:
                await self._transfer([key], database.index)

    async def _move_keys_of(self, database: Database, part: float) -> list[bytes]:
        count = database.count_keys_in_slot(self.slot)
        keys = sorted(database.keys_in_slot(self.slot, count))[: math.ceil(count * part)]
        if keys:
            await self._transfer(keys, database.index)
        return keys

    async def _transfer(self, keys: list[bytes], index: int) -> None:
        with contextlib.ExitStack() as leaving:
            source, target = clients = LocalClient(self.source.server), LocalClient(self.target.server)
            for client in clients:
                leaving.callback(client.leave)
                client.run("SELECT", index)
            for key in keys:
                if self.source.server.state.keyspace.databases[index].peek(key) is not None:  # not expired
                    ttl_ms = source.run("PTTL", key)
                    payload = source.run("DUMP", key)
                    target.run("RESTORE-ASKING", key, 0 if ttl_ms == -1 else max(ttl_ms, 1), payload)
                    source.run("DEL", key)

    async def finish(self, primaries: Iterable[_MemberT] = ()) -> None:
        """Move the remaining keys, and make the target the owner of the slot.

        Source, target and `primaries` know the new owner at once; other nodes learn it from the cluster bus.
        Raises the errors of `move_keys`.
        """
        while await self.move_keys():
            pass
        for node in (self.target, self.source, *primaries):
            driver_of(node).assign_slot(self.slot, driver_of(self.target).my_id)
            self._tell_replicas(node, b"NODE", self.target)


class SlotMigration(MigrationSteps[ClusterNode]):
    """The migration of one slot from the node `source` to the node `target`.

    The steps are those of `redis-cli --cluster reshard`, with the same commands. A test may stop after any of
    them. If keys cannot be moved, `redis.ResponseError` or `redis.ConnectionError` is raised.
    """

    async def _transfer(self, keys: list[bytes], index: int) -> None:
        async with self.source.client(db=index) as client:
            for at in range(0, len(keys), _KEYS_AT_ONCE):
                await client.migrate(
                    self.target.host,
                    self.target.port,
                    keys[at : at + _KEYS_AT_ONCE],
                    destination_db=index,
                    timeout=_TIMEOUT_MS,
                    auth=self.target.password,
                )


async def whole_owner(
    slot: int, to: _MemberT, primaries: Sequence[_MemberT], steps: type[MigrationSteps[_MemberT]]
) -> _MemberT:
    """The primary that has all keys of a slot which is about to move to `to`. Raises MissingError.

    If the slot is migrating to a third primary, that migration is finished first by `steps`, because clients
    would otherwise no longer find the keys that the third primary has already.
    """
    owner = owner_of(slot, primaries)
    target = begun_target(slot, owner, primaries)
    if target is None or target is to:
        return owner
    await steps(slot, owner, target).finish(primaries)
    return target
