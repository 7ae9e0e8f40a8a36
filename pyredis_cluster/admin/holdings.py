"""The state of a slot on each primary, and the role that each of them has in its repair."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from pyredis_cluster.admin.topology import Node


@dataclass(frozen=True, slots=True)
class Holding:
    """The state of a slot on one primary: owned, migrating or importing, and the number of its keys there."""

    node: Node
    slot: int
    key_count: int

    @property
    def owns(self) -> bool:
        """Whether the node considers itself the owner of the slot."""
        return self.slot in self.node.slots

    @property
    def migrates_to(self) -> str | None:
        """The id of the node that the slot is migrating to, or None."""
        return self.node.migrating.get(self.slot)

    @property
    def imports(self) -> bool:
        """Whether the node is importing the slot."""
        return self.slot in self.node.importing and self.migrates_to is None

    @property
    def is_open(self) -> bool:
        """Whether the slot is migrating or importing on the node."""
        return self.imports or self.migrates_to is not None

    @property
    def may_have_keys(self) -> bool:
        """Whether the node has keys in the slot, or owns it and may have got some since they were counted."""
        return self.owns or self.key_count > 0


@dataclass(frozen=True, slots=True)
class Roles:
    """The primaries that take part in the repair of a slot."""

    owner: Holding
    """The node that clients ask first during the repair."""
    target: Holding | None
    """The node to which the slot moves, or None if it stays with `owner`."""
    others: list[Holding]
    """The remaining nodes that claim the slot, have it open, or have keys in it."""


def most_keys(holdings: Sequence[Holding]) -> Node:
    """The node with the most keys; the first one in case of a tie. Precondition: `holdings` is not empty."""
    return max(holdings, key=lambda held: held.key_count).node


def choose_roles(holdings: Sequence[Holding]) -> Roles:
    """Choose the roles so that clients keep seeing their keys. Precondition: `holdings` is not empty."""
    involved = [held for held in holdings if held.may_have_keys or held.is_open]
    owners = [held for held in holdings if held.owns]
    if owners:
        # Of several owners, gossip will keep the one with the highest epoch.
        owner = max(owners, key=lambda held: held.node.config_epoch)
        target = _choose_target(owner, [held for held in involved if held is not owner])
    else:
        owner, target = _choose_without_owner(holdings)
    return Roles(owner, target, [held for held in involved if held not in (owner, target)])


def _choose_target(owner: Holding, candidates: Sequence[Holding]) -> Holding | None:
    """Return the target of the interrupted move, or None if there is no move to finish."""
    for held in candidates:
        if held.node.node_id == owner.migrates_to:
            return held
    # After a failover of the source or the target, Redis has the mark on only one of them.
    with_keys = [
        held for held in candidates if held.key_count and (owner.is_open or held.is_open or held.owns)
    ]
    if with_keys:
        return max(with_keys, key=lambda held: (held.owns, held.key_count))
    importing = [held for held in candidates if held.imports]
    if owner.is_open and len(importing) == 1:
        return importing[0]
    return None


def _choose_without_owner(holdings: Sequence[Holding]) -> tuple[Holding, Holding | None]:
    """Return the owner and the target for a slot that no node owns. It ends on the node with the most keys.

    If a second node has keys, the slot moves from there, so that clients see the keys of both from the start.
    """
    first, *rest = sorted(holdings, key=lambda held: held.key_count, reverse=True)
    if rest and rest[0].key_count:
        return rest[0], first
    return first, None


def find_risks(roles: Roles, duplicate_count: int) -> list[str]:
    """Return the reasons why a slot cannot be repaired safely while clients write to it.

    `duplicate_count` is the number of its keys that exist on several nodes.
    """
    owner, target = roles.owner, roles.target
    # Clients cannot bypass the target's keys if the owner redirects them, or if the slot is not served.
    is_target_safe = owner.is_open or not owner.owns
    risks = []
    for held in filter(None, [target, *roles.others]):
        if held.owns:
            if held.key_count or held.migrates_to != owner.node.node_id:
                risks.append(
                    f"Both {owner.node} and {held.node} serve it. Writes to {held.node} may be lost."
                )
        elif held.key_count and not (held is target and is_target_safe):
            risks.append(
                f"{held.node} has {held.key_count} key(s) that clients cannot see. "
                "They will reappear, even if a client has deleted them meanwhile."
            )
    if duplicate_count:
        risks.append(
            f"{duplicate_count} key(s) exist on several nodes. "
            "If a client deletes one, its other copy may take its place."
        )
    return risks
