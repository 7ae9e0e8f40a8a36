"""Adds, promotes and replaces nodes that run in this process, for tests and the CLI command `up`."""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING, TypeVar

from pyredis_cluster.cluster.wire import BUS_PORT_OFFSET
from pyredis_cluster.execution.maintenance.replacement import (
    Schedule,
    begin_replacement,
    drain,
    pause_writes,
    replace_endpoint,
)
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.server.groups.readiness import driver_of, is_in_sync
from pyredis_cluster.server.groups.server_group import Member
from pyredis_cluster.testing.node import until

if TYPE_CHECKING:
    from pyredis_cluster.server.cluster.driver import ClusterDriver
    from pyredis_cluster.server.server import Server

_MemberT = TypeVar("_MemberT", bound=Member)

_ACQUAINTED_S = 30.0
_STEP_S = 60.0
"""The time limit for each step of replacing a node: the new node's full sync, and the failover to it."""
_FAIL_OVER_S = 6.0
"""How long one attempt of a failover may take. After that time the replica gives up."""
_NO_SLOTS = CommandError("ERR only a primary with slots, or its replica, can be replaced")


def _linked_ids(node: Member) -> set[str]:
    """The ids of `node` and of the nodes to which it has a cluster bus link.

    In an election, `node` can send its vote only to these nodes.
    """
    state = driver_of(node).core.state
    return {name for name, known in state.nodes.items() if known.link is not None or known is state.myself}


async def introduce(node: Member, others: Sequence[Member]) -> None:
    """Let a new node meet the others, and wait until it serves clients. Raises TimeoutError."""
    driver = driver_of(node)
    # Accept writes at once. A primary refuses them for a while after a restart, since a replica may have
    # replaced it, but this node is new.
    driver.settings.writable_delay_ms = 0
    for other in others:
        driver.meet(other.host, other.port, other.port + BUS_PORT_OFFSET)
    everyone = {driver_of(each).my_id for each in (node, *others)}
    await until(
        lambda: all(everyone <= _linked_ids(each) for each in (node, *others)),
        _ACQUAINTED_S,
        "the nodes know each other",
    )
    # While the new node was alone, it seemed to be cut off from most primaries. After a partition, such a
    # node refuses requests for a while. Skip that delay.
    driver.core.state.minority_ms = 0
    await until(lambda: driver.core.ok, _ACQUAINTED_S, "the new node finds the cluster ok")


async def promote(replica: Member, *, force: bool, limit_s: float) -> None:
    """Run CLUSTER FAILOVER on `replica`, and retry until it has become a primary.

    Raises CommandError, RuntimeError and TimeoutError.
    """
    attempts = max(1, round(limit_s / _FAIL_OVER_S))
    for left in reversed(range(attempts)):
        driver_of(replica).fail_over(force=force, takeover=False)
        try:
            await until(
                lambda: replica.is_up and not driver_of(replica).is_replica,
                limit_s / attempts,
                "the replica is a primary",
            )
            return
        except TimeoutError:
            # The replica gives up if the votes come too late, as on a busy machine: try again.
            if not left:
                raise


async def replace_standalone(node: Member, schedule: Schedule) -> int:
    """Simulate the replacement of a standalone server, with maintenance notifications to its clients.

    Returns the number of client connections that had to be closed. Raises CommandError if the server refuses,
    and RuntimeError if it stops meanwhile.
    """
    server = node.server
    return await _result_of(server, lambda done: replace_endpoint(server.state, schedule, done))


async def replace_in_cluster(
    old: Member, nodes: Sequence[Member], add_node: Callable[[], Awaitable[_MemberT]], schedule: Schedule
) -> tuple[_MemberT, int]:
    """Give the role and data of `old`, one of `nodes`, to a node from `add_node`, and end `old`.

    Returns the new node and the number of client connections that had to be closed. Raises CommandError,
    RuntimeError if one of the two nodes ends, and TimeoutError. After an error, neither node is removed.
    """
    myself = driver_of(old).core.state.myself
    if not myself.slot_owner.slot_count:
        raise _NO_SLOTS
    notifier = begin_replacement(old.server.state)
    try:
        others = [node for node in nodes if node is not old]
        new = await add_node()
        await _copy_data(new, myself.slot_owner.node_id)
        if myself.is_primary:
            await _hand_over(old, new, schedule.pause_ms)
        await _forget(myself.node_id, [new, *others])
        state = driver_of(old).server_state
        closed = await _result_of(old.server, lambda done: drain(state, schedule.grace_s, done))
    finally:
        notifier.is_replacing = False
    old.kill()
    return new, closed


async def _copy_data(node: Member, primary_id: str) -> None:
    driver_of(node).replicate(primary_id)
    driver_of(node).announce()
    await until(lambda: is_in_sync(driver_of(node)), _STEP_S, "the new node has the data")
    driver_of(node).announce()


async def _hand_over(old: Member, new: Member, pause_ms: int) -> None:
    """Announce that all slots of `old` move, pause its writes, and fail over to its replica `new`."""
    server, driver = old.server, driver_of(old)
    assert driver.maintenance is not None
    slots = driver.core.state.myself.slot_bits()
    server.work(driver.maintenance.begin_move, (slots,))
    try:
        await _result_of(server, lambda done: pause_writes(server.state, pause_ms, lambda: done(0)))
        await promote(new, force=False, limit_s=_STEP_S)
        await until(lambda: driver_of(old).is_replica, _STEP_S, "the old node is a replica")
    finally:
        server.work(driver.maintenance.end_move, (slots,))


async def _forget(node_id: str, nodes: Sequence[Member]) -> None:
    """Wait until no running node in `nodes` assigns slots to `node_id`, then make them all forget it."""

    def running() -> list[ClusterDriver]:
        return [driver_of(node) for node in nodes if node.is_up]

    def is_unused() -> bool:
        views = [driver.core.state.lookup(node_id) for driver in running()]
        return not any(view.slot_count for view in views if view is not None)

    await until(is_unused, _STEP_S, "all nodes know the new primary")
    for driver in running():
        if driver.core.state.lookup(node_id) is not None:
            driver.forget(node_id)


async def _result_of(server: Server, begin: Callable[[Callable[[int], None]], object]) -> int:
    """Call `begin(callback)` to start an operation, and return the result that is passed to the callback.

    Raises RuntimeError if the server stops first.
    """
    results: list[int] = []
    server.state.update_time()
    begin(results.append)
    server.state.flush_outboxes()
    await until(lambda: bool(results) or server.stopped.is_set(), math.inf, "the operation has ended")
    if not results:
        raise RuntimeError("the server has ended during its replacement")
    return results[0]
