"""A primary with replicas, which sentinels may watch."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

from pyredis_cluster.deployment.node import LocalNode, is_replica
from pyredis_cluster.deployment.node_host import MemberT, NodeHost
from pyredis_cluster.deployment.readiness import NodeState, are_serving, collect_states, is_ready, read_state
from pyredis_cluster.deployment.shapes.managed_failover import ManagedFailover, set_replicaof
from pyredis_cluster.deployment.shapes.single import STEP_LIMIT_S, Deployment
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.server.errors import MissingError, UnsupportedError


class ReplicatedDeployment(Deployment[MemberT]):
    """A primary with replicas and optional sentinels. At the start, the first of `servers` is the primary."""

    def __init__(
        self, node_host: NodeHost[MemberT], servers: Sequence[MemberT], sentinels: Sequence[MemberT]
    ) -> None:
        super().__init__(node_host, [*servers, *sentinels])
        self._sentinels = list(sentinels)
        self._managed_failover: ManagedFailover[MemberT] | None = None
        """Replaces a failed primary if there is an endpoint but no sentinels; otherwise None."""

    @property
    def has_managed_failover(self) -> bool:
        """Whether there is an endpoint but no sentinel, so that `ManagedFailover` replaces the primary."""
        return self._managed_failover is not None

    @property
    def servers(self) -> list[MemberT]:
        """The primary and the replicas."""
        return [node for node in self.nodes if node not in self._sentinels]

    @property
    def sentinels(self) -> list[MemberT]:
        """The sentinel nodes."""
        return [node for node in self.nodes if node in self._sentinels]

    async def _launch(self) -> None:
        """Start the primary, then the replicas, then the sentinels, and wait until all are serving."""
        # A replica that cannot connect to its primary tries again only after a second, and a sentinel that
        # finds a disconnected replica looks again even later. So each group waits for the one before it.
        servers = self.servers
        self._managed_failover = (
            ManagedFailover(self.endpoint) if self.endpoint and not self.sentinels else None
        )
        are_replicas = await self._call_each(servers, _prepare)
        replicas = [node for node, is_a_replica in zip(servers, are_replicas, strict=True) if is_a_replica]
        primaries = [node for node in servers if node not in replicas]
        await self._call_each(primaries, LocalNode.start)
        await self._call_each(replicas, LocalNode.start)
        await self._wait_during_start(are_serving, servers)
        if self._managed_failover is not None:
            # This demotes a primary that was replaced while it was down. The wait below covers its sync.
            await self.move_endpoint()
        await self._call_each(self.sentinels, LocalNode.start)
        async with self._fast_sentinel_polling():
            await self._wait_during_start(are_serving, self.nodes)

    @contextlib.asynccontextmanager
    async def _fast_sentinel_polling(self) -> AsyncIterator[None]:
        """Make the sentinels poll more often while the block runs."""
        await self._set_fast_sentinel_polling(True)
        try:
            yield
        finally:
            await self._set_fast_sentinel_polling(False)

    async def _set_fast_sentinel_polling(self, on: bool) -> None:
        await self._call_each([node for node in self.sentinels if node.is_up], LocalNode.hurry, on)

    async def is_ready(self) -> bool:
        """Return whether the nodes are ready. If there are sentinels, at least one must be responsive."""
        states = await collect_states(self.nodes)
        has_responsive_sentinel = any(state.watched is not None and not state.is_paused for state in states)
        return (has_responsive_sentinel or not self.sentinels) and is_ready(states)

    async def _wait_ready(self, limit_s: float) -> None:
        await self._wait_until(self.is_ready, limit_s, "the sentinels agree, and the replicas are in sync")

    async def _wait_until(self, holds: Callable[[], Awaitable[bool]], limit_s: float, what: str) -> None:
        """Wait until `holds()` is true, for at most `limit_s` seconds.

        To shorten the wait, the sentinels poll faster than usual whenever a primary is running and not
        paused.
        """

        async def check() -> bool:
            states = await collect_states(self.servers)
            has_responsive_primary = any(state.primary is None and not state.is_paused for state in states)
            await self._set_fast_sentinel_polling(has_responsive_primary)
            return await holds()

        async with self._fast_sentinel_polling():
            await until(check, limit_s, what)

    def _have_initial_roles(self, states: Sequence[NodeState]) -> bool:
        return states[0].primary is None and is_ready(states)

    async def primary(self) -> MemberT:
        """Return the running primary. Raises MissingError if there is none.

        If several servers see themselves as primaries, prefer the one that most sentinels name, and then the
        one that has the endpoint.
        """
        primaries = [node for node in self.servers if await node.query(is_replica) is False]
        if not primaries:
            raise MissingError("no primary is running")
        sentinel_states = [state for state in await collect_states(self.sentinels) if not state.is_paused]
        named_ports = [watched.port for state in sentinel_states for watched in state.watched or ()]
        holder = self.endpoint and self.endpoint.holder
        return max(primaries, key=lambda node: (named_ports.count(node.port), node is holder))

    async def _choose_endpoint_holder(self) -> MemberT | None:
        """Return the primary, to which the endpoint should point, or None if none is available.

        Without sentinels, this also promotes a replica if the primary has been unavailable for too long.
        """
        if self._managed_failover is not None:
            return await self._managed_failover.elect_primary(self.servers)
        with contextlib.suppress(MissingError):
            return await self.primary()
        return None

    async def add_node(self, primary: MemberT | None = None) -> MemberT:
        """Start another replica of the primary, and return it. It may still be syncing on return."""
        current_primary = await self.primary()
        if primary not in (None, current_primary):
            raise UnsupportedError(
                f"a new server can only follow the primary, which is on port {current_primary.port}"
            )
        node = await self._start_new_node()
        await node.call(set_replicaof, current_primary.host, current_primary.port)
        return node

    async def remove_node(self, node: MemberT) -> None:
        """Kill a replica or a sentinel, and make the sentinels forget it. The primary cannot be removed."""
        primary = await self.primary()
        if node is primary:
            raise UnsupportedError("the primary cannot be removed: fail over first")
        await self._kill_and_remove(node)

        async def primary_has_dropped_replica() -> bool:
            return (await primary.call(read_state)).replica_count < len(self.servers)

        # Sentinels never forget a node by themselves, and would learn of a replica again from the primary.
        await until(primary_has_dropped_replica, STEP_LIMIT_S, "the primary has lost the replica")
        sentinels = await self._find_responsive_sentinels()
        await self._call_each(sentinels, LocalNode.run, "SENTINEL", "RESET", "*")

    async def _find_responsive_sentinels(self) -> list[MemberT]:
        """Return the sentinels that are running and not paused."""
        ports = {state.port for state in await collect_states(self.sentinels) if not state.is_paused}
        return [node for node in self.sentinels if node.port in ports]

    async def fail_over(self, replica: MemberT | None, *, force: bool, limit_s: float) -> None:
        """Promote a replica, and wait until all servers follow the new primary.

        This uses SENTINEL FAILOVER, or FAILOVER if there are no sentinels. `replica` and `force` are only for
        clusters, and raise UnsupportedError. Raises MissingError if a needed node is not running, and
        `hiredis.ReplyError` if a node refuses.
        """
        if replica is not None or force:
            raise UnsupportedError("outside a cluster, a failover takes neither a replica nor force")
        old_primary = await self.primary()
        if not self.sentinels:
            await self._fail_over_without_sentinels(old_primary, limit_s)
        elif sentinels := await self._find_responsive_sentinels():
            watched = (await sentinels[0].call(read_state)).watched or []
            master_name = watched[0].name if watched else b""
            await sentinels[0].call(LocalNode.run, "SENTINEL", "FAILOVER", master_name)
        else:
            raise MissingError("no sentinel runs")

        async def is_done() -> bool:
            return await self.is_ready() and await self.primary() is not old_primary

        await self._wait_until(is_done, limit_s, "another server is the primary")
        await self.move_endpoint()

    async def _fail_over_without_sentinels(self, old_primary: MemberT, limit_s: float) -> None:
        """Promote the first running replica with FAILOVER, and make all other servers follow it."""
        others = [node for node in self.running if node is not old_primary]
        if not others:
            raise MissingError("no replica runs")
        new_primary = others[0]
        await old_primary.call(LocalNode.run, "FAILOVER", "TO", new_primary.host, new_primary.port)

        async def has_taken_over() -> bool:
            return not await new_primary.call(is_replica) and (await old_primary.call(read_state)).is_serving

        await until(has_taken_over, limit_s, "the replica is the primary")
        await new_primary.call(set_replicaof, "NO", "ONE")
        await self._call_each([old_primary, *others[1:]], set_replicaof, new_primary.host, new_primary.port)


def _prepare(node: LocalNode) -> bool:
    """Create a node's server object without starting it, and return whether it will start as a replica."""
    return bool(node.prepare().config.value("replicaof"))
