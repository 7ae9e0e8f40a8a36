"""Adds, promotes, replaces and removes nodes."""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING, Final, TypeVar

from pyredis_cluster.cluster.election import forget_elections
from pyredis_cluster.deployment.node import LocalNode, Member, get_cluster_driver, is_replica
from pyredis_cluster.deployment.readiness import collect_states, read_state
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

_MEET_LIMIT_S: Final = 30.0
_STEP_LIMIT_S: Final = 60.0
"""The time limit for each step of replacing a node: the new node's full sync, and the failover to it."""
_FAILOVER_ATTEMPT_S: Final = 6.0
"""How long one attempt of a failover may take. After that time the replica gives up."""
_NO_SLOTS: Final = CommandError("ERR only a primary with slots, or its replica, can be replaced")


def get_node_id(node: LocalNode) -> str:
    """Return the id of a cluster node. Raises RuntimeError if it is down."""
    return get_cluster_driver(node).my_id


async def introduce(node: Member, others: Sequence[Member]) -> None:
    """Join a new node to the cluster of `others` with CLUSTER MEET.

    Wait until all nodes are connected to each other and the new one serves clients. Raises TimeoutError.
    """
    addresses = [(other.host, other.port, await other.call(_get_bus_port)) for other in others]
    await node.call(_meet, addresses)
    all_ids = {await member.call(get_node_id) for member in (node, *others)}

    async def know_each_other() -> bool:
        return all([all_ids <= await member.call(_get_linked_ids) for member in (node, *others)])

    await until(know_each_other, _MEET_LIMIT_S, "the nodes know each other")
    await node.call(_wait_until_serving)


def _get_bus_port(node: LocalNode) -> int:
    return get_cluster_driver(node).settings.listen_port


def _meet(node: LocalNode, addresses: Sequence[tuple[str, int, int]]) -> None:
    """Send CLUSTER MEET from a new node to each address, given as host, port and bus port."""
    driver = get_cluster_driver(node)
    # Accept writes at once. A primary refuses them for a while after a restart, since a replica may have
    # replaced it, but this node is new.
    driver.settings.writable_delay_ms = 0
    for host, port, bus_port in addresses:
        driver.meet(host, port, bus_port)


def _get_linked_ids(node: LocalNode) -> set[str]:
    """Return the ids of `node` and of all nodes to which it has a cluster bus connection.

    A node can only vote for a replica to which it is connected.
    """
    state = get_cluster_driver(node).core.state
    return {
        node_id for node_id, known in state.nodes.items() if known.link is not None or known is state.myself
    }


async def _wait_until_serving(node: LocalNode) -> None:
    """Wait until a new node sees its cluster as ok, and so accepts requests."""
    # While the new node was alone, it seemed to be cut off from most primaries. After a partition, such a
    # node refuses requests for a while. Skip that delay.
    driver = get_cluster_driver(node)
    driver.core.state.minority_ms = 0
    await until(lambda: driver.core.ok, _MEET_LIMIT_S, "the new node finds the cluster ok")


def replicate(node: LocalNode, primary_id: str) -> None:
    """Make a node a replica of `primary_id`, and announce its new role. Raises CommandError."""
    get_cluster_driver(node).replicate(primary_id)
    get_cluster_driver(node).announce()


async def allow_elections(nodes: Sequence[Member]) -> None:
    """Cancel the waiting time after an election, so that the next failover can begin at once."""
    for node in nodes:
        await node.query(_allow_elections)  # unlike `call`, this skips nodes that are down or stopped


def _allow_elections(node: LocalNode) -> None:
    forget_elections(get_cluster_driver(node).core.state)


async def promote(replica: Member, *, force: bool, limit_s: float) -> None:
    """Run CLUSTER FAILOVER on `replica`, and retry until it has become a primary.

    `force` adds the option FORCE. Raises CommandError if the command is refused, RuntimeError if the replica
    is down, and TimeoutError after `limit_s` seconds.
    """
    await replica.call(_fail_over_with_retries, force, limit_s)
    await allow_elections([replica])


async def _fail_over_with_retries(replica: LocalNode, force: bool, limit_s: float) -> None:
    """Start a manual failover, and repeat it until `replica` is a primary. Raises TimeoutError."""

    def is_primary() -> bool:
        return replica.is_up and not replica.is_replica

    attempts = max(1, round(limit_s / _FAILOVER_ATTEMPT_S))
    for attempts_left in reversed(range(attempts)):
        driver = get_cluster_driver(replica)
        driver.announce()  # The primary ignores a node that it does not know as its replica yet.
        driver.fail_over(force=force, takeover=False)
        try:
            return await until(is_primary, limit_s / attempts, "the replica takes over")
        except TimeoutError:
            # The replica gives up if the votes come too late, as on a busy machine: try again.
            if not attempts_left:
                raise
    return None


async def forget_node(node_id: str, nodes: Sequence[Member]) -> None:
    """Wait until no running node in `nodes` assigns slots to `node_id`, then make them all forget it."""

    async def has_no_slots_anywhere() -> bool:
        for state in await collect_states(nodes):
            _, slot_bitmap = state.view.get(node_id, ("", b""))
            if any(slot_bitmap):
                return False
        return True

    await until(has_no_slots_anywhere, _STEP_LIMIT_S, "all nodes know the new owner of the slots")
    for node in nodes:
        if node.is_up:
            await node.call(_forget, node_id)


def _forget(node: LocalNode, node_id: str) -> None:
    if get_cluster_driver(node).core.state.lookup(node_id) is not None:
        get_cluster_driver(node).forget(node_id)


async def replace_standalone(node: LocalNode, schedule: Schedule) -> int:
    """Simulate the replacement of a standalone server, with maintenance notifications to its clients.

    Returns the number of client connections that had to be closed. Raises CommandError if the server refuses,
    and RuntimeError if it stops meanwhile.
    """
    server = node.server
    return await _await_callback(server, lambda done: replace_endpoint(server.state, schedule, done))


async def replace_in_cluster(
    old: Member, nodes: Sequence[Member], add_node: Callable[[], Awaitable[_MemberT]], schedule: Schedule
) -> tuple[_MemberT, int]:
    """Replace the cluster node `old` with a new node from `add_node`, as a managed service does.

    The new node syncs the shard's data and takes over the role of `old`, which is then killed. `schedule`
    says how long writes are paused, and how long clients have to disconnect.

    Returns the new node and the number of client connections that had to be closed. Raises CommandError,
    TimeoutError, and RuntimeError if one of the two nodes stops. After an error, neither node is removed.
    """
    old_id, primary_id = await old.call(_begin_replacement)
    try:
        others = [node for node in nodes if node is not old]
        new = await add_node()
        await new.call(_sync_with_primary, primary_id)
        if old_id == primary_id:
            await _hand_over_slots(old, new, schedule.pause_ms)
        await forget_node(old_id, [new, *others])
        closed_count = await old.call(_drain_clients, schedule.grace_s)
    finally:
        await old.query(_end_replacement)
    await old.call(LocalNode.kill)
    return new, closed_count


def require_notifications(node: LocalNode) -> None:
    """Raise CommandError if the node does not send maintenance notifications."""
    notifier_of(get_cluster_driver(node).server_state)


def _begin_replacement(node: LocalNode) -> tuple[str, str]:
    """Mark a node as being replaced, and return its id and the id of its shard's primary.

    Raises CommandError if the shard has no slots.
    """
    myself = get_cluster_driver(node).core.state.myself
    if not myself.slot_owner.slot_count:
        raise _NO_SLOTS
    if node.server.state.maintenance is not None:
        begin_replacement(node.server.state)
    return myself.node_id, myself.slot_owner.node_id


def _end_replacement(node: LocalNode) -> None:
    if (notifier := node.server.state.maintenance) is not None:
        notifier.is_replacing = False


async def _sync_with_primary(node: LocalNode, primary_id: str) -> None:
    """Make a node a replica of `primary_id`, and wait until it has the data."""
    replicate(node, primary_id)
    await until(lambda: read_state(node).is_serving, _STEP_LIMIT_S, "the new node has the data")
    get_cluster_driver(node).announce()


async def _hand_over_slots(old: Member, new: Member, pause_ms: int) -> None:
    """Announce that all slots of `old` move, pause its writes, and fail over to its replica `new`."""
    slots = await old.call(_announce_move)
    try:
        await old.call(_pause_writes, pause_ms)
        await promote(new, force=False, limit_s=_STEP_LIMIT_S)
        await until(lambda: old.call(is_replica), _STEP_LIMIT_S, "the old node is a replica")
    finally:
        if old.is_up:
            await old.call(_announce_move_end, slots)


def _announce_move(node: LocalNode) -> int:
    """Notify clients that the node's slots are about to move, and return the slots as a bit mask."""
    driver = get_cluster_driver(node)
    slots = driver.core.state.myself.slot_bits()
    if driver.maintenance is not None:
        node.server.work(driver.maintenance.begin_move, (slots,))
    return slots


def _announce_move_end(node: LocalNode, slots: int) -> None:
    """Notify clients that the slots in the bit mask `slots` are no longer moving."""
    if (maintenance := get_cluster_driver(node).maintenance) is not None:
        node.server.work(maintenance.end_move, (slots,))


async def _pause_writes(node: LocalNode, pause_ms: int) -> None:
    """Pause the writes of the node's clients for `pause_ms`, and wait until the pause is over."""
    await _await_callback(
        node.server, lambda done: pause_writes(node.server.state, pause_ms, lambda: done(0))
    )


async def _drain_clients(node: LocalNode, grace_s: int) -> int:
    """Give clients `grace_s` seconds to leave, close the remaining connections, and return their number."""
    state = get_cluster_driver(node).server_state
    return await _await_callback(node.server, lambda done: drain(state, grace_s, done))


async def _await_callback(server: Server, begin: Callable[[Callable[[int], None]], object]) -> int:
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
