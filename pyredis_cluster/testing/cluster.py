"""A cluster in the test's own process."""

from __future__ import annotations

import inspect
from collections.abc import Hashable, Iterable, Mapping, Sequence
from functools import cache
from typing import TYPE_CHECKING, Any, cast

from pyredis_cluster.cluster.initial_config import NewNode, initial_nodes_confs
from pyredis_cluster.cluster.wire import BUS_PORT_OFFSET
from pyredis_cluster.execution.maintenance.replacement import Schedule
from pyredis_cluster.server.groups.local_cluster import LocalCluster
from pyredis_cluster.server.groups.server_group import cut
from pyredis_cluster.testing.blocking import BlockingCluster
from pyredis_cluster.testing.cluster_node import ClusterNode, slot_of
from pyredis_cluster.testing.hosted import Hosted
from pyredis_cluster.testing.loop_thread import SHARED
from pyredis_cluster.testing.membership import introduce, promote, replace_in_cluster
from pyredis_cluster.testing.node import Surroundings, until
from pyredis_cluster.testing.obstacles import (
    View,
    are_caught_up,
    explained,
    first_view,
    is_ready,
    is_unchanged,
)
from pyredis_cluster.testing.settings import (
    DirectiveValue,
    set_password_of_replicas,
    with_version,
)
from pyredis_cluster.testing.slot_migration import SlotMigration, owner_of, whole_owner
from pyredis_cluster.testing.snapshot import ClusterSnapshot, has_same_owners

if TYPE_CHECKING:
    from redis.asyncio import RedisCluster
    from redis.asyncio.cluster import ClusterNode as StartupNode

_NOT_TO_SET = {
    "dir": "its files are in memory",
    "port": "there is `ports` for them",
    "cluster-enabled": "it is one",
}
_COMPLAINTS_SHOWN = 10
_CAUGHT_UP_S = 30.0
_REFRESH_INTERVAL = "topology_refresh_min_interval"


@cache
def _has_refresh_interval(client_type: Any) -> bool:
    return _REFRESH_INTERVAL in inspect.signature(client_type).parameters


class Cluster(Hosted[ClusterNode]):
    """A cluster of primaries and replicas, which serves all slots when the `with` block begins.

        async with Cluster(primaries=3, replicas_per_primary=1) as cluster:
            client = cluster.client()
            cluster.primaries[0].kill()
            await cluster.wait_ready()

    Outside a running event loop write `with`: `cluster` is then a `BlockingCluster`, whose methods need no
    `await`.

    `config` has directives of redis.conf for all nodes. `node_timeout_ms` is `cluster-node-timeout`: how long
    a node may be silent before the others consider it failed. `nodes` and `ports` list the primaries first,
    then the first replica of each primary, then the second replicas. Random decisions inside the nodes follow
    from `seed`. With `tls`, clients, replicas and the cluster bus use TLS only, and `client` has a
    certificate (`pip install 'pyredis-cluster[tls]'`).

    `redis_version="8.6"` or `valkey_version="9.1"` chooses the server to emulate; the default is Redis 7.2.
    `modules="json,search"`, `"all"` or `"none"` chooses its modules; by default only Redis 8 has them.

    Raises ValueError for impossible numbers of nodes or ports, for a directive that does not exist, and for
    the directives `dir`, `port` and `cluster-enabled`. The `with` block raises ValueError for a refused value
    of a directive, StartError if a node cannot start, and TimeoutError if the cluster is not ready in time.
    """

    def __init__(
        self,
        *,
        primaries: int = 3,
        replicas_per_primary: int = 1,
        node_timeout_ms: int = 15_000,
        config: Mapping[str, DirectiveValue] | None = None,
        ports: Sequence[int] | None = None,
        seed: int | None = None,
        tls: bool = False,
        redis_version: str | None = None,
        valkey_version: str | None = None,
        modules: str | None = None,
    ) -> None:
        if primaries < 1 or replicas_per_primary < 0:
            raise ValueError("a cluster has a primary at least, and no less than 0 replicas for each")
        directives = with_version(config, redis_version, valkey_version, modules)
        for name, reason in _NOT_TO_SET.items():
            if name in directives:
                raise ValueError(f"{name} of a cluster cannot be set: {reason}")
        super().__init__(
            primaries * (1 + replicas_per_primary), ports=ports, seed=seed, with_bus=True, tls=tls
        )
        self._primary_count = primaries
        self._ports_had: set[int] = set()
        self._first_nodes: tuple[ClusterNode, ...] = ()
        self._nodes_conf: list[str] = []
        self._first_view: View = {}
        self._directives: dict[str, DirectiveValue] = {
            "cluster-enabled": True,
            "cluster-node-timeout": node_timeout_ms,
            "databases": 1,
            # All replicas are started together, so a full sync need not wait for more of them to connect.
            "repl-diskless-sync-delay": 0,
            **directives,
        }
        set_password_of_replicas(self._directives)

    async def _make(self, surroundings: Surroundings, ports: Sequence[int]) -> None:
        self._ports_had.update(ports)
        self.nodes = [ClusterNode(surroundings, port, self._directives) for port in ports]
        self._first_nodes = tuple(self.nodes)
        self._nodes_conf = initial_nodes_confs(
            [self._new_node(node) for node in self.nodes],
            self._primary_count,
            surroundings.random,
        )
        await self._begin(self._nodes_conf)
        self._first_view = first_view(self.nodes[0])

    def _new_node(self, node: ClusterNode) -> NewNode:
        port, tls_port = (0, node.port) if self._tls else (node.port, 0)
        return NewNode(node.host, port, node.port + BUS_PORT_OFFSET, tls_port)

    async def _begin(self, nodes_conf: Sequence[str]) -> None:
        """Start all nodes with these nodes.conf files. Raises StartError and TimeoutError."""
        local = LocalCluster([node.prepare() for node in self.nodes], nodes_conf=nodes_conf)
        await local.start()
        try:
            await local.wait_until_ready()
        except TimeoutError as error:
            # Add the latest warnings from the logs to the error. Most likely the configuration keeps replicas
            # from connecting to their primaries, and the logs say why.
            complaints = [line for line in self.surroundings.log if " # " in line][-_COMPLAINTS_SHOWN:]
            raise TimeoutError("\n".join(["the cluster was not ready in time", *complaints])) from error

    async def reset(self) -> None:
        """Return to the state after the start: the original nodes, roles and slots, without data and faults.

        This takes milliseconds and keeps the connections of clients if roles and slots have not changed and
        time was not moved. Otherwise all nodes are started again. Raises StartError and TimeoutError if that
        fails.
        """
        for node in self.nodes:
            if node not in self._first_nodes:
                node.kill()
        self.nodes = list(self._first_nodes)
        self.heal()
        if self._is_as_at_first():
            for node in self.nodes:
                node.clear()
            await until(self._is_caught_up, _CAUGHT_UP_S, "the replicas have caught up")
        else:
            for node in self.nodes:
                node.forget()
            self.surroundings.set_time_back()
            await self._begin(self._nodes_conf)
        self.surroundings.timeline.begin()

    def snapshot(self) -> ClusterSnapshot:
        """Copy all keys with their remaining time to live, and the roles and slots of the nodes. O(data).

        Pass the result to `restore`. Raises RuntimeError unless all nodes run and agree (see `wait_ready`).
        """
        if not all(node.is_up for node in self.nodes) or not self._is_ready():
            raise RuntimeError("there is no snapshot of a cluster that is not whole: wait until it is ready")
        return ClusterSnapshot(
            tuple(node.port for node in self.nodes),
            tuple(node.core.config_text() for node in self.nodes),
            tuple(None if node.is_replica else node.snapshot() for node in self.nodes),
        )

    async def restore(self, snapshot: ClusterSnapshot) -> None:
        """Return to the data, roles and slots of a snapshot, without faults and with replicas in sync.

        O(data), and fastest if roles and slots are still the same. Otherwise all nodes are started again, and
        clients have to connect again. The snapshot may come from another cluster with the same number of
        nodes. The configuration and the servers' time are not changed. Raises ValueError for a snapshot with
        another number of nodes, and TimeoutError if the nodes are not in sync in time.
        """
        self.heal()
        if not self._is_as_of(snapshot):
            self._take_nodes_of(snapshot)
            for node in self.nodes:
                node.forget()
            await self._begin(snapshot.nodes_conf_at([node.port for node in self.nodes]))
        for node, data in zip(self.nodes, snapshot.data, strict=True):
            if data is not None:
                node.restore(data)
        await until(self._is_caught_up, _CAUGHT_UP_S, "the replicas have caught up")

    def _is_as_of(self, snapshot: ClusterSnapshot) -> bool:
        return (
            tuple(node.port for node in self.nodes) == snapshot.ports
            and all(node.is_up for node in self.nodes)
            and self._is_ready()
            and all(
                has_same_owners(node.core.config_text(), text)
                for node, text in zip(self.nodes, snapshot.nodes_conf, strict=True)
            )
        )

    def _take_nodes_of(self, snapshot: ClusterSnapshot) -> None:
        """Use the nodes that the cluster had when the snapshot was taken.

        If the snapshot is from another cluster, keep the present nodes. Raises ValueError if that cluster had
        another number of nodes.
        """
        known = {node.port: node for node in self.nodes}
        if not self._ports_had.issuperset(snapshot.ports):
            if len(known) != len(snapshot.ports):
                raise ValueError(f"a cluster of {len(snapshot.ports)} nodes cannot be had on {len(known)}")
            return
        for node in self.nodes:
            node.kill()
        self.nodes = [
            known.get(port) or ClusterNode(self.surroundings, port, self._directives)
            for port in snapshot.ports
        ]

    def _is_as_at_first(self) -> bool:
        return not self.surroundings.is_time_moved and all(
            node.is_up and is_unchanged(node, self._first_view) for node in self.nodes
        )

    def _is_caught_up(self) -> bool:
        return are_caught_up(self.nodes)

    async def __aenter__(self) -> Cluster:
        await self.start()
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.stop()

    def __enter__(self) -> BlockingCluster:
        SHARED.start(self)
        return BlockingCluster(self, SHARED)

    @property
    def primaries(self) -> list[ClusterNode]:
        """The nodes that run and see themselves as primaries."""
        return [node for node in self.nodes if node.is_up and not node.is_replica]

    @property
    def replicas(self) -> list[ClusterNode]:
        """The nodes that run and see themselves as replicas."""
        return [node for node in self.nodes if node.is_replica]

    def node_for(self, key: str | bytes | int) -> ClusterNode:
        """Return the primary that owns the slot of a key.

        `key` is a key, or the number of a slot. Raises LookupError if no running node owns the slot, and
        ValueError for a number that is not a slot.
        """
        return owner_of(slot_of(key), self.primaries)

    def replicas_for(self, key: str | bytes | int) -> list[ClusterNode]:
        """Return the running replicas of the primary that owns the slot of a key.

        `key` is a key, or the number of a slot. Raises LookupError if no running node owns the slot, and
        ValueError for a number that is not a slot.
        """
        primary_id = self.node_for(key).node_id
        return [node for node in self.replicas if node.primary_id == primary_id]

    @property
    def addresses(self) -> list[tuple[str, int]]:
        """The host and port of every node, for clients of any kind."""
        return [(node.host, node.port) for node in self.nodes]

    @property
    def url(self) -> str:
        """The URL of the first node, with the password if there is one."""
        return self.nodes[0].url

    @property
    def startup_nodes(self) -> list[StartupNode]:
        """All nodes in the form that the asynchronous `RedisCluster` of redis-py takes."""
        from redis.asyncio.cluster import ClusterNode as StartupNode

        return [StartupNode(host, port) for host, port in self.addresses]

    def client(self, **options: Any) -> RedisCluster:
        """An asynchronous redis-py client of the cluster.

        Takes the options of `redis.asyncio.RedisCluster`. The password is set already.
        """
        from redis.asyncio import RedisCluster

        return RedisCluster(startup_nodes=self.startup_nodes, **self.client_options(RedisCluster, options))

    def client_options(self, client_type: type[object], options: Mapping[str, Any]) -> dict[str, Any]:
        """Add the password, certificates and refresh interval to the options of a redis-py cluster client.

        Options that are given stay as they are. From version 8.2 on, redis-py asks for the owners of slots at
        most once a second of real time. That is too slow for tests that advance the servers' clock, so these
        options make the client ask after every error, as older versions of redis-py do.
        """
        needed: dict[str, Any] = {}
        if _has_refresh_interval(cast(Hashable, client_type)):
            needed[_REFRESH_INTERVAL] = 0
        return {**needed, **self.nodes[0].client_options(options)}

    async def add_node(self, *, replica_of: ClusterNode | None = None) -> ClusterNode:
        """Start another node and introduce it to all others. Returns the node.

        The new node is a primary without slots, or a replica of the node `replica_of`. Such a replica may
        still be copying the data (see `wait_ready`). Raises StartError, TimeoutError, and CommandError if
        `replica_of` is not a primary.
        """
        node = ClusterNode(self.surroundings, self._free_ports(1)[0], self._directives)
        self._ports_had.add(node.port)
        self.nodes.append(node)
        await node.start()
        await introduce(node, [other for other in self.nodes if other.is_up and other is not node])
        if replica_of is not None:
            node.cluster.replicate(replica_of.node_id)
            node.cluster.announce()
        return node

    async def replace_node(self, node: ClusterNode, *, pause_s: float = 0, grace_s: int = 5) -> ClusterNode:
        """Replace a node by a new one on another port, with maintenance notifications. Returns the new node.

        The new node copies the data and takes the role of `node`, and its place in `nodes`. Writes are paused
        for `pause_s` seconds. `node` is stopped when its clients have disconnected, or after `grace_s`
        seconds. Raises CommandError if the directive `maint-notifications` is off, RuntimeError if the node
        is down, and TimeoutError.
        """
        successor, _ = await self._replace(node, Schedule(round(1000 * pause_s), grace_s))
        return successor

    async def _replace(self, node: ClusterNode, schedule: Schedule) -> tuple[ClusterNode, int]:
        successor, closed = await replace_in_cluster(node, self.nodes, self.add_node, schedule)
        self.nodes.remove(successor)
        self.nodes[self.nodes.index(node)] = successor
        return successor, closed

    async def move_slots(self, slots: Iterable[int], to: ClusterNode, *, atomic: bool = False) -> None:
        """Move slots, given by their numbers, with all their keys to the primary `to`.

        If a slot is already migrating to that primary, the migration is finished. Raises LookupError for a
        slot that no running node owns, ValueError for a number that is not a slot, CommandError if `to` is
        not a primary, and `redis.ResponseError` or `redis.ConnectionError` if keys cannot be moved.

        With `atomic`, the slots move by the atomic slot migration of Redis 8.4 or Valkey 9, so clients get no
        ASK. That raises ValueError for older versions, and CommandError if a migration is refused or fails.
        """
        if atomic:
            from pyredis_cluster.testing.atomic_migration import move_atomically, share_secret

            share_secret(self.nodes)
            await move_atomically({slot: self.node_for(slot) for slot in slots}, to, self.primaries)
            return
        for slot in slots:
            source = await whole_owner(slot_of(slot), to, self.primaries, SlotMigration)
            if source is not to:
                migration = SlotMigration(slot, source, to)
                migration.open()
                await migration.finish(self.primaries)

    async def half_migrate(
        self,
        slot: str | bytes | int,
        to: ClusterNode | None = None,
        *,
        moved: float = 0.5,
        atomic: bool = False,
    ) -> SlotMigration:
        """Begin to migrate a slot to another primary, and stop when a part of its keys has moved.

        `slot` is the number of a slot, or a key in it. `moved` is the share of the keys to move, from 0 to 1.
        Keys move in the order of their names to the primary `to`, by default to the next one in `primaries`.
        Until `finish` is called on the result, the source answers ASK for keys that it no longer has, and
        TRYAGAIN for requests with several keys of which some have moved.

        With `atomic` (see `move_slots`), the target gets a hidden copy of all keys, whatever `moved` is, and
        the source serves the slot as usual until `finish`.

        Raises LookupError if no running node owns the slot, ValueError for a number that is not a slot,
        CommandError if `to` is not another primary, and `redis.ResponseError` or `redis.ConnectionError` if
        keys cannot be moved.
        """
        number = slot_of(slot)
        source = self.node_for(number)
        if to is None:
            primaries = self.primaries
            to = primaries[(primaries.index(source) + 1) % len(primaries)]
        source = await whole_owner(number, to, self.primaries, SlotMigration)
        if atomic:
            from pyredis_cluster.testing.atomic_migration import AtomicMigration, share_secret

            share_secret(self.nodes)
            migration: SlotMigration = AtomicMigration([number], source, to)
        else:
            migration = SlotMigration(number, source, to)
        migration.open()
        await migration.move_keys(moved)
        return migration

    def partition(
        self, some: Iterable[ClusterNode], others: Iterable[ClusterNode], *, one_way: bool = False
    ) -> None:
        """Let no data pass between two groups of nodes, neither on the cluster bus nor in replication.

        With `one_way` only data from `some` to `others` is held back. As in a network that loses every
        packet, connections stay open, and what was sent arrives after `heal`. Clients still reach all nodes.
        """
        cut(list(some), list(others), one_way=one_way)

    async def fail_over(self, replica: ClusterNode, *, force: bool = False, limit_s: float = 60.0) -> None:
        """Let a replica take over from its primary (CLUSTER FAILOVER), and wait until it is a primary.

        With `force`, the old primary takes no part in this, so it may be down. Raises CommandError if the
        node refuses, for example because it is a primary, RuntimeError if it is down, and TimeoutError after
        `limit_s` seconds.
        """
        await promote(replica, force=force, limit_s=limit_s)

    async def wait_ready(self, limit_s: float = 60.0) -> None:
        """Wait until the running nodes agree on roles, all slots are served, and all replicas are in sync.

        Paused nodes are ignored. Raises TimeoutError, which names the reason, if that takes longer than
        `limit_s` seconds.
        """
        try:
            await until(self._is_ready, limit_s, "the cluster is ready")
        except TimeoutError as error:
            raise explained(error, self.nodes) from None

    def _is_ready(self) -> bool:
        return is_ready(self.nodes)
