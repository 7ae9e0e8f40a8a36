"""Automatic failover without sentinels, as on a managed service: a primary that is down is replaced."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Mapping, Sequence
from typing import Generic

from pyredis_cluster.deployment.endpoint import Endpoint
from pyredis_cluster.deployment.node import LocalNode
from pyredis_cluster.deployment.node_host import MemberT
from pyredis_cluster.deployment.readiness import NodeState, read_state
from pyredis_cluster.protocol.request import hiredis


class ManagedFailover(Generic[MemberT]):
    """Acts as the hosting provider: promotes a replica when the endpoint's primary is down or paused."""

    def __init__(self, endpoint: Endpoint[MemberT]) -> None:
        self._endpoint = endpoint
        self._unavailable_since_s: float | None = None
        """When the node with the endpoint was first seen down or paused; None while it responds."""
        self._outdated_servers: set[MemberT] = set()
        """The servers that have missed a promotion, and must follow the new primary when they are back."""

    async def elect_primary(self, servers: Sequence[MemberT]) -> MemberT | None:
        """Return the server that the endpoint should point to, or None to leave the endpoint where it is.

        If the primary has been down or paused for too long, promote a replica first. Servers that missed an
        earlier promotion are made replicas of the current primary.
        """
        states = {node: await node.query(read_state) for node in servers}
        responsive = {node: state for node, state in states.items() if state and not state.is_paused}
        holder = self._endpoint.holder
        if holder in states and holder not in responsive:
            return await self._replace_unavailable_primary(servers, responsive)
        self._unavailable_since_s = None
        primaries = [
            node
            for node in responsive
            if responsive[node].primary is None and node not in self._outdated_servers
        ]
        if not primaries:
            return None
        # Prefer the node that has the endpoint, and then the one with the most recent data.
        primary = max(primaries, key=lambda node: (node is holder, responsive[node].offset))
        if holder is None and len(primaries) > 1:
            # The previous run of the deployment stopped before a replaced primary could be demoted.
            self._outdated_servers = set(servers) - {primary}
        await self._reconfigure_outdated_servers(responsive, primary)
        return primary

    async def _replace_unavailable_primary(
        self, servers: Sequence[MemberT], responsive: Mapping[MemberT, NodeState]
    ) -> MemberT | None:
        """If the primary has been down or paused for `down_after_s`, promote another server and return it.

        The server in `responsive` (running and not paused) with the highest replication offset is chosen.
        Returns None if it is too early, or if there is no such server.
        """
        now_s = self._endpoint.now_s()
        if self._unavailable_since_s is None:
            self._unavailable_since_s = now_s
        if not responsive or now_s - self._unavailable_since_s < self._endpoint.down_after_s:
            return None
        new_primary = max(responsive, key=lambda node: responsive[node].offset)
        await new_primary.call(set_replicaof, "NO", "ONE")
        self._unavailable_since_s, self._outdated_servers = None, set(servers) - {new_primary}
        await self._reconfigure_outdated_servers(responsive, new_primary)
        return new_primary

    async def _reconfigure_outdated_servers(self, responsive: Iterable[MemberT], primary: MemberT) -> None:
        """Make the servers that missed the last promotion replicas of `primary`, with REPLICAOF.

        Only servers in `responsive` (running and not paused) are changed.
        """
        for node in [server for server in responsive if server in self._outdated_servers]:
            with contextlib.suppress(hiredis.ReplyError):  # The server is still loading its data.
                await node.call(set_replicaof, primary.host, primary.port)
                self._outdated_servers.remove(node)


def set_replicaof(node: LocalNode, host: str, port: int | str) -> None:
    """Run REPLICAOF, and save the new role in the server's configuration file if it has one."""
    node.run("REPLICAOF", host, port)
    with contextlib.suppress(hiredis.ReplyError):
        node.run("CONFIG", "REWRITE")
