"""A single server, without replicas."""

from __future__ import annotations

from pyredis_cluster.deployment.configuration.changes import NO_CHANGES, NodeChanges
from pyredis_cluster.deployment.node import LocalNode
from pyredis_cluster.deployment.node_host import MemberT
from pyredis_cluster.deployment.shapes.base import Deployment
from pyredis_cluster.server.errors import UnsupportedError


class SingleDeployment(Deployment[MemberT]):
    """One server. It refuses the operations that need a second node."""

    async def _launch(self) -> None:
        await self._call_each(self.nodes, LocalNode.start)

    async def add_node(self, primary: MemberT | None = None, changes: NodeChanges = NO_CHANGES) -> MemberT:
        """Raise UnsupportedError."""
        raise UnsupportedError(
            "cannot add nodes to a single server: start a primary with at least one replica instead"
        )

    async def remove_node(self, node: MemberT) -> None:
        """Raise UnsupportedError."""
        raise UnsupportedError("the only server cannot be removed")

    async def fail_over(self, replica: MemberT | None, *, force: bool, limit_s: float) -> None:
        """Raise UnsupportedError."""
        raise UnsupportedError("a single server has no replica that could take over")
