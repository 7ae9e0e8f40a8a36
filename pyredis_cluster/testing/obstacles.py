"""Whether a cluster or a sentinel group is ready. If it is not, the package `diagnosis` says why."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING

from pyredis_cluster.protocol.slots import SLOT_COUNT
from pyredis_cluster.sentinel.instance import DOWN, FailoverState
from pyredis_cluster.server.groups.readiness import driver_of, is_in_sync
from pyredis_cluster.testing.cluster_node import view_of
from pyredis_cluster.testing.node import until

if TYPE_CHECKING:
    from pyredis_cluster.sentinel.instance import Master
    from pyredis_cluster.server.groups.server_group import Member

View = dict[str, tuple[str, bytes | bytearray]]
"""For the id of each node, the id of its primary and its slots."""


def is_ready(nodes: Iterable[Member]) -> bool:
    """Whether a cluster, or a primary with its replicas and sentinels, is ready.

    Nodes that are down or paused do not count, even if the others still wait for them.
    """
    awake = [node for node in nodes if node.is_up and not node.server.freezer.is_paused]
    if any(node.server.loading.is_active or not _has_begun(node) for node in awake):
        return False
    return _is_cluster_ready(awake) if any(node.server.cluster for node in awake) else _is_group_ready(awake)


def _has_begun(node: Member) -> bool:
    return node.server.cluster is not None or not node.server.config.flag("cluster-enabled")


def _is_cluster_ready(nodes: Sequence[Member]) -> bool:
    """Whether the nodes serve all slots, agree on roles and slots, and have their replicas in sync."""
    drivers = [driver_of(node) for node in nodes]
    return (
        sum(driver.core.state.myself.slot_count for driver in drivers) == SLOT_COUNT
        and all(driver.core.ok and is_in_sync(driver) for driver in drivers)
        and not any(driver.is_replica and driver.core.state.manual_failover for driver in drivers)
        and len({view_of(node) for node in nodes}) == 1
    )


def _is_group_ready(nodes: Sequence[Member]) -> bool:
    """Whether all servers follow one primary, and all sentinels know that and reach all of these nodes."""
    servers = [node for node in nodes if not node.server.config.is_sentinel]
    primaries = [node for node in servers if node.server.replication_roles.primary is None]
    if len(primaries) != 1:
        return False
    replicas = [node for node in servers if node is not primaries[0]]
    ports, other_count = [each.port for each in replicas], len(nodes) - len(servers) - 1
    watched = [node.server.sentinel.core.state.masters for node in nodes if node.server.sentinel is not None]
    return all(follows(node, primaries[0]) for node in replicas) and all(
        any(_knows(master, primaries[0].port, ports, other_count) for master in masters.values())
        for masters in watched
    )


def obstacles(nodes: Sequence[Member]) -> Iterator[str]:
    """Yield each reason why these nodes are not ready, the most important first; none if they are ready."""
    if not is_ready(nodes):
        yield from troubles(nodes) or ["A node is starting, or has not heard of the present roles yet."]


def troubles(nodes: Iterable[Member]) -> list[str]:
    """A sentence for each thing that is wrong with a cluster or group, the most important first."""
    # Imported here, because only tests that fail need them.
    from pyredis_cluster.diagnosis.reasons import reasons
    from pyredis_cluster.testing.surveying import survey_of

    return [reason.text for reason in reasons(survey_of(nodes)) if reason.level != "good"]


def explained(error: TimeoutError, nodes: Iterable[Member]) -> TimeoutError:
    """The error of a wait for `nodes`, with their obstacles."""
    return TimeoutError(" ".join([f"{error}.", *obstacles(list(nodes))]))


async def until_ready(nodes: Callable[[], Iterable[Member]], limit_s: float) -> None:
    """Wait until the nodes are ready. Raises TimeoutError, which names the obstacles."""
    try:
        await until(lambda: is_ready(nodes()), limit_s, "the nodes are ready")
    except TimeoutError as error:
        raise explained(error, nodes()) from None


def follows(node: Member, primary: Member) -> bool:
    """Whether a running server is a replica in sync with `primary`."""
    roles = node.server.replication_roles
    return roles.is_link_up and roles.primary == (primary.host, primary.port)


def are_caught_up(nodes: Sequence[Member]) -> bool:
    """Whether each replica among these running nodes has applied all that its primary has written."""
    offsets = {node.port: node.server.state.replication.offset for node in nodes}
    roles = [node.server.replication_roles for node in nodes]
    return all(each.processed_offset == offsets.get(each.primary[1]) for each in roles if each.primary)


def first_view(node: Member) -> View:
    """The present view of a cluster node, for later calls of `is_unchanged`."""
    return {each[0]: each[1:] for each in view_of(node)}


def is_unchanged(node: Member, view: View) -> bool:
    """Whether a running node is ready, migrates no slot, and sees exactly these nodes, roles and slots."""
    cluster, migrations = driver_of(node), node.server.slot_migrations
    state = cluster.core.state
    seen = {
        node_id: (known.primary.node_id if known.primary is not None else "", known.slots)
        for node_id, known in state.nodes.items()
    }
    is_migrating = state.migrating_to or state.importing_from or (migrations and not migrations.is_unused)
    return seen == view and cluster.core.ok and is_in_sync(cluster) and not is_migrating


def _knows(master: Master, primary_port: int, replica_ports: list[int], sentinel_count: int) -> bool:
    """Whether a sentinel has finished all failovers and reaches the primary, replicas and other sentinels."""
    replicas = {
        replica.address.port
        for replica in master.replicas.values()
        if replica.info_ms and replica.master_link_up and not replica.flags & DOWN
    }
    sentinels = [
        each for each in master.sentinels.values() if not each.link.is_disconnected and not each.flags & DOWN
    ]
    return (
        master.address.port == primary_port
        and master.failover_state == FailoverState.NONE
        and master.info_ms != 0
        and not master.flags & DOWN
        and replicas.issuperset(replica_ports)
        and len(sentinels) >= sentinel_count
    )
