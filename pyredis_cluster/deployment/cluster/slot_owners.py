"""Finds the primary that owns a slot, by the claims of the nodes themselves."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import TypeVar

from pyredis_cluster.deployment.node import LocalNode, Member, get_cluster_driver
from pyredis_cluster.server.errors import MissingError

_MemberT = TypeVar("_MemberT", bound=Member)


async def find_slot_owner(slot: int, primaries: Iterable[_MemberT]) -> _MemberT:
    """Return the primary that owns a slot. Raises MissingError if none of `primaries` does."""
    (owner,) = await group_by_owner([slot], primaries)
    return owner


async def group_by_owner(slots: Sequence[int], primaries: Iterable[_MemberT]) -> dict[_MemberT, list[int]]:
    """Return the slots by their owners. Raises MissingError if a slot has none among `primaries`."""
    claims = {node: await node.call(_read_claims, slots) for node in primaries if node.is_up}
    groups: dict[_MemberT, list[int]] = {}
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
