"""Plans the moves of slots, for `move_slots`, `half_migrate`, FAULT MIGRATE and the bug finders.

Slots move in groups, so that they share their PONGs and their writes of nodes.conf. Clients are served while
the largest slot of a group is open, and its keys are on both nodes. The other slots move in one go. So a kill
or a failover finds only one slot split, as with `redis-cli --cluster reshard`.
"""

from __future__ import annotations

import contextlib
import math
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.cluster.membership import get_node_id
from pyredis_cluster.deployment.cluster.move_steps import ChooseKeys, Location, learn_owner
from pyredis_cluster.deployment.cluster.route import BRIEF_LIMIT_S, Route, any_keys
from pyredis_cluster.deployment.cluster.slot_owners import group_by_owner
from pyredis_cluster.deployment.events.timeline import NodeObserver
from pyredis_cluster.deployment.node import LocalNode, Member, get_cluster_driver
from pyredis_cluster.deployment.steps import run_step
from pyredis_cluster.interpreter import real_time
from pyredis_cluster.server.errors import StateError

if TYPE_CHECKING:
    from pyredis_cluster.keyspace.database import Database

_SLOTS_PER_GROUP: Final = 64
_KEYS_PER_GROUP: Final = 500
"""A group ends with the slot that brings it above this number, because clients wait while its keys move."""
_KEYS_PER_BATCH: Final = 100
_BREAK_S: Final = 0.003
"""Long enough for a client in another thread to follow a redirection."""


class Mover:
    """Moves slots between the nodes that `list_nodes` returns. Its methods raise the errors of `Route`."""

    def __init__(self, list_nodes: Callable[[], Sequence[Member]]) -> None:
        self._list_nodes = list_nodes
        self._stale: set[Location] = set()

    @contextlib.asynccontextmanager
    async def route(self, slots: Sequence[int], source: Member, target: Member) -> AsyncIterator[Route]:
        """Yield the route on which the block can move `slots`."""
        route = Route(source, target, self._stale)
        async with route.moving(slots, self._list_nodes()):
            yield route

    async def move(self, slots: Sequence[int], to: Member, primaries: Sequence[Member]) -> None:
        """Move slots with their keys to the primary `to`, and tell `primaries`."""
        await self.finish_other_moves(slots, to, primaries)
        await self._move_directly(slots, to, primaries)

    async def finish_other_moves(self, slots: Sequence[int], to: Member, primaries: Sequence[Member]) -> None:
        """Complete the moves of those slots that are on their way to another primary than `to`.

        Otherwise clients would no longer find the keys that it has already received.
        """
        incoming = await find_incoming(slots, primaries)
        # A node that is importing ignores a failover of its source, and then considers the cluster down.
        for node, its_slots in incoming.items():
            for owner, owned in (await group_by_owner(its_slots, primaries)).items():
                await run_step(node, learn_owner, owned, await owner.call(get_node_id))
        for node, its_slots in incoming.items():
            if node is not to:
                await self._move_directly(its_slots, node, primaries)

    async def _move_directly(self, slots: Sequence[int], to: Member, primaries: Sequence[Member]) -> None:
        for source, owned in (await group_by_owner(slots, primaries)).items():
            if source is not to:
                async with self.route(owned, source, to) as route:
                    await _move_in_groups(route, owned)
        owner_id = await to.call(get_node_id)
        for node in primaries:  # An interrupted move may have left the slots open on any of them.
            with contextlib.suppress(StateError):  # It learns the owner from the cluster bus.
                await run_step(node, learn_owner, slots, owner_id, limit_s=BRIEF_LIMIT_S)


async def _move_in_groups(route: Route, slots: Sequence[int]) -> None:
    start = 0
    while start < len(slots):
        key_counts = await route.source.call(_choose_group, slots[start : start + _SLOTS_PER_GROUP])
        largest = max(key_counts, key=key_counts.__getitem__)
        batch_size = min(math.ceil(key_counts[largest] / 2), _KEYS_PER_BATCH)
        batch_count = math.ceil(key_counts[largest] / batch_size) if batch_size else 0
        for limit in [0] + [batch_size] * batch_count:
            await route.move_keys([largest], partial(any_keys, limit=limit))
            await real_time.sleep(_BREAK_S)
        await route.hand_over(list(key_counts))
        start += len(key_counts)


def _choose_group(node: LocalNode, slots: Sequence[int]) -> dict[int, int]:
    """Return the first of `slots`, each with its number of keys."""
    state = get_cluster_driver(node).core.state
    key_counts = {}
    for slot in slots:
        key_counts[slot] = state.keys_in_slot(slot)
        if sum(key_counts.values()) > _KEYS_PER_GROUP:
            break
    return key_counts


async def find_incoming(slots: Sequence[int], primaries: Sequence[Member]) -> dict[Member, list[int]]:
    """Return those of `slots` that are on their way to one of `primaries`, by that node."""
    targets: dict[int, str] = {}
    for node in primaries:
        targets |= await node.call(_list_targets)
    incoming = {node: await node.call(_list_incoming, slots, targets) for node in primaries}
    return {node: its_slots for node, its_slots in incoming.items() if its_slots}


def _list_targets(node: LocalNode) -> dict[int, str]:
    """Map each slot that a node is migrating to the primary of the shard to which it goes."""
    marks = get_cluster_driver(node).core.state.migrating_to
    return {slot: target.slot_owner.node_id for slot, target in marks.items()}


def _list_incoming(node: LocalNode, slots: Sequence[int], targets: Mapping[int, str]) -> list[int]:
    state = get_cluster_driver(node).core.state
    incoming = set(state.importing_from)
    for slot, target_id in targets.items():
        # A replica that has taken over from the target has the keys, but may not know of the import.
        if target_id == state.myself.node_id or state.keys_in_slot(slot):
            incoming.add(slot)
    return [slot for slot in slots if slot in incoming and state.slots[slot] is not state.myself]


@dataclass(frozen=True, slots=True)
class OpenSlot:
    """A slot that moves in steps, between which a test can stop."""

    mover: Mover
    slot: int
    source: Member
    target: Member

    async def move_keys(self, part: float) -> list[bytes]:
        """Move that share of the remaining keys in each database, in the order of their names."""
        return await self.move_chosen_keys(partial(_first_keys, part=part))

    async def move_chosen_keys(self, choose: ChooseKeys) -> list[bytes]:
        """Move these keys, and return those that have existed."""
        async with self.mover.route([self.slot], self.source, self.target) as route:
            return await route.move_keys([self.slot], choose)

    async def finish(self) -> None:
        """Move the remaining keys, and make the target the owner, unless it already is."""
        if not await self.target.query(partial(_owns, slot=self.slot)):
            async with self.mover.route([self.slot], self.source, self.target) as route:
                await route.hand_over([self.slot])


def _owns(node: LocalNode, slot: int) -> bool:
    state = get_cluster_driver(node).core.state
    return state.slots[slot] is state.myself


def _first_keys(db: Database, slot: int, part: float) -> list[bytes]:
    keys = sorted(any_keys(db, slot))
    return keys[: math.ceil(len(keys) * part)]


@contextlib.asynccontextmanager
async def summing_up_slot_events(nodes: Sequence[Member]) -> AsyncIterator[None]:
    """Let each node report what has happened to its slots during the block only once, at the end."""
    try:
        for node in nodes:
            await node.query(partial(_hold_slot_events, on=True))
        yield
    finally:
        for node in nodes:
            await node.query(partial(_hold_slot_events, on=False))


def _hold_slot_events(node: LocalNode, on: bool) -> None:
    if isinstance(observer := node.server.state.observer, NodeObserver):
        observer.is_moving_slots = on
        observer.cluster_changed()
