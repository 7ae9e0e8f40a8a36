"""A primary with replicas, which sentinels may watch."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

from pyredis_cluster.deployment.node import LocalNode, is_replica
from pyredis_cluster.deployment.node_host import MemberT, NodeHost
from pyredis_cluster.deployment.readiness import State, are_serving, is_ready, state_of, states_of
from pyredis_cluster.deployment.shapes.provider import Provider, follow
from pyredis_cluster.deployment.shapes.single import STEP_LIMIT_S, Deployment
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.server.errors import MissingError, UnsupportedError


class Replicated(Deployment[MemberT]):
    """The first of `servers` is the primary, and the files of the others name it."""

    def __init__(
        self, node_host: NodeHost[MemberT], servers: Sequence[MemberT], sentinels: Sequence[MemberT]
    ) -> None:
        super().__init__(node_host, [*servers, *sentinels])
        self._sentinels = list(sentinels)
        self._provider: Provider[MemberT] | None = None

    @property
    def servers(self) -> list[MemberT]:
        """The nodes that have data."""
        return [node for node in self.nodes if node not in self._sentinels]

    @property
    def sentinels(self) -> list[MemberT]:
        """The other nodes."""
        return [node for node in self.nodes if node in self._sentinels]

    async def _launch(self) -> None:
        # A replica that cannot connect to its primary tries again only after a second, and a sentinel that
        # finds a disconnected replica looks again even later. So each group waits for the one before it.
        servers = self.servers
        self._provider = Provider(self.endpoint) if self.endpoint and not self.sentinels else None
        are_replicas = await self._each(servers, _prepare)
        for wanted in (False, True):
            group = [node for node, role in zip(servers, are_replicas, strict=True) if role == wanted]
            await self._each(group, LocalNode.start)
        await self._until_started(are_serving, servers)
        if self._provider is not None:
            # This demotes a primary that was replaced while it was down. The wait below covers its sync.
            await self.move_endpoint()
        await self._each(self.sentinels, LocalNode.start)
        async with self._hurrying():
            await self._until_started(are_serving, self.nodes)

    @contextlib.asynccontextmanager
    async def _hurrying(self) -> AsyncIterator[None]:
        await self._hurry(True)
        try:
            yield
        finally:
            await self._hurry(False)

    async def _hurry(self, on: bool) -> None:
        await self._each([node for node in self.sentinels if node.is_up], LocalNode.hurry, on)

    async def is_ready(self) -> bool:
        states = await states_of(self.nodes)
        is_watched = any(each.watched is not None and not each.is_paused for each in states)
        return (is_watched or not self.sentinels) and is_ready(states)

    async def _wait_ready(self, limit_s: float) -> None:
        await self._until(self.is_ready, limit_s, "the sentinels agree, and the replicas are in sync")

    async def _until(self, holds: Callable[[], Awaitable[bool]], limit_s: float, what: str) -> None:
        """Wait for a condition. The sentinels hurry meanwhile, except during an outage."""

        async def look() -> bool:
            await self._hurry(
                any(not (each.primary or each.is_paused) for each in await states_of(self.servers))
            )
            return await holds()

        async with self._hurrying():
            await until(look, limit_s, what)

    def _have_first_roles(self, states: Sequence[State]) -> bool:
        return states[0].primary is None and is_ready(states)

    async def primary(self) -> MemberT:
        """The running primary. Of two, the one that sentinels or endpoint name. Raises MissingError."""
        primaries = [node for node in self.servers if await node.look(is_replica) is False]
        if not primaries:
            raise MissingError("no primary is running")
        awake = [each for each in await states_of(self.sentinels) if not each.is_paused]
        ports = [each.port for state in awake for each in state.watched or ()]
        holder = self.endpoint and self.endpoint.holder
        return max(primaries, key=lambda node: (ports.count(node.port), node is holder))

    async def _node_for_endpoint(self) -> MemberT | None:
        if self._provider is not None:
            return await self._provider.primary_among(self.servers)
        with contextlib.suppress(MissingError):
            return await self.primary()
        return None

    async def add_node(self, primary: MemberT | None = None) -> MemberT:
        """Start another replica of the primary. It may still be copying the data afterwards."""
        present = await self.primary()
        if primary not in (None, present):
            raise UnsupportedError(
                f"a new server can only follow the primary, which is on port {present.port}"
            )
        node = await self._start_new_node()
        await node.call(follow, present.host, present.port)
        return node

    async def remove_node(self, node: MemberT) -> None:
        primary = await self.primary()
        if node is primary:
            raise UnsupportedError("the primary cannot be removed: fail over first")
        await self._drop(node)

        async def has_noticed() -> bool:
            return (await primary.call(state_of)).replica_count < len(self.servers)

        # Sentinels never forget a node by themselves, and would learn of a replica again from the primary.
        await until(has_noticed, STEP_LIMIT_S, "the primary has lost the replica")
        awake = await self._awake_sentinels()
        await self._each(awake, LocalNode.run, "SENTINEL", "RESET", "*")

    async def _awake_sentinels(self) -> list[MemberT]:
        ports = {each.port for each in await states_of(self.sentinels) if not each.is_paused}
        return [node for node in self.sentinels if node.port in ports]

    async def fail_over(self, replica: MemberT | None, *, force: bool, limit_s: float) -> None:
        """Fail over by SENTINEL FAILOVER, or else by FAILOVER, and wait until all servers follow.

        Raises MissingError, and `hiredis.ReplyError` if a node refuses.
        """
        if replica is not None or force:
            raise UnsupportedError("outside a cluster, a failover takes neither a replica nor force")
        old = await self.primary()
        if not self.sentinels:
            await self._hand_over(old, limit_s)
        elif awake := await self._awake_sentinels():
            watched = (await awake[0].call(state_of)).watched or []
            await awake[0].call(LocalNode.run, "SENTINEL", "FAILOVER", watched[0].name if watched else b"")
        else:
            raise MissingError("no sentinel runs")

        async def is_done() -> bool:
            return await self.is_ready() and await self.primary() is not old

        await self._until(is_done, limit_s, "another server is the primary")
        await self.move_endpoint()

    async def _hand_over(self, old: MemberT, limit_s: float) -> None:
        others = [node for node in self.running if node is not old]
        if not others:
            raise MissingError("no replica runs")
        new = others[0]
        await old.call(LocalNode.run, "FAILOVER", "TO", new.host, new.port)

        async def has_taken_over() -> bool:
            return not await new.call(is_replica) and (await old.call(state_of)).is_serving

        await until(has_taken_over, limit_s, "the replica is the primary")
        await new.call(follow, "NO", "ONE")
        await self._each([old, *others[1:]], follow, new.host, new.port)


def _prepare(node: LocalNode) -> bool:
    """Prepare a server. Returns whether it will start as a replica."""
    return bool(node.prepare().config.value("replicaof"))
