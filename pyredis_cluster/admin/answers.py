"""The questions that `status` asks each node, and a node's answers."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.errors import ReplyError
from pyredis_cluster.admin.link import Link, Reply
from pyredis_cluster.admin.live import info_field, keys_by_database, text_of
from pyredis_cluster.admin.topology import Node, parse_nodes, signature

RULES = ("cluster-node-timeout", "cluster-replica-validity-factor", "repl-ping-replica-period")
"""The directives in `Answers.directives`."""
_SLOTS_COUNTED = 8


@dataclass(frozen=True, slots=True)
class Answers:
    """One node's replies to INFO, CLUSTER INFO and CLUSTER NODES.

    `itself` is the line about this node in its own reply to CLUSTER NODES. Only that line shows which slots
    the node is migrating or importing. `itself` is None for a server outside a cluster.
    """

    info: str
    cluster_info: str = ""
    itself: Node | None = None
    view: tuple[tuple[str, tuple[int, ...]], ...] = ()
    """The owner of each slot as this node sees it."""
    nodes: tuple[Node, ...] = ()
    directives: Mapping[str, str] = field(default_factory=dict)
    """The directives that decide about failovers; empty if the node refuses CONFIG GET."""
    key_counts: Mapping[int, int] = field(default_factory=dict)
    """For some of the node's open slots, the number of its keys in them."""
    watched: tuple[Mapping[str, str], ...] = ()
    """A sentinel's entries for its first primary, and then for that primary's replicas and sentinels."""

    def text(self, name: str) -> str:
        """The value of a field of INFO; empty if there is none."""
        return info_field(self.info, name)

    def number(self, name: str) -> int:
        """The value of a field of INFO as a number; 0 if the field is missing or has no whole number."""
        value = self.text(name)
        return int(value) if value.lstrip("-").isdecimal() else 0

    @property
    def keys(self) -> int:
        """The number of keys that the node has in all databases."""
        return sum(keys_by_database(self.info).values())

    @property
    def is_sentinel(self) -> bool:
        """Whether the server is a sentinel."""
        # In Valkey, the field `redis_mode` is called `server_mode`.
        return "sentinel" in (self.text("redis_mode"), self.text("server_mode"))

    @property
    def primary_address(self) -> Address | None:
        """The address of the server's primary; None unless it is a replica."""
        is_replica = self.text("role") == "slave" and self.text("master_host")
        return Address(self.text("master_host"), self.number("master_port"), 0) if is_replica else None

    @property
    def replica_addresses(self) -> list[Address]:
        """The addresses of the replicas that are connected to the server."""
        addresses = []
        for line in self.info.splitlines():
            name, _, fields = line.partition(":")
            if name.startswith("slave") and name[5:].isdecimal():
                found = dict(part.partition("=")[::2] for part in fields.split(","))
                addresses.append(Address(found["ip"], int(found["port"]), 0))
        return addresses


def ask(link: Link, *, with_directives: bool = True) -> Answers:
    """Query the state of a node, a server or a sentinel. Raises UnreachableError, ReplyError, AdminError."""
    info, nodes_reply, cluster_info = link.call_all([("INFO",), ("CLUSTER", "NODES"), ("CLUSTER", "INFO")])
    if isinstance(info, ReplyError):
        raise info
    text = text_of(info)
    if isinstance(nodes_reply, ReplyError):
        if info_field(text, "cluster_enabled") == "1":
            raise nodes_reply
        return Answers(text, watched=_watched(link) if Answers(text).is_sentinel else ())
    nodes = parse_nodes(text_of(nodes_reply))
    itself = next((node for node in nodes if node.is_myself), None)
    # Before Redis 7, CONFIG GET takes only one name.
    pairs = link.call_all([("CONFIG", "GET", name) for name in RULES]) if with_directives else []
    return Answers(
        text,
        "" if isinstance(cluster_info, ReplyError) else text_of(cluster_info),
        itself,
        tuple([(node_id, tuple(slots)) for node_id, slots in signature(nodes)]),
        tuple(nodes),
        {name: value for pair in pairs for name, value in _fields(pair).items()},
        _key_counts(link, itself) if itself is not None else {},
    )


def _key_counts(link: Link, node: Node) -> dict[int, int]:
    slots = sorted({*node.migrating, *node.importing})[:_SLOTS_COUNTED]
    counts = link.call_all([("CLUSTER", "COUNTKEYSINSLOT", slot) for slot in slots]) if slots else []
    return {slot: count for slot, count in zip(slots, counts, strict=True) if isinstance(count, int)}


def _watched(link: Link) -> tuple[dict[str, str], ...]:
    primaries = entries_of(link.call_all([("SENTINEL", "MASTERS")])[0])
    if not primaries:
        return ()
    name = primaries[0]["name"]
    replicas, sentinels = link.call_all([("SENTINEL", "REPLICAS", name), ("SENTINEL", "SENTINELS", name)])
    return (primaries[0], *entries_of(replicas), *entries_of(sentinels))


def entries_of(reply: Reply) -> list[dict[str, str]]:
    """The fields of each instance in a reply to SENTINEL; none if the reply is an error."""
    return [_fields(each) for each in reply] if isinstance(reply, list) else []


def _fields(reply: Reply) -> dict[str, str]:
    """The names and values that alternate in a reply; none if the reply is an error."""
    words = [text_of(word) for word in reply] if isinstance(reply, list) else []
    return dict(zip(words[::2], words[1::2], strict=False))
