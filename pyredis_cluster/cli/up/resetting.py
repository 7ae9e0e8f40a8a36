"""The state of the nodes of `up` and `run` after their start, to which FAULT RESET returns."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Sequence

from pyredis_cluster.cli.up.member import LocalNode
from pyredis_cluster.server.groups.readiness import driver_of
from pyredis_cluster.testing.clearing import clear
from pyredis_cluster.testing.node import until
from pyredis_cluster.testing.obstacles import are_caught_up, first_view, is_ready, is_unchanged

_CAUGHT_UP_S = 30.0


class FirstState:
    """Records the roles, slots and directives of nodes that have just become ready."""

    def __init__(self, nodes: Sequence[LocalNode]) -> None:
        self.nodes = list(nodes)
        self._with_data = [node for node in nodes if not node.server.config.is_sentinel]
        self._settings = [dict(node.server.config.values) for node in self._with_data]
        is_cluster = nodes[0].server.cluster is not None
        self._view = first_view(nodes[0]) if is_cluster else None
        self.nodes_conf = [driver_of(node).core.config_text() for node in nodes] if is_cluster else None
        """The content of each node's nodes.conf; None outside a cluster."""

    def is_as_at_first(self, nodes: Sequence[LocalNode]) -> bool:
        """Whether `nodes` are the original ones, and all are ready in their original roles."""
        if nodes != self.nodes or not all(node.is_up and not _is_being_replaced(node) for node in nodes):
            return False
        if self._view is not None:
            return all(is_unchanged(node, self._view) for node in nodes)
        sentinels = [node.server.sentinel for node in nodes if node.server.sentinel is not None]
        return (
            nodes[0].server.replication_roles.primary is None
            and is_ready(nodes)
            and not any(sentinel.core.state.current_epoch for sentinel in sentinels)
        )

    async def clear(self) -> None:
        """Delete all data, and reset the directives, users and statistics. Raises TimeoutError."""
        for node, settings in zip(self._with_data, self._settings, strict=True):
            clear(node.server, settings)
            with contextlib.suppress(FileNotFoundError):
                os.unlink(node.server.config.path("dbfilename"))
        await until(lambda: are_caught_up(self._with_data), _CAUGHT_UP_S, "the replicas have caught up")


def _is_being_replaced(node: LocalNode) -> bool:
    maintenance = node.server.state.maintenance
    return maintenance is not None and maintenance.is_replacing
