"""Finds the primary that owns a slot, and the one to which it is on its way, by asking the nodes."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from pyredis_cluster.deployment.node import LocalNode, get_cluster_driver
from pyredis_cluster.deployment.node_host import MemberT
from pyredis_cluster.server.errors import MissingError


async def find_slot_owner(slot: int, primaries: Iterable[MemberT]) -> MemberT:
    """Return the primary that owns a slot. Raises MissingError if none of `primaries` does."""
    (owner,) = await group_by_owner([slot], primaries)
    return owner


async def group_by_owner(slots: Sequence[int], primaries: Iterable[MemberT]) -> dict[MemberT, list[int]]:
    """Return the slots by their owners. Raises MissingError if a slot has none among `primaries`."""
    claims = {node: await node.call(_read_claims, slots) for node in primaries if node.is_up}
    groups: dict[MemberT, list[int]] = {}
    for slot in slots:
        epochs = {node: claimed[slot] for node, claimed in claims.items() if slot in claimed}
        if not epochs:
            raise MissingError(f"no running node owns slot {slot}")
        # After a partition, two nodes may claim the slot for a while: the one with the newer epoch counts.
        groups.setdefault(max(epochs, key=epochs.__getitem__), []).append(slot)
    return groups


def _read_claims(node: LocalNode, slots: Iterable[int]) -> dict[int, int]:
    """Map those of `slots` that the node claims to its config epoch."""
    state = get_cluster_driver(node).core.state
    return {slot: state.myself.config_epoch for slot in slots if state.slots[slot] is state.myself}


async def group_by_target(slots: Sequence[int], primaries: Sequence[MemberT]) -> dict[MemberT, list[int]]:
    """Return those of `slots` that are on their way to one of `primaries`, by that node."""
    targets: dict[int, str] = {}
    for node in primaries:
        targets |= await node.call(_list_targets)
    return {node: found for node in primaries if (found := await node.call(_list_incoming, slots, targets))}


def _list_targets(node: LocalNode) -> dict[int, str]:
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
