"""The migration of a slot from one primary to another, key by key."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Iterable, Sequence
from typing import Final, Generic, TypeVar

from pyredis_cluster.deployment.cluster.key_transfer import stall_clients, transfer_keys
from pyredis_cluster.deployment.cluster.membership import get_node_id
from pyredis_cluster.deployment.node import LocalNode, Member, get_cluster_driver
from pyredis_cluster.deployment.waiting import at_once
from pyredis_cluster.server.errors import MissingError

_MemberT = TypeVar("_MemberT", bound=Member)

_TURNS_TO_DELIVER: Final = 3
"""A message needs this many iterations of the event loop to be written, noticed and read."""


async def find_slot_owner(slot: int, primaries: Iterable[_MemberT]) -> _MemberT:
    """Return the primary that owns a slot. Raises MissingError if none of `primaries` does."""
    return (await find_slot_owners([slot], primaries))[slot]


async def find_slot_owners(slots: Sequence[int], primaries: Iterable[_MemberT]) -> dict[int, _MemberT]:
    """Return the owner of each slot. Raises MissingError if a slot has none among `primaries`."""
    claims = {node: await node.call(_read_claims, slots) for node in primaries}
    owners = {}
    for slot in slots:
        epochs = {node: claimed[slot] for node, claimed in claims.items() if slot in claimed}
        if not epochs:
            raise MissingError(f"no running node owns slot {slot}")
        # After a partition, two nodes may claim the slot for a while: the one with the newer epoch counts.
        owners[slot] = max(epochs, key=epochs.__getitem__)
    return owners


def _read_claims(node: LocalNode, slots: Iterable[int]) -> dict[int, int]:
    """Map those of `slots` that the node claims to its config epoch."""
    state = get_cluster_driver(node).core.state
    return {slot: state.myself.config_epoch for slot in slots if state.slots[slot] is state.myself}


async def find_migration_target(slot: int, owner: Member, primaries: Iterable[_MemberT]) -> _MemberT | None:
    """Return the primary to which `owner` is migrating a slot, or None if there is none or it is down."""
    target_id = await owner.call(_get_target_id, slot)
    if not target_id:
        return None
    targets = [node for node in primaries if await node.call(get_node_id) == target_id]
    return targets[0] if targets else None


def _get_target_id(node: LocalNode, slot: int) -> str:
    """Return the id of the node to which `node` is migrating a slot, or "" if the slot is not migrating."""
    target = get_cluster_driver(node).core.state.migrating_to.get(slot)
    return target.node_id if target is not None else ""


async def drain_bus() -> None:
    """Let the nodes read what is on the cluster bus. Call this before a slot is opened.

    A Valkey node that is importing a slot takes it as soon as a message of the source does not claim it. So
    what the source has sent before it got the slot must arrive before the import begins.
    """
    for _ in range(_TURNS_TO_DELIVER):
        await asyncio.sleep(0)


class MigrationSteps(Generic[_MemberT]):
    """The migration of one slot from the node `source` to the node `target`.

    The steps are those of `redis-cli --cluster reshard`. Keys move without a connection, so that no password
    or certificate is needed. So in place of the errors of redis-py, `hiredis.ReplyError` is raised if a node
    refuses, and RuntimeError if it is paused.
    """

    def __init__(self, slot: int, source: _MemberT, target: _MemberT) -> None:
        self.slot = slot
        self.source = source
        self.target = target

    async def begin(self) -> None:
        """Mark the slot as importing at the target and as migrating at the source. Raises CommandError."""
        await self.target.call(set_slots, [self.slot], "IMPORTING", await self.source.call(get_node_id))
        await self.source.call(set_slots, [self.slot], "MIGRATING", await self.target.call(get_node_id))

    def open(self) -> None:
        """Run `begin` synchronously, for nodes in this process."""
        at_once(self.begin())

    async def move_keys(self, part: float = 1.0) -> list[bytes]:
        """Move keys of the slot from the source to the target, in the order of their names.

        `part` is the share of the source's remaining keys to move in each database, from 0 to 1. Returns
        the moved keys. Raises `redis.ResponseError` and `redis.ConnectionError`.
        """
        keys_by_database = await self.source.call(_choose_keys_in_slot, self.slot, part)
        for db_index, keys in keys_by_database.items():
            await self._transfer(keys, db_index)
        return [key for keys in keys_by_database.values() for key in keys]

    async def move_key(self, key: bytes) -> None:
        """Move one key of the slot, if it exists. Raises the errors of `move_keys`."""
        keys_by_database = await self.source.call(_choose_keys_in_slot, self.slot, 1.0)
        for db_index, keys in keys_by_database.items():
            if key in keys:
                await self._transfer([key], db_index)

    async def _transfer(self, keys: list[bytes], db_index: int) -> None:
        """Move keys of the database `db_index` to the target."""
        async with stall_clients(self.source):
            await transfer_keys(self.source, self.target, {db_index: keys})

    async def finish(self, primaries: Iterable[_MemberT] = ()) -> None:
        """Move the remaining keys, and make the target the owner of the slot.

        Source, target and `primaries` know the new owner at once; other nodes learn it from the cluster bus.
        Raises the errors of `move_keys`.
        """
        while await self.move_keys():
            pass
        target_id = await self.target.call(get_node_id)
        for node in (self.target, self.source, *primaries):
            await node.call(set_slots, [self.slot], "NODE", target_id)


def set_slots(node: LocalNode, slots: Sequence[int], action: str, node_id: str) -> None:
    """Apply CLUSTER SETSLOT for each of `slots` on a node.

    `action` is IMPORTING, MIGRATING or NODE. A Valkey primary also sends the commands to its replicas.
    """
    server, driver = node.server, get_cluster_driver(node)
    driver.set_slots(slots, action, node_id)
    if driver.settings.is_valkey and server.state.replicas and not driver.is_replica:
        for slot in slots:
            request = [b"CLUSTER", b"SETSLOT", b"%d" % slot, action.encode(), node_id.encode()]
            server.state.replicas.replicate(request)


def _choose_keys_in_slot(node: LocalNode, slot: int, part: float) -> dict[int, list[bytes]]:
    """Return the keys of a slot that should move, by database number.

    `part` is the fraction of the keys to take, from 0 to 1. Keys are taken in sorted order.
    """
    chosen = {}
    for database in node.server.state.keyspace.databases:
        count = database.count_keys_in_slot(slot)
        if count_to_move := math.ceil(count * part):
            chosen[database.index] = sorted(database.keys_in_slot(slot, count))[:count_to_move]
    return chosen


async def prepare_migration_source(
    slot: int, to: _MemberT, primaries: Sequence[_MemberT], steps: type[MigrationSteps[_MemberT]]
) -> _MemberT:
    """Return the primary that must be the source when a slot moves to `to`. Normally, that is its owner.

    If the slot is already migrating to a third primary, finish that migration first with the class `steps`,
    and return the third primary. Otherwise clients would no longer find the keys that it has already
    received.

    Raises MissingError if the slot has no running owner.
    """
    owner = await find_slot_owner(slot, primaries)
    target = await find_migration_target(slot, owner, primaries)
    if target is None or target is to:
        return owner
    await steps(slot, owner, target).finish(primaries)
    return target
