"""Chooses the primary of each replica so that the nodes of a shard are on different hosts, if possible."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, MutableMapping, Sequence
from random import Random

from pyredis_cluster.admin.topology import Node

BESIDE_PRIMARY = 10000
"""Penalty for a replica on its primary's host.

A replica that shares its host only with other replicas of the same primary has a penalty of 1.
"""

_TRIES_PER_NODE = 500


def affinity_score(primary_of: Mapping[Node, Node], nodes: Sequence[Node]) -> tuple[int, list[Node]]:
    """The penalty for nodes of one shard that share a host (0 if none do), and the replicas that should move.

    If several nodes of a shard are on one host, only the first replica among them is returned. O(nodes).
    """
    groups: dict[tuple[str, Node], list[Node]] = defaultdict(list)
    for node in nodes:
        groups[node.address.host, primary_of.get(node, node)].append(node)
    score = 0
    offenders = []
    for (_, primary), group in groups.items():
        if len(group) < 2:
            continue
        score += BESIDE_PRIMARY * (len(group) - 1) if primary in group else len(group)
        offenders.append(next(node for node in group if node is not primary))
    return score, offenders


def optimize_affinity(primary_of: MutableMapping[Node, Node], nodes: Sequence[Node], random: Random) -> int:
    """Swap the primaries of random pairs of replicas until the penalty is 0 (see `affinity_score`).

    A swap that increases the penalty is undone. One that does not change it stays, since an improvement may
    need several swaps. Stops after 500 attempts per node, as redis-cli does. Returns the final penalty.
    """
    score, offenders = affinity_score(primary_of, nodes)
    for _ in range(_TRIES_PER_NODE * len(nodes)):
        if not offenders:
            break
        one = random.choice(offenders)
        others = [node for node in nodes if node in primary_of and node is not one]
        if not others:
            break
        other = random.choice(others)
        primary_of[one], primary_of[other] = primary_of[other], primary_of[one]
        new_score, new_offenders = affinity_score(primary_of, nodes)
        if new_score > score:
            primary_of[one], primary_of[other] = primary_of[other], primary_of[one]
        else:
            score, offenders = new_score, new_offenders
    return score
