"""A planned failover with SENTINEL FAILOVER."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from functools import partial
from itertools import permutations

from pyredis_cluster.deployment.node import LocalNode, run_internal
from pyredis_cluster.deployment.node_host import MemberT
from pyredis_cluster.deployment.node_state import NodeState
from pyredis_cluster.deployment.readiness import Obstacle
from pyredis_cluster.deployment.settling.settler import Settler
from pyredis_cluster.deployment.waiting import Deadline
from pyredis_cluster.server.errors import MissingError


async def fail_over_with_sentinel(settler: Settler[MemberT], old_port: int, deadline: Deadline) -> None:
    """Have a sentinel replace the primary on `old_port` with a reachable replica. Retry if it gives up.

    Raises MissingError if no sentinel is reachable, `hiredis.ReplyError` if it refuses, and TimeoutError.
    """
    while True:
        reachable = await settler.find_reachable()
        sentinels = [node for node, state in reachable.items() if state.is_sentinel]
        if not sentinels:
            raise MissingError("no sentinel is running")
        # In TILT mode, a sentinel accepts the command, but does nothing for half a minute.
        leader = min(sentinels, key=lambda node: reachable[node].is_tilted)
        if not reachable[leader].is_failing_over:
            # Its last INFO of a replica may predate a restart, a new priority or the latest writes.
            await leader.call(_outdate_info, {node.port for node in reachable})
            await settler.wait_briefly(partial(_find_unheard_replicas, leader.port), deadline.remaining_s)
            reachable = await settler.find_reachable()
        await leader.call(_begin_failover, {node.port for node in reachable})
        await settler.wait_for(partial(_find_failover, leader.port), deadline, "a replica has taken over")
        if not await leader.call(_names_as_primary, old_port):
            return


def _outdate_info(node: LocalNode, reachable_ports: Collection[int]) -> None:
    from pyredis_cluster.sentinel.shortcuts import outdate_info  # only where there are sentinels

    assert node.server.sentinel is not None
    outdate_info(node.server.sentinel.core.state, reachable_ports)


def _find_unheard_replicas(leader_port: int, states: Sequence[NodeState]) -> Iterator[Obstacle]:
    for state, peer in permutations(states, 2):
        if state.port == leader_port and peer.port in state.unheard_ports:
            yield Obstacle(state, f"does not know the current state of {peer.address}")


def _begin_failover(node: LocalNode, reachable_ports: Collection[int]) -> None:
    from pyredis_cluster.sentinel.shortcuts import disqualify_unreachable  # only where there are sentinels

    assert node.server.sentinel is not None
    state = node.server.sentinel.core.state
    master = next(iter(state.masters.values()), None)
    if master is not None:
        # This also discounts a stall of the event loop, after which all replicas would seem silent.
        node.server.work_early(disqualify_unreachable, (state, master, reachable_ports))
    run_internal(node, "SENTINEL", "FAILOVER", master.name if master else b"")


def _find_failover(leader_port: int, states: Sequence[NodeState]) -> Iterator[Obstacle]:
    for state in states:
        if state.port == leader_port and state.is_failing_over:
            yield Obstacle(state, "has not finished the failover")


def _names_as_primary(node: LocalNode, port: int) -> bool:
    assert node.server.sentinel is not None
    return any(master.address.port == port for master in node.server.sentinel.core.state.masters.values())
