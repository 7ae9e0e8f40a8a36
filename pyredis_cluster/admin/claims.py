"""Keeps a Valkey node from importing a slot before it has heard that the source owns it.

Since Valkey 8, an importing node takes the slot if a bus message from the source does not claim it. A message
that the source sent just before it became the owner has the same effect. The slot then has two owners, and
the one with the lower epoch deletes its keys.
"""

from __future__ import annotations

from pyredis_cluster.admin.environment import Environment
from pyredis_cluster.admin.joining import wait_for_claim
from pyredis_cluster.admin.live import LiveCluster, info_field, text_of
from pyredis_cluster.admin.topology import Node

_LATE_MESSAGES_S = 0.1
"""The time that older messages get to arrive. Two nodes have two bus links, so a claim can overtake them."""


class NewClaims:
    """The slots that have got a new owner during this command."""

    def __init__(self, environment: Environment, cluster: LiveCluster) -> None:
        self._environment = environment
        self._cluster = cluster
        self._owners: dict[int, Node] = {}
        self._safe_importers: dict[int, set[Node]] = {}

    def add(self, owner: Node, slot: int) -> None:
        """Note that a node has just become the owner of a slot."""
        self._owners[slot] = owner
        self._safe_importers[slot] = {owner}

    def wait_before_import(self, node: Node, source: Node, slot: int) -> None:
        """Wait until `node` can safely import a slot from `source`. Raises AdminError."""
        if self._owners.get(slot) is not source or node in self._safe_importers[slot]:
            return
        if self._takes_unclaimed_slots(node):
            wait_for_claim(self._environment, self._cluster, node, source, slot)
            self._environment.sleep(_LATE_MESSAGES_S)
        self._safe_importers[slot].add(node)

    def _takes_unclaimed_slots(self, node: Node) -> bool:
        version = info_field(text_of(self._cluster.call(node, "INFO")), "valkey_version")
        return bool(version) and not version.startswith("7.")
