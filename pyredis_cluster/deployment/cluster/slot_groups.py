"""Moves many slots, a group at a time, so that they share their PONGs and their writes of nodes.conf.

A group takes the steps of a single slot. Clients are served while its slots are open, and while the keys of
its largest slot are on both nodes. The other keys move in the same turn as the slots. So a kill or a failover
finds only one slot split, as with `redis-cli --cluster reshard`.
"""

from __future__ import annotations

import contextlib
import math
from collections import deque
from collections.abc import AsyncIterator, Iterable, Sequence
from itertools import islice
from typing import Final, NamedTuple

from pyredis_cluster.deployment.cluster.key_transfer import stall_clients, transfer_keys
from pyredis_cluster.deployment.cluster.membership import get_node_id
from pyredis_cluster.deployment.cluster.slot_migration import drain_bus, find_slot_owners, set_slots
from pyredis_cluster.deployment.events.timeline import NodeObserver
from pyredis_cluster.deployment.node import LocalNode, Member, get_cluster_driver
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.interpreter import real_time

_SLOTS_PER_GROUP: Final = 64
_KEYS_PER_GROUP: Final = 500
"""A group ends with the slot that brings it above this number, because clients wait while its keys move."""
_KEYS_PER_BATCH: Final = 100
_BREAK_S: Final = 0.003
"""Long enough for a client in another thread to follow a redirection."""
_PAUSE_LIMIT_S: Final = 60.0


class _Share(NamedTuple):
    """What one primary has of a slot."""

    key_count: int
    is_importing: bool
    target_id: str
    """The primary of the shard to which the node is migrating the slot; empty if it is not."""


class _Group(NamedTuple):
    """Slots that move together, each with its number of keys at the source."""

    key_counts: dict[int, int]
    source: Member
    target: Member


async def move_in_groups(slots: Sequence[int], to: Member, primaries: Sequence[Member]) -> None:
    """Move slots with their keys to the primary `to`. `primaries` learn the new owner at once.

    Raises MissingError if a slot has no running owner, and the errors of `transfer_keys`.
    """
    await _update_importers(slots, primaries)
    waiting = deque(slots)
    while waiting:
        await drain_bus()
        primaries = [node for node in primaries if node.is_up]
        group = await _plan_group(list(islice(waiting, _SLOTS_PER_GROUP)), to, primaries)
        if group.source is group.target:  # An interrupted move may have left the slots open on other nodes.
            await _assign(group, primaries)
        else:
            await _move_group(group, primaries)
        if group.target is to:
            for _ in group.key_counts:
                waiting.popleft()


async def _update_importers(slots: Sequence[int], primaries: Sequence[Member]) -> None:
    """Tell the nodes that are importing slots who owns these now.

    Such a node ignores a failover of the source. It then refuses all keys, because the old source is down.
    """
    for node in primaries:
        importing = await node.call(_list_importing, slots)
        for slot, owner in (await find_slot_owners(importing, primaries)).items():
            if owner is not node:
                await node.call(set_slots, [slot], "NODE", await owner.call(get_node_id))


def _list_importing(node: LocalNode, slots: Iterable[int]) -> list[int]:
    importing = get_cluster_driver(node).core.state.importing_from
    return [slot for slot in slots if slot in importing]


async def _plan_group(slots: Sequence[int], to: Member, primaries: Sequence[Member]) -> _Group:
    """Return the first of `slots` that go the same way.

    A slot that is on its way to a third primary goes there first. Otherwise clients would no longer find the
    keys that it has already received.
    """
    owners = await find_slot_owners(slots, primaries)
    shares = {node: await node.call(_read_shares, slots) for node in primaries}
    ids = {node: await node.call(get_node_id) for node in primaries}

    def find_target(slot: int) -> Member:
        owner = owners[slot]
        target_id = shares[owner][slot].target_id
        for node in primaries:
            share = shares[node][slot]
            # A replica that has taken over from the target has the keys, but may not know of the import.
            is_target = share.is_importing or target_id == ids[node] or (target_id and share.key_count)
            if is_target and node not in (owner, to):
                return node
        return to

    group = _Group({}, owners[slots[0]], find_target(slots[0]))
    for slot in slots:
        if owners[slot] is not group.source or find_target(slot) is not group.target:
            break
        group.key_counts[slot] = shares[group.source][slot].key_count
        if sum(group.key_counts.values()) > _KEYS_PER_GROUP:
            break
    return group


def _read_shares(node: LocalNode, slots: Iterable[int]) -> dict[int, _Share]:
    state = get_cluster_driver(node).core.state
    target_ids = {slot: target.slot_owner.node_id for slot, target in state.migrating_to.items()}
    return {
        slot: _Share(state.keys_in_slot(slot), slot in state.importing_from, target_ids.get(slot, ""))
        for slot in slots
    }


async def _move_group(group: _Group, primaries: Sequence[Member]) -> None:
    source, target, slots = group.source, group.target, list(group.key_counts)
    await target.call(set_slots, slots, "IMPORTING", await source.call(get_node_id))
    await source.call(set_slots, slots, "MIGRATING", await target.call(get_node_id))
    await _serve_clients(group)

    largest = max(slots, key=group.key_counts.__getitem__)
    key_count = group.key_counts[largest]
    batch_size = min(math.ceil(key_count / 2), _KEYS_PER_BATCH)
    for _ in range(math.ceil(key_count / batch_size) if key_count else 0):
        async with stall_clients(source):
            await transfer_keys(source, target, await source.call(_list_keys, [largest], batch_size))
        await _serve_clients(group)

    async with stall_clients(source):
        await transfer_keys(source, target, await source.call(_list_keys, slots, None))
        await _assign(group, primaries)


def _list_keys(node: LocalNode, slots: Sequence[int], limit: int | None) -> dict[int, list[bytes]]:
    """Return the keys of these slots by database, at most `limit` for each slot of each database."""
    keys = {
        db.index: [key for slot in slots for key in db.keys_in_slot(slot, limit or len(db.values))]
        for db in node.server.state.keyspace.databases
    }
    # Database 0 stays even if it is empty, so that `transfer_keys` checks that the source is still a primary.
    return {index: names for index, names in keys.items() if names or index == 0}


async def _assign(group: _Group, primaries: Sequence[Member]) -> None:
    target_id = await group.target.call(get_node_id)
    for node in dict.fromkeys((group.target, group.source, *[node for node in primaries if node.is_up])):
        await node.call(set_slots, list(group.key_counts), "NODE", target_id)


async def _serve_clients(group: _Group) -> None:
    """Let clients and the cluster bus have their turn. Then wait out a pause of writes, as MIGRATE would."""

    async def accept_writes() -> bool:
        return not any([await node.call(_has_paused_clients) for node in (group.source, group.target)])

    await real_time.sleep(_BREAK_S)
    await until(accept_writes, _PAUSE_LIMIT_S, "CLIENT PAUSE has ended")


def _has_paused_clients(node: LocalNode) -> bool:
    return node.server.state.pauses.is_active


@contextlib.asynccontextmanager
async def summing_up_slot_events(nodes: Sequence[Member]) -> AsyncIterator[None]:
    """Let each node report what has happened to its slots during the block only once, at the end."""
    try:
        for node in nodes:
            await node.query(_hold_slot_events)
        yield
    finally:
        for node in nodes:
            await node.query(_release_slot_events)


def _hold_slot_events(node: LocalNode) -> None:
    if isinstance(observer := node.server.state.observer, NodeObserver):
        observer.slot_moves += 1


def _release_slot_events(node: LocalNode) -> None:
    if isinstance(observer := node.server.state.observer, NodeObserver):
        observer.slot_moves = max(observer.slot_moves - 1, 0)  # The node may have restarted.
        observer.cluster_changed()
