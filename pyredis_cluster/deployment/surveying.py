"""Collects the state of servers in this process as `Facts` for the package `diagnosis`.

Nothing is sent to the servers, so their statistics do not change, and stopped ones cause no delay.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from pyredis_cluster.cluster import wire
from pyredis_cluster.deployment.readiness import collect_states, is_ready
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


async def describe_problems(nodes: Iterable[Member]) -> list[str]:
    """Return a sentence for each problem of these nodes, the most important first. O(nodes²)."""
    facts = [await node.query(collect_node_facts) or _make_silent_node_facts(node) for node in nodes]
    return [reason.text for reason in reasons(Survey(facts)) if reason.level != "good"]


async def explain_why_not_ready(nodes: Sequence[Member]) -> list[str]:
    """Return the reasons why these nodes are not ready, the most important first; none if they are ready."""
    if is_ready(await collect_states(nodes)):
        return []
    return await describe_problems(nodes) or [
        "A node is starting, or has not heard of the present roles yet."
    ]


def obstacles(nodes: Sequence[LocalNode]) -> Iterator[str]:
    """Yield the reasons why these nodes, which run in this process, are not ready."""
    yield from at_once(explain_why_not_ready(nodes))


def collect_node_facts(node: LocalNode) -> Facts:
    """Collect the facts of a node, which may be down."""
    return collect_server_facts(node.server, node.address) if node.is_up else _make_silent_node_facts(node)


def _make_silent_node_facts(node: Member) -> Facts:
    """Return the facts of a node that does not answer: it is either paused or down."""
    return Facts(f"{node.host}:{node.port}", state="paused" if node.is_up else "down")


def collect_server_facts(server: Server, address: str = "") -> Facts:
    """Collect the facts of a running or paused server, and name it `address` in them."""
    # A server's own `now_ms` stands still while it is idle or paused.
    now_ms = server.state.clock.unix_ns() // 1_000_000
    facts = Facts(
        address,
        address,
        "paused" if server.freezer.is_paused else "up",
        is_cluster=server.config.flag("cluster-enabled"),
        cut_from=_find_blocked_peers(server),
    )
    if server.sentinel is not None:
        return _add_sentinel_facts(facts, server.sentinel.core.state, now_ms)
    roles, state = server.replication_roles, server.state
    facts = replace(
        facts,
        keys=state.keyspace.key_count(),
        offset=state.replication.offset if roles.primary is None else roles.processed_offset,
        link=_describe_primary_link(server) if roles.primary is not None else None,
    )
    if server.cluster is not None:
        return _add_cluster_facts(facts, server.cluster.core.state, now_ms)
    if facts.is_cluster or server.config.is_sentinel:  # The server is just starting.
        return facts
    primary = "{}:{}".format(*roles.primary) if roles.primary is not None else ""
    beliefs = [Belief(address, address, "replica" if primary else "primary", primary)]
    if primary:
        beliefs.append(Belief(primary, primary, "primary"))
    return replace(facts, beliefs={each.node_id: each for each in beliefs})


def _find_blocked_peers(server: Server) -> frozenset[str]:
    """Return the addresses of the peers with which a fault blocks the server's cluster bus traffic."""
    faults = server.state.faults
    described = [fault.describe() for fault in faults.active.values()] if faults is not None else []
    blocks = [each for each in described if b"blocks" in each and "bus" in str(each.get(b"wires", "bus"))]
    peers = [each.get(b"peer") for each in blocks]
    return frozenset([peer.decode() for peer in peers if isinstance(peer, bytes)])


def _describe_primary_link(server: Server) -> Link:
    """Return the state of a replica's link to its primary."""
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


def _add_cluster_facts(facts: Facts, state: ClusterState, now_ms: int) -> Facts:
    """Return `facts` with the node's view of its cluster added."""
    settings = state.settings
    beliefs = {
        node_id: _describe_known_node(node, now_ms, settings.tls_cluster)
        for node_id, node in state.nodes.items()
    }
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


def _describe_known_node(node: KnownNode, now_ms: int, is_tls: bool) -> Belief:
    """Convert a cluster node's record of `node` (role, slots, failure flags) to a `Belief`."""
    flags = node.flags
    is_awaited = node.ping_sent_ms and node.ping_sent_ms >= node.data_received_ms
    doubt: Doubt = ""
    if flags & _ANY_DOUBT:
        doubt = next(name for flag, name in _DOUBTS.items() if flags & flag)
    return Belief(
        node.node_id,
        f"{node.ip}:{node.client_port(is_tls)}",
        "replica" if flags & wire.REPLICA else "primary",
        node.primary.node_id if node.primary is not None else "",
        node.slot_owner.config_epoch,
        node.slot_bits() if node.slot_count else 0,
        doubt,
        max(now_ms - node.ping_sent_ms, 1) if is_awaited else 0,
        not flags & wire.NOFAILOVER,
        node.bus_port,
    )


def _add_sentinel_facts(facts: Facts, state: SentinelState, now_ms: int) -> Facts:
    """Return `facts` with the sentinel's view of its first primary, the replicas and the sentinels added."""
    beliefs = [Belief(facts.address, facts.address, "sentinel")]
    if state.masters:
        primary = next(iter(state.masters.values()))
        watched = (primary, *primary.replicas.values(), *primary.sentinels.values())
        beliefs += [_describe_watched_instance(each, now_ms) for each in watched]
        facts = replace(
            facts,
            epoch=primary.config_epoch,
            rules=Rules(primary.down_after_ms, quorum=primary.quorum),
            is_failing_over=primary.failover_state > instance.FailoverState.WAIT_START,
        )
    return replace(facts, beliefs={each.node_id: each for each in beliefs})


def _describe_watched_instance(watched: instance.Instance, now_ms: int) -> Belief:
    """Convert a sentinel's record of a server or another sentinel to a `Belief` for the diagnosis."""
    address, flags, awaited_ms = _format_address(watched), watched.flags, watched.link.awaited_ping_ms
    server = watched if isinstance(watched, instance.DataInstance) else None
    doubt: Doubt = ""
    if flags & instance.O_DOWN:
        doubt = "failed"
    elif flags & instance.S_DOWN:
        doubt = "suspected"
    return Belief(
        address,
        address,
        _ROLES[watched.type],
        _format_address(watched.master) if isinstance(watched, instance.Replica) else "",
        watched.config_epoch if isinstance(watched, instance.Master) else 0,
        doubt=doubt,
        silent_ms=max(now_ms - awaited_ms, 1) if awaited_ms else 0,
        may_take_over=server is None or server.priority != 0,
        has_info=server is None or server.info_ms != 0,
    )


def _format_address(watched: instance.Instance) -> str:
    """Return the address of a server or sentinel that a sentinel knows, as `host:port`."""
    return f"{watched.address.ip.decode()}:{watched.address.port}"
