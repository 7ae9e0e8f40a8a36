"""The replies of CLUSTER SLOTS, SHARDS, LINKS and REPLICAS, made of bytes, int, list, dict and None."""

from __future__ import annotations

from operator import itemgetter
from typing import NamedTuple, TypeAlias

from pyredis_cluster.cluster import bitmap
from pyredis_cluster.cluster.advertised_addresses import AS_ANNOUNCED, AdvertisedAddresses
from pyredis_cluster.cluster.describe import describe_node
from pyredis_cluster.cluster.node import KnownNode
from pyredis_cluster.cluster.redirect import endpoint
from pyredis_cluster.cluster.settings import EndpointType
from pyredis_cluster.cluster.state import ClusterState
from pyredis_cluster.cluster.wire import Detail

# A dict is a map in RESP3 and a flat array in RESP2.
Value: TypeAlias = "bytes | int | list[Value] | dict[bytes, Value] | None"


class LinkInfo(NamedTuple):
    """One link in CLUSTER LINKS. The server uses `link_id` to add the sizes of the link's buffers."""

    link_id: int
    inbound: bool
    node_id: str
    created_ms: int


def slots_reply(
    state: ClusterState, *, tls: bool = False, advertised: AdvertisedAddresses = AS_ANNOUNCED
) -> list[Value]:
    """The reply of CLUSTER SLOTS: [first, last, primary, replica...] for each range of slots, ascending.

    Each node is [endpoint, port, id, {other endpoints}]. Replicas that have failed or are still loading are
    left out.
    """
    runs: list[tuple[int, int, list[Value]]] = []
    for node in state.nodes.values():
        if node.slot_count:
            replicas = [replica for replica in node.replicas if _is_available(state, replica)]
            nodes = [_node_entry(state, each, advertised, tls=tls) for each in (node, *replicas)]
            runs += [(first, last, nodes) for first, last in bitmap.ranges(node.slots)]
    runs.sort(key=itemgetter(0))
    return [[first, last, *nodes] for first, last, nodes in runs]


def shards_reply(state: ClusterState, advertised: AdvertisedAddresses = AS_ANNOUNCED) -> list[Value]:
    """The reply of CLUSTER SHARDS: {slots: [first, last, ...], nodes: [...]} for each shard."""
    reply: list[Value] = []
    for shard_id, members in _shards(state).items():
        slots: list[Value] = []
        owner = _shown_owner(state, members)
        for run in bitmap.ranges(owner.slots) if owner is not None else ():
            slots.extend(run)
        nodes: list[Value] = [_shard_member(state, node, advertised) for node in members]
        shard: dict[bytes, Value] = {b"slots": slots, b"nodes": nodes}
        if state.settings.shows_shard_id:
            shard[b"id"] = shard_id.encode("latin-1")
        reply.append(shard)
    return reply


def links(state: ClusterState) -> list[LinkInfo]:
    """The links for CLUSTER LINKS: for each node first the link to it, then the link from it."""
    return [
        LinkInfo(link.link_id, link.inbound, node.node_id, link.created_ms)
        for node in state.nodes.values()
        for link in (node.link, node.inbound_link)
        if link is not None
    ]


def replicas_reply(
    state: ClusterState,
    primary: KnownNode,
    *,
    tls: bool = False,
    advertised: AdvertisedAddresses = AS_ANNOUNCED,
) -> list[Value]:
    """The reply of CLUSTER REPLICAS: for each replica of `primary` its line from CLUSTER NODES."""
    return [
        describe_node(state, replica, tls=tls, advertised=advertised).encode("latin-1")
        for replica in primary.replicas
    ]


def _shards(state: ClusterState) -> dict[str, list[KnownNode]]:
    if state.settings.has_shard_ids:
        return state.shards
    return {name: [node, *node.replicas] for name, node in state.nodes.items() if node.is_primary}


def _shown_owner(state: ClusterState, members: list[KnownNode]) -> KnownNode | None:
    """The node whose slots a shard shows. From 7.2 on, Redis asks its first node that has not failed."""
    if state.settings.is_valkey or not state.settings.has_shard_ids:
        return next((node for node in members if node.slot_count), None)
    return next((node.slot_owner for node in members if not node.is_failed), None)


def _offset(state: ClusterState, node: KnownNode) -> int:
    return state.repl_offset() if node is state.myself else node.repl_offset


def _is_available(state: ClusterState, replica: KnownNode) -> bool:
    return not replica.is_failed and _offset(state, replica) != 0


def _node_entry(state: ClusterState, node: KnownNode, advertised: AdvertisedAddresses, *, tls: bool) -> Value:
    kind = state.settings.preferred_endpoint_type
    name = None if kind is EndpointType.UNKNOWN else endpoint(state, node, advertised).encode("latin-1")
    further: dict[bytes, Value] = {}
    if kind is not EndpointType.IP:
        further[b"ip"] = advertised.ip(state, node).encode("latin-1")
    if kind is not EndpointType.HOSTNAME and node.hostname:
        further[b"hostname"] = node.hostname.encode("latin-1")
    further |= _zone(node)
    return [name, advertised.port(state, node, tls=tls), node.node_id.encode("latin-1"), further]


def _shard_member(state: ClusterState, node: KnownNode, advertised: AdvertisedAddresses) -> Value:
    offset = _offset(state, node)
    member: dict[bytes, Value] = {b"id": node.node_id.encode("latin-1")}
    if node.tcp_port:
        member[b"port"] = advertised.port(state, node, tls=False)
    if node.tls_port:
        member[b"tls-port"] = advertised.port(state, node, tls=True)
    member[b"ip"] = advertised.ip(state, node).encode("latin-1")
    member[b"endpoint"] = endpoint(state, node, advertised).encode("latin-1")
    if node.hostname:
        member[b"hostname"] = node.hostname.encode("latin-1")
    member[b"role"] = b"replica" if node.is_replica else b"master"
    member[b"replication-offset"] = offset
    member[b"health"] = _health(node, offset)
    return member | _zone(node)


def _zone(node: KnownNode) -> dict[bytes, Value]:
    zone = node.details.get(Detail.ZONE)
    return {b"availability-zone": zone.encode("latin-1")} if zone else {}


def _health(node: KnownNode, offset: int) -> bytes:
    if node.is_failed:
        return b"fail"
    return b"loading" if node.is_replica and offset == 0 else b"online"
