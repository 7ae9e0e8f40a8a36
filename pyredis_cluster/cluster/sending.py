"""Builds the messages of this node and queues them on links."""

from __future__ import annotations

from pyredis_cluster.cluster import wire
from pyredis_cluster.cluster.messages import (
    Body,
    Extensions,
    Failing,
    ForgottenNode,
    Gossip,
    GossipEntry,
    Header,
    Published,
    SlotsUpdate,
    encode,
    encode_light,
)
from pyredis_cluster.cluster.node import KnownNode, Link
from pyredis_cluster.cluster.state import ClusterState
from pyredis_cluster.cluster.wire import MessageType

_MIN_GOSSIP_ENTRIES = 3


def build_header(state: ClusterState, type_: MessageType, message_flags: int = 0) -> Header:
    """Build the header for a message of this node. A replica sends the slots and config epoch of its primary.

    Source: clusterBuildMessageHdr.
    """
    me = state.myself
    settings = state.settings
    owner = me.slot_owner
    port, secondary_port = settings.announced_tcp_port, settings.announced_tls_port
    if settings.tls_cluster:
        port, secondary_port = secondary_port, port
    if me.is_primary and state.manual_failover is not None:
        # Tell replicas that writes are paused: a replica that has reached this node's offset has all data.
        message_flags |= wire.PAUSED
    return Header(
        type_,
        me.node_id,
        state.current_epoch,
        owner.config_epoch,
        state.repl_offset(),
        bytes(owner.slots),
        me.primary.node_id if me.primary is not None else "",
        settings.announce_ip,
        port,
        secondary_port,
        settings.announced_bus_port,
        me.flags | settings.capabilities,
        0 if state.ok else 1,
        message_flags,
    )


def send(state: ClusterState, link: Link | None, type_: MessageType, body: Body = None) -> None:
    """Send one message on `link`; no effect if `link` is None."""
    if link is not None:
        _queue(state, link, type_, encode(build_header(state, type_), body))


def broadcast(state: ClusterState, type_: MessageType, body: Body = None, *, message_flags: int = 0) -> None:
    """Send one message to every node that has a link."""
    nodes = [node for node in state.nodes.values() if not node.flags & (wire.MYSELF | wire.HANDSHAKE)]
    send_to_nodes(state, nodes, type_, body, message_flags)


def send_to_nodes(
    state: ClusterState, nodes: list[KnownNode], type_: MessageType, body: Body, message_flags: int = 0
) -> None:
    """Send a message to each of `nodes` that has a link. It is encoded only once per header format."""
    links = [node.link for node in nodes if node.link is not None]
    if state.settings.is_valkey and isinstance(body, Published):
        light = encode_light(type_, body)
        for link in filter(_reads_light, links):
            _queue(state, link, type_, light)
        links = [link for link in links if not _reads_light(link)]
    if links:
        data = encode(build_header(state, type_, message_flags), body)
        for link in links:
            _queue(state, link, type_, data)


def _reads_light(link: Link) -> bool:
    """Whether messages with Valkey's short ("light") header may be sent on `link`.

    That header has no sender id, so the peer must support it and must already have answered on this link.
    """
    node = link.node
    return node is not None and bool(node.is_valkey) and node.pong_received_ms >= link.created_ms


def send_ping(state: ClusterState, link: Link, type_: MessageType) -> None:
    """Send PING, PONG or MEET, with gossip about other nodes. For a PING, also record when it was sent.

    Source: clusterSendPing.
    """
    if type_ == MessageType.PING and not link.inbound and link.node is not None:
        link.node.ping_sent_ms = state.now_ms
    send(state, link, type_, _gossip(state, link.node))


def _gossip(state: ClusterState, receiver: KnownNode | None) -> Gossip:
    entries = tuple([_gossip_entry(state, node) for node in choose_gossip(state)])
    extensions = _extensions(state) if state.settings.sends_extensions else Extensions()
    if not state.settings.spreads_bans or (receiver is None and not state.settings.names_forgotten_to_all):
        extensions = extensions._replace(forgotten=())
    if state.version_rules is not None:
        extensions = extensions._replace(newer=state.version_rules.extensions_for(receiver))
    return Gossip(entries, extensions)


def broadcast_pong(state: ClusterState, *, among_replicas: bool = False) -> None:
    """Send a PONG to every node that has a link, so that it learns this node's state without a PING.

    With `among_replicas`, only to the replicas of this node and of its primary.
    Source: clusterBroadcastPong.
    """
    me = state.myself
    nodes = [node for node in state.nodes.values() if not node.flags & (wire.MYSELF | wire.HANDSHAKE)]
    if among_replicas:
        nodes = [node for node in nodes if node.primary is not None and node.primary in (me, me.primary)]
    # Build one PONG for each kind of receiver (unknown, Redis, Valkey), because their extensions differ.
    for is_valkey in (None, False, True):
        if alike := [node for node in nodes if node.is_valkey is is_valkey]:
            send_to_nodes(state, alike, MessageType.PONG, _gossip(state, alike[0]))


def send_update(state: ClusterState, link: Link | None, node: KnownNode) -> None:
    """Send the slots and config epoch of `node` on `link`, to a node that has outdated claims to them."""
    slots = bytearray(node.slots)
    for slot in state.not_claimed:
        slots[slot >> 3] &= ~(1 << (slot & 7))
    send(state, link, MessageType.UPDATE, SlotsUpdate(node.config_epoch, node.node_id, bytes(slots)))


def broadcast_fail(state: ClusterState, node: KnownNode) -> None:
    """Notify all nodes that `node` has failed."""
    broadcast(state, MessageType.FAIL, Failing(node.node_id))


def publish(state: ClusterState, channel: bytes, message: bytes, *, sharded: bool) -> None:
    """Send a published message to all nodes, or if `sharded`, to the nodes of this shard."""
    body = Published(channel, message)
    if not sharded:
        broadcast(state, MessageType.PUBLISH, body)
        return
    shard = state.shards[state.myself.shard_id]
    nodes = [node for node in shard if not node.flags & (wire.MYSELF | wire.HANDSHAKE)]
    send_to_nodes(state, nodes, MessageType.PUBLISHSHARD, body)


def choose_gossip(state: ClusterState) -> list[KnownNode]:
    """The nodes to gossip about: a random tenth of all, at least 3, and all suspected ones.

    With a tenth, failure reports about a node very likely reach the majority before the first ones expire.
    Suspected nodes are always included, so that this does not depend on luck.
    """
    nodes = list(state.nodes.values())
    total = len(nodes)
    fresh = total - 2  # nodes left to choose from: all but this one and the receiver
    wanted = min(max(total * state.settings.gossip_percent // 100, _MIN_GOSSIP_ENTRIES), fresh)
    chosen: dict[KnownNode, None] = {}
    attempts = wanted * 3
    while fresh > 0 and len(chosen) < wanted and attempts > 0:
        attempts -= 1
        node = nodes[state.random.randrange(total)]
        if node is state.myself or node.is_suspected:
            continue
        if node.flags & (wire.HANDSHAKE | wire.NOADDR) or (node.link is None and not node.slot_count):
            # As in Redis, lower the count of remaining candidates each time that a node unsuitable for gossip
            # is drawn, even the same one twice. So the search ends early if there are many such nodes.
            fresh -= 1
            continue
        if node not in chosen:
            chosen[node] = None
            fresh -= 1
    suspected = [
        node
        for node in nodes
        if node.is_suspected and not node.flags & (wire.HANDSHAKE | wire.NOADDR | wire.MYSELF)
    ]
    return [*chosen, *suspected]


def _gossip_entry(state: ClusterState, node: KnownNode) -> GossipEntry:
    port, secondary_port = node.tcp_port, node.tls_port
    if state.settings.tls_cluster:
        port, secondary_port = secondary_port, port
    return GossipEntry(
        node.node_id,
        node.ping_sent_ms // 1000,
        node.pong_received_ms // 1000,
        node.ip,
        port,
        node.bus_port,
        node.flags,
        secondary_port,
    )


def _extensions(state: ClusterState) -> Extensions:
    me = state.myself
    forgotten = [
        ForgottenNode(node_id, ttl_s) for node_id, ttl_s in state.blacklist.remaining_s(state.now_ms)
    ]
    return Extensions(me.hostname, me.human_nodename, tuple(forgotten), me.shard_id)


def _queue(state: ClusterState, link: Link, type_: MessageType, data: bytes) -> None:
    state.out.ready.sends.append((link.link_id, data))
    state.sent[type_] += 1
    state.sent_bytes[type_] += len(data)
