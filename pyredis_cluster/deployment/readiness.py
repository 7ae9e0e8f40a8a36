"""Whether nodes are ready. Each node tells its `State`, and the rules look only at these."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

from pyredis_cluster.deployment.node import LocalNode, Member, driver_of
from pyredis_cluster.protocol.slots import SLOT_COUNT

if TYPE_CHECKING:
    from pyredis_cluster.sentinel.instance import Master

View = dict[str, tuple[str, bytes | bytearray]]
"""For the id of each cluster node, the id of its primary and its slots."""


class Watched(NamedTuple):
    """What a sentinel knows of a primary. It is calm while it reaches the primary, and no failover runs."""

    name: bytes
    is_calm: bool
    port: int
    """The port that the sentinel names to clients."""
    replica_ports: frozenset[int]
    """The replicas that it reaches, and that are in sync."""
    sentinel_count: int
    """The other sentinels that it reaches."""


@dataclass(slots=True)
class State:
    """A running node at one moment."""

    host: str
    port: int
    is_paused: bool
    """Whether the node is paused, or in a black hole."""
    is_serving: bool
    """Whether the node has its data, is in sync if it is a replica, and finds its cluster ok."""
    primary: tuple[str, int] | None
    offset: int
    """How much of the replication stream a primary has written, or a replica has applied."""
    replica_count: int
    is_changed: bool
    """Whether a reset must start the node again, even if it has its first role and slots."""
    watched: list[Watched] | None = None
    """None if the node is no sentinel."""
    node_id: str = ""
    slot_count: int = 0
    view: View = field(default_factory=dict)
    hidden_ids: frozenset[str] = frozenset()
    """The replicas that CLUSTER SLOTS leaves out, because their offset is not known to be above 0."""


def state_of(node: LocalNode) -> State:
    """The state of a running node. O(nodes)."""
    server = node.server
    config, roles, maintenance = server.config, server.replication_roles, server.state.maintenance
    faults = server.state.faults
    has_begun = server.cluster is not None or not config.flag("cluster-enabled")
    state = State(
        node.host,
        node.port,
        server.freezer.is_paused or (faults is not None and faults.is_cut_off),
        has_begun and not server.loading.is_active and (not node.is_replica or roles.is_link_up),
        roles.primary,
        progress_of(node).offset,
        len(server.state.replicas or ()),
        # An unfinished replacement would close the connections of the next test.
        (maintenance is not None and maintenance.is_replacing)
        or server.state.pauses.is_active,  # CLIENT PAUSE would hold back the FLUSHALL.
        [] if config.is_sentinel else None,
    )
    if server.sentinel is not None:
        state.watched = list(map(_watched, server.sentinel.core.state.masters.values()))
        state.is_changed |= server.sentinel.core.state.current_epoch > 0
    elif server.cluster is not None:
        _add_cluster(state, node)
    return state


class Shard(NamedTuple):
    """A primary with its replicas."""

    primary: Member
    replicas: list[Member]

    @property
    def nodes(self) -> list[Member]:
        """The primary, and then its replicas."""
        return [self.primary, *self.replicas]


def shards_of(nodes: Sequence[Member], states: Sequence[State]) -> list[Shard]:
    """Group the nodes that have these states. A sentinel counts as a primary without replicas."""
    by_port = {node.port: node for node in nodes}
    shards = {each.port: Shard(by_port[each.port], []) for each in states if each.primary is None}
    for each in states:
        if each.primary is not None and each.primary[1] in shards:
            shards[each.primary[1]].replicas.append(by_port[each.port])
    return list(shards.values())


class Progress(NamedTuple):
    """The fields of `State` that concern replication, which are much cheaper to get."""

    port: int
    primary: tuple[str, int] | None
    offset: int


def progress_of(node: LocalNode) -> Progress:
    """How far a running node has come in its replication stream."""
    server = node.server
    roles = server.replication_roles
    offset = server.state.replication.offset if roles.primary is None else roles.processed_offset
    return Progress(node.port, roles.primary, offset)


def _add_cluster(state: State, node: LocalNode) -> None:
    cluster, migrations = driver_of(node).core.state, node.server.slot_migrations
    myself, known = cluster.myself, cluster.nodes.values()
    state.is_serving &= cluster.ok and not (myself.is_replica and cluster.manual_failover)
    is_migrating = cluster.migrating_to or cluster.importing_from or (migrations and not migrations.is_unused)
    state.is_changed |= bool(is_migrating)
    state.node_id, state.slot_count = myself.node_id, myself.slot_count
    state.view = {each.node_id: (each.primary.node_id if each.primary else "", each.slots) for each in known}
    state.hidden_ids = frozenset(
        each.node_id
        for each in known
        if each.is_replica and not (cluster.repl_offset() if each is myself else each.repl_offset)
    )


def _watched(master: Master) -> Watched:
    from pyredis_cluster.sentinel.instance import DOWN, FailoverState  # only where there are sentinels

    replicas, sentinels = master.replicas.values(), master.sentinels.values()
    return Watched(
        master.name,
        master.failover_state == FailoverState.NONE and master.info_ms != 0 and not master.flags & DOWN,
        master.current_address.port,
        frozenset(r.address.port for r in replicas if r.info_ms and r.master_link_up and not r.flags & DOWN),
        sum(not each.link.is_disconnected and not each.flags & DOWN for each in sentinels),
    )


async def states_of(nodes: Iterable[Member]) -> list[State]:
    """The states of the running nodes among these."""
    return [state for node in nodes if (state := await node.look(state_of)) is not None]


def members_among(states: Sequence[State]) -> Sequence[State]:
    """Leave out the nodes that have left their cluster, as after `del-node`, unless all have."""
    return [state for state in states if state.slot_count or len(state.view) != 1] or states


def are_serving(states: Sequence[State]) -> bool:
    """Whether each server serves clients, and each sentinel reaches all these nodes."""
    ports = {state.port for state in states if state.watched is None}
    other_count = len(states) - len(ports) - 1
    return all(
        state.is_serving
        if state.watched is None
        else any(
            each.is_calm and ports <= {each.port, *each.replica_ports} and each.sentinel_count >= other_count
            for each in state.watched
        )
        for state in states
    )


def is_ready(states: Sequence[State]) -> bool:
    """Whether the nodes are serving, agree on their roles, and have a primary for all keys.

    Paused nodes do not count, even if the others still wait for them.
    """
    awake = [state for state in states if not state.is_paused]
    if not (awake and are_serving(awake)):
        return False
    if awake[0].view:
        is_whole = sum(state.slot_count for state in awake) == SLOT_COUNT
        return is_whole and all(state.view == awake[0].view for state in awake)
    servers = [state for state in awake if state.watched is None]
    primaries = [(state.host, state.port) for state in servers if state.primary is None]
    return (
        len(primaries) == 1
        and all(state.primary in (None, primaries[0]) for state in servers)
        and all(primaries[0][1] in [each.port for each in state.watched] for state in awake if state.watched)
    )


def are_shown(states: Sequence[State]) -> bool:
    """Whether CLUSTER SLOTS shows all replicas among these nodes, on each of them."""
    ids = {state.node_id for state in states}
    return all(ids.isdisjoint(state.hidden_ids) for state in states)


def are_caught_up(states: Sequence[State | Progress]) -> bool:
    """Whether each replica among these nodes has applied all that its primary has written."""
    offsets = {state.port: state.offset for state in states}
    return all(state.offset == offsets.get(state.primary[1]) for state in states if state.primary)


def follows(node: LocalNode, primary: Member) -> bool:
    """Whether a running server is a replica in sync with `primary`."""
    roles = node.server.replication_roles
    return roles.is_link_up and roles.primary == (primary.host, primary.port)
