"""The decision logic of a single cluster node, without sockets. The test simulates the other nodes."""

from __future__ import annotations

import random
from dataclasses import asdict
from typing import Any

from pyredis_cluster.cluster import bitmap, wire
from pyredis_cluster.cluster.core import ClusterCore
from pyredis_cluster.cluster.messages import Body, Gossip, GossipEntry, Header, Message, decode
from pyredis_cluster.cluster.node import KnownNode
from pyredis_cluster.cluster.ready import Ready
from pyredis_cluster.cluster.settings import ClusterSettings
from pyredis_cluster.cluster.wire import MessageType
from pyredis_cluster.config.config import Config
from pyredis_cluster.deployment.configuration.directives import set_directives
from pyredis_cluster.server.cluster.settings import cluster_settings
from pyredis_cluster.version import directive_for

NOW_MS = 1_700_000_000_000
A, B, C, D = ("".join(letter * 40) for letter in "abcd")


class Bench:
    """The decision logic of a cluster node, with a clock that the test controls. `peer` adds known nodes."""

    def __init__(self, config: str = "", **settings: Any) -> None:
        self.now_ms = NOW_MS
        self.settings = ClusterSettings(port=7000, node_timeout_ms=1000)
        for name, value in settings.items():
            setattr(self.settings, name, value)
        self.keys: dict[int, int] = {}
        self.offset = 0
        self.core = ClusterCore(
            self.settings,
            random.Random(1),
            now_ms=lambda: self.now_ms,
            config=config,
            keys_in_slot=lambda slot: self.keys.get(slot, 0),
            repl_offset=lambda: self.offset,
        )
        self.state = self.core.state
        self.ready()

    def ready(self) -> Ready:
        return self.core.ready()

    def peer(
        self, node_id: str, *, slots: range | list[int] = range(0), epoch: int = 0, primary: str = ""
    ) -> KnownNode:
        """Create a known node with an open link to it."""
        node = self.state.create_node(wire.REPLICA if primary else wire.PRIMARY, node_id)
        node.ip, node.tcp_port, node.bus_port = "127.0.0.1", 7001, 17001
        node.config_epoch = epoch
        self.state.add_node(node)
        self.state.join_shard(node, node.shard_id)
        if primary:
            self.state.add_replica(self.state.nodes[primary], node)
        for slot in slots:
            self.state.add_slot(node, slot)
        link = self.state.open_link(node)
        link.connected = True
        self.ready()
        return node

    def hear(
        self, type_: MessageType, sender: str, body: Body = None, link_id: int | None = None, **fields: Any
    ) -> Ready:
        """Deliver a message from `sender`. Returns what the node then wants to do, such as sending a reply.

        `fields` belong to the message's header. Without `link_id`, `sender` opens a new link for the message.
        """
        if link_id is None:
            link_id = self.core.accept_link("127.0.0.1", "127.0.0.1")
        fields.setdefault("port", 7001)
        fields.setdefault("bus_port", 17001)
        if "slots" in fields:
            fields["slots"] = bitmap.from_slots(fields["slots"])
        if body is None and type_ in wire.GOSSIPING:
            body = Gossip()
        self.core.receive(link_id, Message(Header(type_, sender, **fields), body))
        return self.ready()

    def gossip(self, sender: str, about: str, flags: int, **fields: Any) -> Ready:
        """Deliver a PONG in which `sender` gossips about another node."""
        return self.hear(MessageType.PONG, sender, Gossip((entry(about, flags, **fields),)))

    def advance(self, duration_ms: int) -> Ready:
        """Advance the clock, run the node's periodic work once, and return what the node then wants to do."""
        self.now_ms += duration_ms
        self.core.tick()
        return self.ready()


def settings_of(version: str, directives: Any = ()) -> dict[str, Any]:
    """The arguments for `Bench` that make it emulate a version, such as `valkey-9.1`."""
    config = Config()
    set_directives(config, dict([directive_for(version)]) | dict(directives))
    return asdict(cluster_settings(config))


def entry(node_id: str, flags: int, **fields: Any) -> GossipEntry:
    values: dict[str, Any] = {
        "ip": "127.0.0.1",
        "port": 7001,
        "bus_port": 17001,
        "pong_received_s": 0,
        "secondary_port": 0,
    }
    values |= fields
    return GossipEntry(
        node_id,
        0,
        values["pong_received_s"],
        values["ip"],
        values["port"],
        values["bus_port"],
        flags,
        values["secondary_port"],
    )


def sent(ready: Ready) -> list[tuple[int, Message]]:
    """Decode the messages that the node wants to send. Each is returned with the id of its link."""
    return [(link_id, decode(data)) for link_id, data in ready.sends]


def types(ready: Ready) -> list[int]:
    return [message.header.type for _, message in sent(ready)]


def texts(ready: Ready) -> list[str]:
    return [line.text for line in ready.logs]


def is_suspected(node: KnownNode) -> bool:
    """`node.is_suspected` as a function, since type checkers assume that a property keeps its value."""
    return node.is_suspected


def is_failed(node: KnownNode) -> bool:
    """`node.is_failed` as a function, since type checkers assume that a property keeps its value."""
    return node.is_failed
