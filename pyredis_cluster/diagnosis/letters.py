"""The letters that stand for nodes in pictures."""

from __future__ import annotations

from collections.abc import Iterable

from pyredis_cluster.diagnosis.survey import Belief


def number_nodes(numbers: dict[str, int], nodes: Iterable[tuple[str, Belief]]) -> None:
    """Add a number to `numbers` for each new node. Numbers never change, and are never given again.

    `nodes` has pairs of a key for `numbers` and a belief. Owners of slots come first, in the order of their
    slots; then other primaries, replicas and sentinels.
    """

    def order(node: tuple[str, Belief]) -> tuple[object, ...]:
        belief = node[1]
        return not belief.slots, belief.slots & -belief.slots, belief.role, belief.address

    for key, belief in sorted(nodes, key=order):
        # During a handshake, a node has a temporary id.
        if belief.doubt != "joining":
            numbers.setdefault(key, len(numbers))
