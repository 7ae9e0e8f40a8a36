"""Adds, promotes, replaces and removes nodes."""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING, Final, TypeVar

from pyredis_cluster.cluster.election import forget_elections
from pyredis_cluster.deployment.node import LocalNode, Member, driver_of, is_replica
from pyredis_cluster.deployment.readiness import state_of, states_of
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.execution.maintenance.notifier import notifier_of
from pyredis_cluster.execution.maintenance.replacement import (
    Schedule,
    begin_replacement,
    drain,
    pause_writes,
    replace_endpoint,
)
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.server.errors import StateError

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

_MemberT = TypeVar("_MemberT", bound=Member)

_ACQUAINTED_S: Final = 30.0
_STEP_S: Final = 60.0
"""The time limit for each step of replacing a node: the new node's full sync, and the failover to it."""
_FAIL_OVER_S: Final = 6.0
"""How long one attempt of a failover may take. After that time the replica gives up."""
_NO_SLOTS: Final = CommandError("ERR only a primary with slots, or its replica, can be replaced")


def id_of(node: LocalNode) -> str:
    """The id of a cluster node. Raises RuntimeError if it is down."""
    return driver_of(node).my_id


async def introduce(node: Member, others: Sequence[Member]) -> None:
    """Let a new node meet the others, and wait until it serves clients. Raises TimeoutError."""
    await node.call(_meet, [(other.host, other.port, await other.call(_bus_port_of)) for other in others])
    everyone = {await each.call(id_of) for each in (node, *others)}

    async def know_each_other() -> bool:
        return all([everyone <= await each.call(_linked_ids) for each in (node, *others)])

    await until(know_each_other, _ACQUAINTED_S, "the nodes know each other")
    await node.call(_serve)


def _bus_port_of(node: LocalNode) -> int:
    return driver_of(node).settings.listen_port


def _meet(node: LocalNode, addresses: Sequence[tuple[str, int, int]]) -> None:
    driver = driver_of(node)
    # Accept writes at once. A primary refuses them for a while after a restart, since a replica may have
    # replaced it, but this node is new.
    driver.settings.writable_delay_ms = 0
    for host, port, bus_port in addresses:
        driver.meet(host, port, bus_port)


def _linked_ids(node: LocalNode) -> set[str]:
    """The ids of `node` and of the nodes to which it has a link. Only these can get its vote."""
    state = driver_of(node).core.state
    return {name for name, known in state.nodes.items() if known.link is not None or known is state.myself}


async def _serve(node: LocalNode) -> None:
    # While the new node was alone, it seemed to be cut off from most primaries. After a partition, such a
    # node refuses requests for a while. Skip that delay.
    driver = driver_of(node)
    driver.core.state.minority_ms = 0
    await until(lambda: driver.core.ok, _ACQUAINTED_S, "the new node finds the cluster ok")


def replicate(node: LocalNode, primary_id: str) -> None:
    """Make a node a replica, and tell the others. Raises CommandError."""
    driver_of(node).replicate(primary_id)
    driver_of(node).announce()


async def allow_elections(nodes: Sequence[Member]) -> None:
    """Skip the time that nodes wait after an election, so that the next failover can begin at once."""
    for node in nodes:
        await node.look(_allow_elections)  # unlike `call`, this skips nodes that are down or stopped


def _allow_elections(node: LocalNode) -> None:
    forget_elections(driver_of(node).core.state)


async def promote(replica: Member, *, force: bool, limit_s: float) -> None:
    """Run CLUSTER FAILOVER on `replica`, and retry until it has become a primary.

    Raises CommandError, RuntimeError and TimeoutError.
    """
    await replica.call(_take_over, force, limit_s)
    await allow_elections([replica])


async def _take_over(replica: LocalNode, force: bool, limit_s: float) -> None:
    attempts = max(1, round(limit_s / _FAIL_OVER_S))
    for left in reversed(range(attempts)):
        driver_of(replica).announce()  # The primary ignores a node that it does not know as its replica yet.
        driver_of(replica).fail_over(force=force, takeover=False)
        try:
            is_primary = lambda: replica.is_up and not replica.is_replica  # noqa: E731
            return await until(is_primary, limit_s / attempts, "the replica is a primary")
        except TimeoutError:
            # The replica gives up if the votes come too late, as on a busy machine: try again.
            if not left:
                raise
    return None


async def forget(node_id: str, nodes: Sequence[Member]) -> None:
    """Wait until no running node in `nodes` assigns slots to `node_id`, then make them all forget it."""

    async def is_unused() -> bool:
        return not any(any(state.view.get(node_id, ("", b""))[1]) for state in await states_of(nodes))

    await until(is_unused, _STEP_S, "all nodes know the new owner of the slots")
    for node in nodes:
        if node.is_up:
            await node.call(_forget, node_id)


def _forget(node: LocalNode, node_id: str) -> None:
    if driver_of(node).core.state.lookup(node_id) is not None:
        driver_of(node).forget(node_id)


async def replace_standalone(node: LocalNode, schedule: Schedule) -> int:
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
    old_id, owner_id = await old.call(_begin_replacement)
    try:
        others = [node for node in nodes if node is not old]
        new = await add_node()
        await new.call(_copy_data, owner_id)
        if old_id == owner_id:
            await _hand_over(old, new, schedule.pause_ms)
        await forget(old_id, [new, *others])
        closed = await old.call(_drain, schedule.grace_s)
    finally:
        await old.look(_end_replacement)
    await old.call(LocalNode.kill)
    return new, closed


def require_notifications(node: LocalNode) -> None:
    """Raise CommandError unless the node sends maintenance notifications."""
    notifier_of(driver_of(node).server_state)


def _begin_replacement(node: LocalNode) -> tuple[str, str]:
    """Returns the id of the node, and that of its primary, or its own again."""
    myself = driver_of(node).core.state.myself
    if not myself.slot_owner.slot_count:
        raise _NO_SLOTS
    if node.server.state.maintenance is not None:
        begin_replacement(node.server.state)
    return myself.node_id, myself.slot_owner.node_id


def _end_replacement(node: LocalNode) -> None:
    if (notifier := node.server.state.maintenance) is not None:
        notifier.is_replacing = False


async def _copy_data(node: LocalNode, primary_id: str) -> None:
    replicate(node, primary_id)
    await until(lambda: state_of(node).is_serving, _STEP_S, "the new node has the data")
    driver_of(node).announce()


async def _hand_over(old: Member, new: Member, pause_ms: int) -> None:
    """Announce that all slots of `old` move, pause its writes, and fail over to its replica `new`."""
    slots = await old.call(_begin_move)
    try:
        await old.call(_pause_writes, pause_ms)
        await promote(new, force=False, limit_s=_STEP_S)
        await until(lambda: old.call(is_replica), _STEP_S, "the old node is a replica")
    finally:
        if old.is_up:
            await old.call(_end_move, slots)


def _begin_move(node: LocalNode) -> int:
    driver = driver_of(node)
    slots = driver.core.state.myself.slot_bits()
    if driver.maintenance is not None:
        node.server.work(driver.maintenance.begin_move, (slots,))
    return slots


def _end_move(node: LocalNode, slots: int) -> None:
    if (maintenance := driver_of(node).maintenance) is not None:
        node.server.work(maintenance.end_move, (slots,))


async def _pause_writes(node: LocalNode, pause_ms: int) -> None:
    await _result_of(node.server, lambda done: pause_writes(node.server.state, pause_ms, lambda: done(0)))


async def _drain(node: LocalNode, grace_s: int) -> int:
    state = driver_of(node).server_state
    return await _result_of(node.server, lambda done: drain(state, grace_s, done))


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
        raise StateError("the server has ended during its replacement")
    return results[0]
