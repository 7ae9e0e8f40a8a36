"""Works out the shards of a stopped cluster from the nodes.conf files of its nodes."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from pyredis_cluster.deployment.saved_data.conf_files import NodeLine
from pyredis_cluster.deployment.saved_data.server import SavedServer, Shards


class SavedCluster:
    """The newest view that the files of these `servers` give. Those without a nodes.conf are ignored."""

    def __init__(self, servers: Iterable[SavedServer]) -> None:
        self.nodes = {server: server.nodes_conf for server in servers if server.nodes_conf is not None}
        # A node knows best about itself. About a missing node, the view with the highest epoch is the newest.
        hearsay = [line for conf in self.nodes.values() for line in conf.others]
        self.lines = {line.node_id: line for line in sorted(hearsay, key=lambda line: line.epoch)}
        for server in sorted(self.nodes, key=lambda server: bool(server.data_files)):
            myself = self.nodes[server].myself
            self.lines[myself.node_id] = myself
        self.owners: dict[int, NodeLine] = {}
        for line in sorted(self.lines.values(), key=lambda line: line.epoch):
            self.owners.update(dict.fromkeys(line.slots, line))

    def find_successors(self, node: NodeLine) -> set[str]:
        """Return the ids of the nodes that have taken all slots of `node`; none if it still has a slot."""
        # A primary that was down during a failover still claims its slots, but with an older epoch.
        owner_ids = {self.owners[slot].node_id for slot in node.slots if slot in self.owners}
        return set() if node.node_id in owner_ids else owner_ids

    def find_primary_id(self, node: NodeLine) -> str:
        """Return the id of the primary whose data `node` will have. Empty if replicas form a cycle."""
        for _ in self.lines:
            next_id = min(self.find_successors(node), default=node.shard)
            if next_id == node.node_id or next_id not in self.lines:
                return next_id
            node = self.lines[next_id]
        return ""

    def find_shards(self) -> Shards:
        """Return the primaries with the nodes that will copy them, which include former primaries."""
        primary_ids = {server: self.find_primary_id(conf.myself) for server, conf in self.nodes.items()}
        shards: Shards = {}
        for server, conf in self.nodes.items():
            node_id = conf.myself.node_id
            if primary_ids[server] == node_id:
                members = [other for other in self.nodes if primary_ids[other] == node_id]
                shards[server] = [other for other in members if other is not server]
        return shards


def find_copying_nodes(servers: Sequence[SavedServer]) -> Shards:
    """Return the shards of `up`, also those whose primary has lost its id. Its replicas still copy it."""
    cluster = SavedCluster(servers)
    shards = cluster.find_shards()
    grouped = set(shards).union(*shards.values())
    by_port = {server.port: server for server in servers}
    for server, conf in cluster.nodes.items():
        line = cluster.lines.get(conf.myself.shard)
        if server not in grouped and line is not None and line.port in by_port:
            shards.setdefault(by_port[line.port], []).append(server)
    return shards
