"""The migration of a slot from one primary to another, key by key."""

from __future__ import annotations

import contextlib
import math
from collections.abc import AsyncIterator, Iterable, Sequence
from typing import Any, Generic, TypeVar

from pyredis_cluster.deployment.cluster.membership import id_of
from pyredis_cluster.deployment.local_client import LocalClient
from pyredis_cluster.deployment.node import LocalNode, Member, driver_of
from pyredis_cluster.deployment.waiting import at_once
from pyredis_cluster.server.errors import MissingError

_MemberT = TypeVar("_MemberT", bound=Member)


async def owner_of(slot: int, primaries: Iterable[_MemberT]) -> _MemberT:
    """The one of these running primaries that owns a slot. Raises MissingError if none does."""
    epochs = {node: epoch for node in primaries if (epoch := await node.call(_claim, slot)) is not None}
    if not epochs:
        raise MissingError(f"no running node owns slot {slot}")
    # After a partition, two nodes may claim the slot for a while: the one with the newer epoch counts.
    return max(epochs, key=epochs.__getitem__)


def _claim(node: LocalNode, slot: int) -> int | None:
    state = driver_of(node).core.state
    return state.myself.config_epoch if state.slots[slot] is state.myself else None


async def begun_target(slot: int, owner: Member, primaries: Iterable[_MemberT]) -> _MemberT | None:
    """The primary to which a slot of `owner` is migrating; None if there is none, or if it is down."""
    target_id = await owner.call(_target_id, slot)
    return next(iter([node for node in primaries if target_id and await node.call(id_of) == target_id]), None)


def _target_id(node: LocalNode, slot: int) -> str:
    target = driver_of(node).core.state.migrating_to.get(slot)
    return target.node_id if target is not None else ""


@contextlib.asynccontextmanager
async def standing_still(node: Member) -> AsyncIterator[None]:
    """A context in which a node serves nobody between calls. One in this process cannot do so anyway."""
    if isinstance(node, LocalNode):
        yield
        return
    await node.call(_stall, True)
    try:
        yield
    finally:
        if node.is_up:
            await node.call(_stall, False)


def _stall(node: LocalNode, on: bool) -> None:
    node.server.stall(on)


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
        await self.target.call(_set_slot, self.slot, "IMPORTING", await self.source.call(id_of))
        await self.source.call(_set_slot, self.slot, "MIGRATING", await self.target.call(id_of))

    def open(self) -> None:
        """Do what `begin` does, for nodes in this process."""
        at_once(self.begin())

    async def move_keys(self, part: float = 1.0) -> list[bytes]:
        """Move keys of the slot from the source to the target, in the order of their names.

        `part` is the share of the source's remaining keys to move in each database, from 0 to 1. Returns
        the moved keys. Raises `redis.ResponseError` and `redis.ConnectionError`.
        """
        chosen = await self.source.call(_keys_in_slot, self.slot, part)
        for index, keys in chosen.items():
            await self._transfer(keys, index)
        return [key for keys in chosen.values() for key in keys]

    async def move_key(self, key: bytes) -> None:
        """Move one key of the slot, if it exists. Raises the errors of `move_keys`."""
        for index, keys in (await self.source.call(_keys_in_slot, self.slot, 1.0)).items():
            if key in keys:
                await self._transfer([key], index)

    async def _transfer(self, keys: list[bytes], index: int) -> None:
        async with standing_still(self.source):
            for key in keys:
                if (dumped := await self.source.call(_dump, index, key)) is not None:
                    await self.target.call(_run_in, index, ("RESTORE-ASKING", key, *dumped))
                    await self.source.call(_run_in, index, ("DEL", key))

    async def finish(self, primaries: Iterable[_MemberT] = ()) -> None:
        """Move the remaining keys, and make the target the owner of the slot.

        Source, target and `primaries` know the new owner at once; other nodes learn it from the cluster bus.
        Raises the errors of `move_keys`.
        """
        while await self.move_keys():
            pass
        target_id = await self.target.call(id_of)
        for node in (self.target, self.source, *primaries):
            await node.call(_set_slot, self.slot, "NODE", target_id)


def _set_slot(node: LocalNode, slot: int, action: str, node_id: str) -> None:
    """Do what CLUSTER SETSLOT does. A Valkey primary passes that on to its replicas."""
    server, driver = node.server, driver_of(node)
    steps = {
        "IMPORTING": driver.mark_importing,
        "MIGRATING": driver.mark_migrating,
        "NODE": driver.assign_slot,
    }
    steps[action](slot, node_id)
    if driver.settings.is_valkey and server.state.replicas and not driver.is_replica:
        request = [b"CLUSTER", b"SETSLOT", b"%d" % slot, action.encode(), node_id.encode()]
        server.work(server.state.replicas.replicate, (request,))


def _keys_in_slot(node: LocalNode, slot: int, part: float) -> dict[int, list[bytes]]:
    """The first `part` of the keys of a slot, in each database that has some."""
    chosen = {}
    for database in node.server.state.keyspace.databases:
        count = database.count_keys_in_slot(slot)
        if wanted := math.ceil(count * part):
            chosen[database.index] = sorted(database.keys_in_slot(slot, count))[:wanted]
    return chosen


def _dump(node: LocalNode, index: int, key: bytes) -> tuple[int, bytes] | None:
    """The TTL and the value of a key, as RESTORE takes them. None if it has expired."""
    if node.server.state.keyspace.databases[index].peek(key) is None:
        return None
    ttl_ms, payload = (_run_in(node, index, (name, key)) for name in ("PTTL", "DUMP"))
    return 0 if ttl_ms == -1 else max(ttl_ms, 1), payload


def _run_in(node: LocalNode, index: int, request: Sequence[str | bytes | int]) -> Any:
    with LocalClient(node.server) as client:
        if node.server.owns_process:  # See `standing_still`.
            client.ignore_stall()
        if index:
            client.run("SELECT", index)
        return client.run(*request)


async def whole_owner(
    slot: int, to: _MemberT, primaries: Sequence[_MemberT], steps: type[MigrationSteps[_MemberT]]
) -> _MemberT:
    """The primary that has all keys of a slot which is about to move to `to`. Raises MissingError.

    If the slot is migrating to a third primary, that migration is finished first by `steps`, because clients
    would otherwise no longer find the keys that the third primary has already.
    """
    owner = await owner_of(slot, primaries)
    target = await begun_target(slot, owner, primaries)
    if target is None or target is to:
        return owner
    await steps(slot, owner, target).finish(primaries)
    return target
