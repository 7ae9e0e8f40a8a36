"""Plans to undo the move of a slot whose target has no memory left for more keys.

A node that migrates a slot refuses the keys that it lacks, and one that merely owns the slot hides those of
the target. So the owner first gives the slot up and imports it. From then on, the two nodes redirect clients
to each other: their requests fail, but get no wrong reply. This pause ends in one of two ways:

1. The target takes the slot at once, and migrates it back.
2. If that is not safe, the pause lasts until all keys are back.

During the pause, both nodes import the slot from a third primary, or else from themselves. In Valkey, a node
would otherwise claim the slot on hearing that the other one does not. Valkey 9.1 cannot import from itself.
"""

from __future__ import annotations

from pyredis_cluster.admin.holdings import Roles
from pyredis_cluster.admin.open_slots import FixPlan, gather_steps
from pyredis_cluster.admin.steps import (
    AssignSlot,
    AwaitEpoch,
    CloseSlot,
    ForgetSlot,
    GatherKeys,
    ImportSlot,
    MigrateSlot,
    MoveSlot,
    Sleep,
    Step,
    Together,
    Tone,
)
from pyredis_cluster.admin.topology import Node

_LATE_CLIENTS_S = 0.1
"""The time that clients get to follow an ASK redirection from before the pause."""


def plan_move_back(
    slot: int, roles: Roles, target: Node, *, third: Node | None, target_serves: bool
) -> FixPlan:
    """Plan to end the migration of a slot to `target` with all keys on the present owner.

    `third` is any other primary. With `target_serves`, the target owns the slot while its keys move:
    see `can_serve`.
    """
    owner = roles.owner.node
    plan = FixPlan()
    plan.say(Tone.WARNING, f"*** {target} is out of memory. Moving slot {slot} back to {owner}")
    duration = "for a moment" if target_serves else "until its keys are back"
    plan.say(
        Tone.WARNING, f"*** Clients cannot use the slot {duration}. If this is interrupted, run fix again."
    )
    plan.steps += [CloseSlot(held.node, slot) for held in roles.others]
    give_up = Together(
        [
            ForgetSlot(owner, slot),
            AssignSlot(owner, slot, target),
            CloseSlot(owner, slot),
            ImportSlot(owner, slot, third or owner),
        ]
    )
    plan.steps += [AwaitEpoch(target, owner), ImportSlot(target, slot, third or target), give_up]
    if target_serves:
        plan.steps += _steps_with_service(slot, owner, target)
    else:
        plan.steps += _steps_without_service(slot, owner, target)
    for held in roles.others:
        if held.may_have_keys:
            plan.steps += gather_steps(held.node, owner, slot)
    return plan


def can_serve(owner: Node, target: Node, *, has_duplicates: bool, delays_setslot: bool) -> bool:
    """Whether the target may own the slot while its keys move back.

    `delays_setslot` says that the target serves clients between two SETSLOT commands of one write, as Valkey
    does while it waits for replicas. It would then own the slot without redirecting to the other keys.
    """
    if delays_setslot:
        return False
    if has_duplicates:
        # Clients would see the target's copy of a key instead of the owner's.
        return False
    # A shard that loses its last slot turns into replicas of the new owner.
    return len(owner.slots) > 1 and len(target.slots) > 0


def _steps_with_service(slot: int, owner: Node, target: Node) -> list[Step]:
    return [
        Together([AssignSlot(target, slot, target), MigrateSlot(target, slot, owner)]),
        AwaitEpoch(owner, target),
        MoveSlot(target, owner, slot),
    ]


def _steps_without_service(slot: int, owner: Node, target: Node) -> list[Step]:
    return [
        Sleep(_LATE_CLIENTS_S),
        GatherKeys(target, owner, slot),
        CloseSlot(target, slot),
        AssignSlot(owner, slot, owner),
    ]
