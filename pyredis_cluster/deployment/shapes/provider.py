"""Automatic failover without sentinels, as a hosted service does it: a silent primary is replaced."""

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
        self._silent_since_s: float | None = None
        """Since when the holder of the endpoint has been down or paused."""
        self._deposed: set[MemberT] = set()
        """The servers that have missed a promotion, and must follow the new primary when they are back."""

    async def elect_primary(self, servers: Sequence[MemberT]) -> MemberT | None:
        """Return the server that the endpoint should point to, or None to leave the endpoint where it is.

        If the primary has been down or paused for too long, promote a replica first. Servers that missed an
        earlier promotion are made replicas of the current primary.
        """
        states = {node: await node.query(read_state) for node in servers}
        awake = {node: state for node, state in states.items() if state and not state.is_paused}
        holder = self._endpoint.holder
        if holder in states and holder not in awake:
            return await self._replace_silent_primary(servers, awake)
        self._silent_since_s = None
        primaries = [node for node in awake if awake[node].primary is None and node not in self._deposed]
        if not primaries:
            return None
        primary = max(primaries, key=lambda node: (node is holder, awake[node].offset))
        if holder is None and len(primaries) > 1:  # The last start has ended before an old primary was back.
            self._deposed = set(servers) - {primary}
        await self._reconfigure_deposed(awake, primary)
        return primary

    async def _replace_silent_primary(
        self, servers: Sequence[MemberT], awake: Mapping[MemberT, NodeState]
    ) -> MemberT | None:
        """If the primary has been down or paused for `down_after_s`, promote another server and return it.

        The server in `awake` (running and not paused) with the highest replication offset is chosen. Returns
        None if it is too early, or if there is no such server.
        """
        now_s = self._endpoint.now_s()
        if self._silent_since_s is None:
            self._silent_since_s = now_s
        if not awake or now_s - self._silent_since_s < self._endpoint.down_after_s:
            return None
        new = max(awake, key=lambda node: awake[node].offset)
        await new.call(set_replicaof, "NO", "ONE")
        self._silent_since_s, self._deposed = None, set(servers) - {new}
        await self._reconfigure_deposed(awake, new)
        return new

    async def _reconfigure_deposed(self, awake: Iterable[MemberT], primary: MemberT) -> None:
        """Point the servers that do not know of the last promotion yet at `primary`, with REPLICAOF.

        Only servers in `awake` (running and not paused) are changed.
        """
        for node in [each for each in awake if each in self._deposed]:
            with contextlib.suppress(hiredis.ReplyError):  # It still loads its data.
                await node.call(set_replicaof, primary.host, primary.port)
                self._deposed.remove(node)


def set_replicaof(node: LocalNode, host: str, port: int | str) -> None:
    """Run REPLICAOF, and save the new role in the server's configuration file if it has one."""
    node.run("REPLICAOF", host, port)
    with contextlib.suppress(hiredis.ReplyError):
        node.run("CONFIG", "REWRITE")
