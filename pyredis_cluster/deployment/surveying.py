"""Puts the state of servers in this process into the form that the package `diagnosis` takes.

Nothing is sent to the servers, so their statistics do not change, and stopped ones cause no delay.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from pyredis_cluster.cluster import wire
from pyredis_cluster.deployment.readiness import is_ready, states_of
from pyredis_cluster.deployment.waiting import at_once
from pyredis_cluster.diagnosis.reasons import reasons
from pyredis_cluster.diagnosis.survey import Belief, Doubt, Facts, Link, OpenSlot, Role, Rules, Survey
from pyredis_cluster.sentinel import instance

if TYPE_CHECKING:
    from pyredis_cluster.cluster.node import KnownNode
    from pyredis_cluster.cluster.state import ClusterState
    from pyredis_cluster.deployment.node import LocalNode, Member
    from pyredis_cluster.sentinel.state import SentinelState
    from pyredis_cluster.server.server import Server

_DOUBTS: Final[dict[int, Doubt]] = {
    wire.FAIL: "failed",
    wire.PFAIL: "suspected",
    wire.HANDSHAKE: "joining",
    wire.NOADDR: "lost",
}
_ANY_DOUBT: Final = sum(_DOUBTS)
_ROLES: Final[dict[bytes, Role]] = {b"master": "primary", b"slave": "replica", b"sentinel": "sentinel"}


async def troubles(nodes: Iterable[Member]) -> list[str]:
    """A sentence for each thing that is wrong with these nodes, the most important first. O(nodes²)."""
    facts = [await node.look(facts_of_member) or _facts_of_silent(node) for node in nodes]
    return [reason.text for reason in reasons(Survey(facts)) if reason.level != "good"]


async def obstacles_of(nodes: Sequence[Member]) -> list[str]:
    """Each reason why these nodes are not ready, the most important first; none if they are ready."""
    if is_ready(await states_of(nodes)):
        return []
    return await troubles(nodes) or ["A node is starting, or has not heard of the present roles yet."]


def obstacles(nodes: Sequence[LocalNode]) -> Iterator[str]:
    """Yield what `obstacles_of` returns, for nodes in this process."""
    yield from at_once(obstacles_of(nodes))


def facts_of_member(node: LocalNode) -> Facts:
    """The facts of a server that may be down."""
    return facts_of(node.server, node.address) if node.is_up else _facts_of_silent(node)


def _facts_of_silent(node: Member) -> Facts:
    return Facts(f"{node.host}:{node.port}", state="paused" if node.is_up else "down")


def facts_of(server: Server, address: str = "") -> Facts:
    """The facts of a server that has not ended. `address` is its name in them."""
    # A server's own `now_ms` stands still while it is idle or paused.
    now_ms = server.state.clock.unix_ns() // 1_000_000
    facts = Facts(
        address,
        address,
        "paused" if server.freezer.is_paused else "up",
        is_cluster=server.config.flag("cluster-enabled"),
        cut_from=_cut_from(server),
    )
    if server.sentinel is not None:
        return _of_sentinel(facts, server.sentinel.core.state, now_ms)
    roles, state = server.replication_roles, server.state
    facts = replace(
        facts,
        keys=state.keyspace.key_count(),
        offset=state.replication.offset if roles.primary is None else roles.processed_offset,
        link=_link(server) if roles.primary is not None else None,
    )
    if server.cluster is not None:
        return _of_node(facts, server.cluster.core.state, now_ms)
    if facts.is_cluster or server.config.is_sentinel:  # The server is just starting.
        return facts
    primary = "{}:{}".format(*roles.primary) if roles.primary is not None else ""
    beliefs = [Belief(address, address, "replica" if primary else "primary", primary)]
    beliefs += [Belief(primary, primary, "primary")] if primary else []
    return replace(facts, beliefs={each.node_id: each for each in beliefs})


def _cut_from(server: Server) -> frozenset[str]:
    faults = server.state.faults
    described = [fault.describe() for fault in faults.active.values()] if faults is not None else []
    blocks = [each for each in described if b"blocks" in each and "bus" in str(each.get(b"wires", "bus"))]
    peers = [each.get(b"peer") for each in blocks]
    return frozenset([peer.decode() for peer in peers if isinstance(peer, bytes)])


def _link(server: Server) -> Link:
    roles = server.replication_roles
    fields = dict(roles.info())
    silent_s = fields["master_last_io_seconds_ago" if roles.is_link_up else "master_link_down_since_seconds"]
    assert isinstance(silent_s, int)
    is_retrying = roles.link_history.current_attempts > 1 and roles.link_state == "handshake"
    return Link(
        roles.is_link_up,
        silent_s if silent_s >= 0 else None,
        is_syncing=bool(fields["master_sync_in_progress"]),
        is_refused=is_retrying or roles.link_state in ("connect", "connecting"),
    )


def _of_node(facts: Facts, state: ClusterState, now_ms: int) -> Facts:
    settings = state.settings
    beliefs = {node_id: _belief(node, now_ms, settings.tls_cluster) for node_id, node in state.nodes.items()}
    return replace(
        facts,
        node_id=state.myself.node_id,
        beliefs=beliefs,
        owners=frozenset([(each.node_id, each.slots) for each in beliefs.values() if each.slots]),
        is_ok=state.ok,
        epoch=state.current_epoch,
        is_failing_over=state.myself.is_replica and state.manual_failover is not None,
        votes=state.sent[wire.MessageType.FAILOVER_AUTH_ACK],
        open_slots=tuple(
            OpenSlot(slot, is_migrating, other.node_id, state.keys_in_slot(slot))
            for is_migrating, table in ((True, state.migrating_to), (False, state.importing_from))
            for slot, other in table.items()
        ),
        rules=Rules(settings.node_timeout_ms, settings.replica_validity_factor, settings.repl_ping_period_s),
    )


def _belief(node: KnownNode, now_ms: int, is_tls: bool) -> Belief:
    flags = node.flags
    is_awaited = node.ping_sent_ms and node.ping_sent_ms >= node.data_received_ms
    return Belief(
        node.node_id,
        f"{node.ip}:{node.client_port(is_tls)}",
        "replica" if flags & wire.REPLICA else "primary",
        node.primary.node_id if node.primary is not None else "",
        node.slot_owner.config_epoch,
        node.slot_bits() if node.slot_count else 0,
        next(doubt for flag, doubt in _DOUBTS.items() if flags & flag) if flags & _ANY_DOUBT else "",
        max(now_ms - node.ping_sent_ms, 1) if is_awaited else 0,
        not flags & wire.NOFAILOVER,
        node.bus_port,
    )


def _of_sentinel(facts: Facts, state: SentinelState, now_ms: int) -> Facts:
    beliefs = [Belief(facts.address, facts.address, "sentinel")]
    for primary in list(state.masters.values())[:1]:
        watched = (primary, *primary.replicas.values(), *primary.sentinels.values())
        beliefs += [_watched(each, now_ms) for each in watched]
        facts = replace(
            facts,
            epoch=primary.config_epoch,
            rules=Rules(primary.down_after_ms, quorum=primary.quorum),
            is_failing_over=primary.failover_state > instance.FailoverState.WAIT_START,
        )
    return replace(facts, beliefs={each.node_id: each for each in beliefs})


def _watched(watched: instance.Instance, now_ms: int) -> Belief:
    address, flags, awaited_ms = address_of(watched), watched.flags, watched.link.awaited_ping_ms
    server = watched if isinstance(watched, instance.DataInstance) else None
    return Belief(
        address,
        address,
        _ROLES[watched.type],
        address_of(watched.master) if isinstance(watched, instance.Replica) else "",
        watched.config_epoch if isinstance(watched, instance.Master) else 0,
        doubt="failed" if flags & instance.O_DOWN else "suspected" if flags & instance.S_DOWN else "",
        silent_ms=max(now_ms - awaited_ms, 1) if awaited_ms else 0,
        may_take_over=server is None or server.priority != 0,
        has_info=server is None or server.info_ms != 0,
    )


def address_of(watched: instance.Instance) -> str:
    """The address of a server or sentinel that a sentinel knows, as `host:port`."""
    return f"{watched.address.ip.decode()}:{watched.address.port}"
