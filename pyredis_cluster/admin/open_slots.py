"""Plans for a slot that is migrating or importing on some node, or that has several owners.

The cases, the order of the steps and the texts are those of redis-cli's `fix`, except where noted.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from pyredis_cluster.admin.steps import (
    AssignSlot,
    CloseSlot,
    ForgetSlot,
    ImportSlot,
    MoveSlot,
    Say,
    Step,
    TakeSlot,
    Tone,
)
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


@dataclass(slots=True)
class FixPlan:
    """The steps that repair a slot. If it cannot be repaired completely, `failure` says why."""

    steps: list[Step] = field(default_factory=list)
    failure: str = ""

    def say(self, tone: Tone, text: str) -> None:
        """Add a message to the plan. It is printed after the steps that were added before it."""
        self.steps.append(Say(tone, text))


def most_keys(holdings: Sequence[Holding]) -> Node:
    """The node with the most keys; the first one in case of a tie. Precondition: `holdings` is not empty."""
    return max(holdings, key=lambda held: held.key_count).node


def plan_open_slot(slot: int, holdings: Sequence[Holding]) -> FixPlan:
    """Plan to end the migration of a slot: finish it, gather the keys on one node, or cancel it.

    `holdings` has the state of the slot on every primary.
    """
    plan = FixPlan()
    if not holdings:
        plan.failure = "[ERR] Can't select a slot owner. Impossible to fix."
        return plan
    plan.say(Tone.INFO, f">>> Fixing open slot {slot}")
    _OpenSlot(slot, holdings, plan).fix()
    return plan


class _OpenSlot:
    """The working state of `plan_open_slot`: the nodes that own, migrate or import the slot."""

    def __init__(self, slot: int, holdings: Sequence[Holding], plan: FixPlan) -> None:
        self.slot = slot
        self.holdings = holdings
        self.plan = plan
        self.keys = {held.node: held.key_count for held in holdings}
        self.owners: list[Node] = []
        self.migrating: list[Node] = []
        self.importing: list[Node] = []

    def fix(self) -> None:
        self._find_owners()
        owner = self.owners[0] if len(self.owners) == 1 else None
        self._find_movers(owner)
        # Save the addresses of the migrating and importing nodes for later messages, because planning the
        # repair changes both lists of nodes.
        migrating, importing = _addresses(self.migrating), _addresses(self.importing)
        if migrating:
            self.plan.say(Tone.PLAIN, f"Set as migrating in: {migrating}")
        if importing:
            self.plan.say(Tone.PLAIN, f"Set as importing in: {importing}")
        if owner is None:
            owner = self._choose_owner()
        if len(self.owners) > 1:
            self._demote_other_owners(owner)
        if not self._close(owner):
            self.plan.failure = (
                "[ERR] Sorry, redis-cli can't fix this slot yet (work in progress). Slot is set as migrating "
                f"in {migrating}, as importing in {importing}, owner is {owner}"
            )

    def _find_owners(self) -> None:
        for held in self.holdings:
            if held.owns:
                self.owners.append(held.node)
            elif held.key_count:
                self.plan.say(
                    Tone.WARNING, f"*** Found keys about slot {self.slot} in non-owner node {held.node}!"
                )
                self.owners.append(held.node)

    def _find_movers(self, owner: Node | None) -> None:
        for held in self.holdings:
            if held.migrates_to is not None:
                self.migrating.append(held.node)
            elif held.imports:
                self.importing.append(held.node)
            elif held.node is not owner and held.key_count:
                self.plan.say(Tone.WARNING, f"*** Found keys about slot {self.slot} in node {held.node}!")
                self.importing.append(held.node)

    def _choose_owner(self) -> Node:
        self.plan.say(Tone.INFO, ">>> No single clear owner for the slot, selecting an owner by # of keys...")
        owner = most_keys(self.holdings)
        self.plan.say(Tone.WARNING, f"*** Configuring {owner} as the slot owner")
        self.plan.steps += [CloseSlot(owner, self.slot), *_takeover_steps(owner, self.slot, self.holdings)]
        _discard(self.migrating, owner)
        _discard(self.importing, owner)
        return owner

    def _demote_other_owners(self, owner: Node) -> None:
        """Add the steps that make `owner` the only owner of the slot.

        The other owners are set to import the slot from `owner`. Later steps of the plan end that state.
        """
        for node in self.owners:
            if node is owner:
                continue
            self.plan.steps += [
                ForgetSlot(node, self.slot),
                AssignSlot(node, self.slot, owner),
                ImportSlot(node, self.slot, owner),
            ]
            _discard(self.importing, node)
            self.importing.append(node)
            _discard(self.migrating, node)

    def _close(self, owner: Node) -> bool:
        """Add the steps that end the migration of the slot. Returns False if it cannot be repaired."""
        match len(self.migrating), len(self.importing):
            case 1, 1:
                self._finish_move()
            case 0, 0:
                # No node is migrating or importing the slot, and the plan already gives it one owner, so the
                # repair is complete. redis-cli takes the same steps, but then reports a failure.
                return True
            case 0, _:
                self._gather_keys(owner)
            case 1, 0:
                return self._call_off(owner)
            case 1, _:
                return self._choose_target()
            case _:
                return False
        return True

    def _finish_move(self) -> None:
        source, target = self.migrating[0], self.importing[0]
        self.plan.say(Tone.INFO, f">>> Case 1: Moving slot {self.slot} from {source} to {target}")
        self.plan.steps.append(MoveSlot(source, target, self.slot))

    def _gather_keys(self, owner: Node) -> None:
        """Move the keys from all importing nodes to the owner.

        Used if no node is migrating the slot, probably because a node ended during the migration.
        """
        slot = self.slot
        self.plan.say(Tone.INFO, f">>> Case 2: Moving all the {slot} slot keys to its owner {owner}")
        for node in self.importing:
            if node is owner:
                continue
            self.plan.steps.append(MoveSlot(node, owner, slot, keys_only=True))
            self.plan.say(Tone.INFO, f">>> Setting {slot} as STABLE in {node}")
            self.plan.steps.append(CloseSlot(node, slot))
        self.plan.steps += [
            AssignSlot(held.node, slot, owner) for held in self.holdings if held.node is not owner
        ]

    def _choose_target(self) -> bool:
        """Of several importing nodes, give the slot to the one that the migrating node names as its target.

        If it names none of them, cancel the migration. Returns False if an importing node has keys already.
        """
        if any(self.keys[node] for node in self.importing):
            return False
        slot = self.slot
        source = self.migrating[0]
        wanted = source.migrating[slot]
        target = next((node for node in self.importing if node.node_id == wanted), None)
        if target is None:
            self.plan.say(
                Tone.INFO, f">>> Case 3: Closing slot {slot} on both migrating and importing nodes."
            )
            self.plan.steps.append(CloseSlot(source, slot))
        else:
            self.plan.say(
                Tone.INFO,
                f">>> Case 3: Moving slot {slot} from {source} to {target} and closing it on all the other "
                "importing nodes.",
            )
            self.plan.steps.append(MoveSlot(source, target, slot))
        self.plan.steps += [CloseSlot(node, slot) for node in self.importing if node is not target]
        return True

    def _call_off(self, owner: Node) -> bool:
        """Cancel a migration. As no node is importing the slot, no key has been moved yet.

        Returns False if the migrating node has keys but is not the owner.
        """
        node = self.migrating[0]
        if node is not owner and self.keys[node]:
            return False
        self.plan.say(Tone.INFO, f">>> Case 4: Closing slot {self.slot} on {node}")
        self.plan.steps.append(CloseSlot(node, self.slot))
        return True


def _takeover_steps(owner: Node, slot: int, holdings: Sequence[Holding]) -> list[Step]:
    """Return the steps that make `owner` claim a slot, while the other nodes keep their keys.

    A node that learns from gossip that it has lost a slot deletes the slot's keys. So an old owner with keys
    gives the slot up first. redis-cli tells it only afterwards, and loses the keys if gossip is faster.
    """
    old_owners = [held.node for held in holdings if held.owns and held.key_count and held.node is not owner]
    return [*(ForgetSlot(node, slot) for node in old_owners), TakeSlot(owner, slot)]


def gather_steps(node: Node, owner: Node, slot: int) -> list[Step]:
    """Return the steps that move the keys of a slot from `node`, which does not own the slot, to `owner`.

    `node` is first set to importing, although it sends the keys: in any other state it would answer MIGRATE
    with a redirection. redis-cli does this only for slots without an owner, so it cannot move the keys of a
    slot that has several owners.
    """
    return [
        ImportSlot(node, slot, owner),
        MoveSlot(node, owner, slot, keys_only=True),
        CloseSlot(node, slot),
    ]


def plan_multiple_owners(slot: int, holdings: Sequence[Holding]) -> FixPlan:
    """Plan the repair of a slot that several primaries own or have keys in.

    The primary with the most keys in the slot becomes its only owner.

    `holdings` has the state of the slot on every primary.
    """
    plan = FixPlan()
    plan.say(Tone.INFO, f">>> Fixing multiple owners for slot {slot}...")
    owner = most_keys([held for held in holdings if held.owns or held.key_count])
    plan.say(Tone.INFO, f">>> Setting slot {slot} owner: {owner}")
    plan.steps += _takeover_steps(owner, slot, holdings)
    for held in holdings:
        if held.node is owner:
            continue
        plan.steps += [ForgetSlot(held.node, slot), AssignSlot(held.node, slot, owner)]
        if held.key_count:
            plan.steps += gather_steps(held.node, owner, slot)
    return plan


def _addresses(nodes: Sequence[Node]) -> str:
    return ",".join([str(node) for node in nodes])


def _discard(nodes: list[Node], node: Node) -> None:
    if node in nodes:
        nodes.remove(node)
