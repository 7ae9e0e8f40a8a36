"""Waits until the reachable nodes meet a condition, and hurries the nodes that are in the way."""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Awaitable, Callable, Iterator, Sequence
from functools import partial
from typing import Final, Generic, TypeVar

from pyredis_cluster.deployment.node import Member
from pyredis_cluster.deployment.node_state import NodeState, PeerName, read_state
from pyredis_cluster.deployment.readiness import Kind, Obstacle, find_incompatible_replicas, find_obstacles
from pyredis_cluster.deployment.settling.conditions import Condition
from pyredis_cluster.deployment.settling.hurrying import forget_peers, hurry
from pyredis_cluster.deployment.settling.reachability import select_reachable
from pyredis_cluster.deployment.waiting import Backoff, Deadline, WaitTimeoutError, now_s
from pyredis_cluster.server.errors import StateError

_MemberT = TypeVar("_MemberT", bound=Member)

_BRIEF_WAIT_S: Final = 3.0
_BRIEF_WAIT_CHECKS: Final = 60
_BRIEF_LIMIT_S: Final = 30.0
"""A brief wait needs both its time and its checks, up to this limit. On a busy machine, checks are rare."""
_FIRST_HURRY_INTERVAL_S: Final = 0.005
_MAX_HURRY_INTERVAL_S: Final = 0.1
_CAUSED_BY_ANY_NODE: Final = Kind.NOT_SERVING | Kind.NO_PRIMARY | Kind.SECOND_PRIMARY | Kind.OTHER_PRIMARY


class Settler(Generic[_MemberT]):
    """Waits for the nodes that `list_nodes` returns, except those that are down, paused or cut off."""

    def __init__(self, list_nodes: Callable[[], Sequence[_MemberT]]) -> None:
        self._list_nodes = list_nodes
        self.removed: set[PeerName] = set()
        """The nodes that were removed. A node that has missed that forgets them during the next wait."""
        self.before_check: list[Callable[[], Awaitable[None]]] = []
        """Called before each check, to repeat requests that nodes have missed."""

    async def find_reachable(self) -> dict[_MemberT, NodeState]:
        """Return the nodes that are neither down, paused nor cut off, each with its state."""
        nodes = {node.port: node for node in self._list_nodes() if node.is_up}
        answers = [await node.query(read_state) for node in nodes.values()]
        states = [state for state in answers if state is not None]
        return {nodes[state.port]: state for state in select_reachable(states)}

    async def require_reachable(self, *nodes: _MemberT) -> None:
        """Raise RuntimeError if one of the nodes is down, paused or cut off."""
        reachable = await self.find_reachable()
        for node in nodes:
            if node not in reachable:
                problem = "paused or cut off" if node.is_up else "not running"
                raise StateError(f"the server on {node.host}:{node.port} is {problem}")

    async def wait_for(
        self, condition: Condition, deadline: Deadline, what: str, *, hurries_in_outage: bool = True
    ) -> None:
        """Wait until `condition` finds no obstacle. Raises TimeoutError, with `what` and the first obstacle.

        Without `hurries_in_outage`, the nodes keep their own pace as long as some keys have no primary.
        """
        backoff = Backoff(_FIRST_HURRY_INTERVAL_S, factor=1.5, max_interval_s=_MAX_HURRY_INTERVAL_S)
        obstacles: list[Obstacle] = []

        async def check() -> bool:
            for update in self.before_check:
                await update()
            reachable = await self.find_reachable()
            if await self._forget_removed(reachable):
                reachable = await self.find_reachable()
            states = list(reachable.values())
            obstacles[:] = condition(states) if states else ()
            may_hurry = hurries_in_outage or not any(find_obstacles(states, Kind.NO_PRIMARY))
            if obstacles and may_hurry and backoff.is_due():
                await _hurry_obstacles(obstacles, reachable)
            return bool(states) and not obstacles

        try:
            await deadline.wait_until(check, what)
        except WaitTimeoutError as error:
            error.obstacle = str(obstacles[0]) if obstacles else "All nodes are down, paused or cut off."
            raise

    async def wait_briefly(self, condition: Condition, limit_s: float = _BRIEF_LIMIT_S) -> None:
        """Wait until `condition` finds no obstacle, but give up without an error after a few seconds.

        A test may have caused the obstacle on purpose, for example with CLUSTER FORGET, and the operation may
        work all the same.
        """
        end_s = now_s() + _BRIEF_WAIT_S
        check_numbers = itertools.count()

        def find_until_end(states: Sequence[NodeState]) -> Iterator[Obstacle]:
            if next(check_numbers) < _BRIEF_WAIT_CHECKS or now_s() < end_s:
                yield from condition(states)

        if await self.find_reachable():
            with contextlib.suppress(WaitTimeoutError):
                await self.wait_for(find_until_end, Deadline(min(limit_s, _BRIEF_LIMIT_S)), "")

    async def wait_for_agreement(self, limit_s: float = _BRIEF_LIMIT_S) -> None:
        """Wait briefly until the nodes are connected, and know each other's roles and slots."""
        await self.wait_briefly(partial(find_obstacles, kinds=Kind.NO_CONTACT | Kind.STALE_VIEW), limit_s)

    async def _forget_removed(self, reachable: dict[_MemberT, NodeState]) -> bool:
        """Make the nodes forget the removed ones. Return whether any still knew one."""
        outdated = [node for node, state in reachable.items() if state.known_peers & self.removed]
        for node in outdated:
            await node.query(partial(forget_peers, peers=self.removed))
        return bool(outdated)


async def _hurry_obstacles(obstacles: Sequence[Obstacle], reachable: dict[_MemberT, NodeState]) -> None:
    """Make each node that may cause an obstacle contact the other reachable nodes."""
    states = reachable.values()
    late_ports = {obstacle.node.port for obstacle in obstacles}
    hurries_all = any(obstacle.kind in _CAUSED_BY_ANY_NODE for obstacle in obstacles)
    watched = [primary for state in states for primary in state.watched or ()]
    named_ports = {primary.port for primary in watched}
    has_agreed_primary = len(named_ports) == 1 and all(primary.is_healthy for primary in watched)
    for node, state in reachable.items():
        if hurries_all or state.port in late_ports:
            peers = {peer.name for peer in states if not peer.is_separated_from(state)}
            peers -= _find_hopeless_replicas(state, list(states))
            await node.query(partial(hurry, peers=peers, has_agreed_primary=has_agreed_primary))


def _find_hopeless_replicas(sentinel: NodeState, states: Sequence[NodeState]) -> set[PeerName]:
    """Return the replicas that follow the primary that `sentinel` names, but cannot sync with it.

    Empty unless the node leads a failover, in which it would wait for them until `failover-timeout`.
    """
    if not sentinel.is_failing_over:
        return set()
    named_ports = {primary.port for primary in sentinel.watched or ()}
    return {
        replica.name
        for replica in find_incompatible_replicas(states)
        if replica.primary is not None and replica.primary[1] in named_ports
    }
