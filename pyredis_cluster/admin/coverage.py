"""Plans how slots without an owner get one."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from pyredis_cluster.admin.holdings import Holding, choose_roles, most_keys
from pyredis_cluster.admin.open_slots import merging_steps, serving_steps
from pyredis_cluster.admin.steps import Say, Step, TakeSlot, Tone
from pyredis_cluster.admin.topology import Node


@dataclass(slots=True)
class Uncovered:
    """Slots without an owner, grouped by how many nodes hold keys in the slot: none, one or several.

    For each slot, `single` and `multiple` also tell which nodes have its keys.
    """

    empty: list[int] = field(default_factory=list)
    single: dict[int, Holding] = field(default_factory=dict)
    multiple: dict[int, list[Holding]] = field(default_factory=dict)


def sort_uncovered(holdings: dict[int, list[Holding]]) -> Uncovered:
    """Group the slots by how many nodes have keys of them: none, one or several.

    `holdings` has, for each slot, its state on every primary.
    """
    uncovered = Uncovered()
    for slot, all_held in holdings.items():
        held = [each for each in all_held if each.key_count]
        if not held:
            uncovered.empty.append(slot)
        elif len(held) == 1:
            uncovered.single[slot] = held[0]
        else:
            uncovered.multiple[slot] = held
    return uncovered


def cover_empty(slots: Sequence[int], choose: Callable[[], Node]) -> list[list[Step]]:
    """Plan to assign each slot to the node that `choose` returns. Returns the steps for each slot."""
    return [_cover(choose(), slot) for slot in slots]


def cover_single(single: dict[int, Holding]) -> list[list[Step]]:
    """Plan to assign each slot to the one node that has keys of it. Returns the steps for each slot."""
    return [_cover(held.node, slot) for slot, held in single.items()]


def cover_multiple(multiple: dict[int, list[Holding]]) -> tuple[list[list[Step]], list[list[Step]]]:
    """Plan to assign each slot to the node with most of its keys, and to move the other nodes' keys there.

    Returns the steps that assign each slot, and the steps that move its keys. Assign all slots before moving
    any keys, because nodes move no keys while any slot lacks an owner.
    """
    plans, moves = [], []
    for slot, holdings in multiple.items():
        roles = choose_roles(holdings)
        heading = Say(Tone.INFO, f">>> Covering slot {slot} moving keys to {most_keys(holdings)}")
        plans.append([heading, *serving_steps(slot, roles)])
        moves.append(merging_steps(slot, roles))
    return plans, moves


def _cover(node: Node, slot: int) -> list[Step]:
    return [Say(Tone.INFO, f">>> Covering slot {slot} with {node}"), TakeSlot(node, slot)]
