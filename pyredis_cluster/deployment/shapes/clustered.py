"""Starts, resets and changes the nodes of a cluster."""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Iterable, Sequence
from functools import partial
from typing import Final, NamedTuple

from pyredis_cluster.cluster.initial_config import initial_nodes_confs
from pyredis_cluster.deployment.cluster import founding, membership, promotion
from pyredis_cluster.deployment.cluster.atomic_migration import AtomicMigration
from pyredis_cluster.deployment.cluster.move_steps import (
    Location,
    has_imported_keys,
    learn_owner,
    require_idle_primary,
)
from pyredis_cluster.deployment.cluster.slot_migration import SlotMigration
from pyredis_cluster.deployment.cluster.slot_owners import find_slot_owner, group_by_owner, group_by_target
from pyredis_cluster.deployment.configuration.changes import NO_CHANGES, NodeChanges
from pyredis_cluster.deployment.data.snapshot import ClusterSnapshot, Data, has_same_owners
from pyredis_cluster.deployment.events.timeline import NodeObserver
from pyredis_cluster.deployment.node import LocalNode, get_cluster_driver, is_replica
from pyredis_cluster.deployment.node_host import MemberT, NodeHost
from pyredis_cluster.deployment.node_state import NodeState, Shard, collect_states, read_state
from pyredis_cluster.deployment.readiness import are_replicas_listed, are_serving, is_ready
from pyredis_cluster.deployment.shapes.base import Deployment
from pyredis_cluster.deployment.steps import run_step, try_step
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.execution.maintenance.replacement import Schedule
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.server.errors import MissingError, StateError, UnsupportedError

_ANNOUNCE_INTERVAL_S: Final = 1.0
"""How long the start waits before nodes announce their replication offsets again.

More frequent messages would slow a large cluster down.
"""


class ClusterDeployment(Deployment[MemberT]):
    """The nodes of a cluster, with operations such as failover and slot migration.

    At the start, `primary_count` nodes are primaries, and the rest are spread evenly among them as replicas.
    """

    _READY = "the cluster is ready"

    def __init__(self, node_host: NodeHost[MemberT], nodes: Sequence[MemberT], primary_count: int) -> None:
        super().__init__(node_host, nodes)
        self._primary_count = primary_count
        self._initial_nodes_conf: Sequence[str] = ()
        self._nodes_by_port = {node.port: node for node in nodes}
        """All nodes that the cluster has ever had, because a snapshot may bring a removed one back."""
        self.stale_keys: set[Location] = set()
        self._unfinished_migrations: list[AtomicMigration[MemberT]] = []
        """The atomic migrations that `half_migrate` has begun. Finished ones have no `pending_slots`."""

    async def _launch(self, nodes_conf: Sequence[str] = ()) -> None:
        """Start all nodes, and wait until they serve clients and list all replicas.

        If no node has a nodes.conf yet, first write the texts in `nodes_conf`, or by default those of a new
        cluster.
        """
        self.stale_keys.clear()
        self._unfinished_migrations.clear()
        await self._call_each(self.nodes, _prepare)
        is_new = all(await self._call_each(self.nodes, founding.is_new))
        if is_new:
            if not self._initial_nodes_conf:
                new_nodes = await self._call_each(self.nodes, founding.describe_new_node)
                self._initial_nodes_conf = initial_nodes_confs(
                    new_nodes, self._primary_count, self.node_host.random
                )
            for node, text in zip(self.nodes, nodes_conf or self._initial_nodes_conf, strict=True):
                await node.call(founding.write_nodes_conf, text)
        await self._call_each(self.nodes, founding.start_without_failure_detection, is_new)
        await self._call_each(self.nodes, founding.enable_failure_detection)
        await self._wait_during_start(are_serving, self.nodes)
        await until(self._announce_replicas, self.node_host.start_limit_s, "CLUSTER SLOTS shows all replicas")

    async def _announce_replicas(self) -> bool:
        """Try to make CLUSTER SLOTS list all replicas on all nodes, and return whether it does.

        A replica is only listed once the nodes know that its replication offset is above 0.
        """

        def replicas_list_themselves(states: Sequence[NodeState]) -> bool:
            return all(are_replicas_listed([state]) for state in states)

        with contextlib.suppress(TimeoutError):
            for condition in (replicas_list_themselves, are_replicas_listed):
                await self._call_each(self.nodes, founding.announce_offset)
                await self._wait_during_start(condition, self.nodes, _ANNOUNCE_INTERVAL_S)
            return True
        return False

    async def _clear_used_shards(self, shards: Sequence[Shard]) -> None:
        await promotion.allow_elections(self.nodes)
        await super()._clear_used_shards(shards)

    async def snapshot(self) -> ClusterSnapshot:
        """Copy all keys, and the roles and slots of the nodes. O(data).

        Raises RuntimeError if a node is down or the cluster is not ready.
        """
        async with self.operations.take_turn():
            if not await self._is_up_and_ready():
                raise StateError(
                    "cannot take a snapshot until the whole cluster is ready: start any stopped"
                    " nodes, and wait for the cluster to recover"
                )
            ports = tuple(node.port for node in self.nodes)
            self._nodes_by_port.update(zip(ports, self.nodes, strict=True))  # Nodes may have moved.
            nodes_conf = tuple(await self._call_each(self.nodes, _render_nodes_conf))
            data: list[Data | None] = []
            for node in self.nodes:
                data.append(None if await node.call(is_replica) else await run_step(node, LocalNode.snapshot))
        return ClusterSnapshot(ports, nodes_conf, tuple(data))

    async def _is_up_and_ready(self) -> bool:
        return self.running == self.nodes and is_ready(await collect_states(self.nodes))

    async def restore(self, snapshot: ClusterSnapshot) -> None:
        """Restore the data, roles and slots of a snapshot. If roles or slots differ, restart all nodes."""
        async with self.operations.take_turn():
            await self._restore(snapshot)

    async def _restore(self, snapshot: ClusterSnapshot) -> None:
        await self.heal()
        if not await self._has_topology_of(snapshot):
            self._require_temporary_nodes(
                "cannot restore a snapshot with different roles or slots, because that would delete their"
                " files"
            )
            known = [self._nodes_by_port[port] for port in snapshot.ports if port in self._nodes_by_port]
            if len(set(known)) == len(snapshot.ports):
                await self._set_nodes(known)
            elif (count := len(snapshot.ports)) != len(self.nodes):  # The snapshot is of another cluster.
                raise UnsupportedError(
                    f"cannot restore a snapshot of {count} nodes on a cluster of {len(self.nodes)}"
                )
            nodes_conf = snapshot.nodes_conf_at([node.port for node in self.nodes])
            await self._start_all(partial(self._launch, nodes_conf), forget=True)
        await promotion.allow_elections(self.nodes)
        for node, data in zip(self.nodes, snapshot.data, strict=True):
            if data is not None:
                await run_step(node, LocalNode.restore, data)
        await self._wait_for_replicas()

    async def _has_topology_of(self, snapshot: ClusterSnapshot) -> bool:
        """Return whether the cluster is ready, and has the same nodes, roles and slots as `snapshot`."""
        if tuple(node.port for node in self.nodes) != snapshot.ports:
            return False
        if not await self._is_up_and_ready():
            return False
        current_nodes_conf = await self._call_each(self.nodes, _render_nodes_conf)
        return all(map(has_same_owners, current_nodes_conf, snapshot.nodes_conf))

    async def primaries(self) -> list[MemberT]:
        """Return the running nodes that see themselves as primaries."""
        return [node for node in self.nodes if await node.query(is_replica) is False]

    @contextlib.asynccontextmanager
    async def _changing_cluster(self) -> AsyncIterator[None]:
        """Take a turn. Before and after the block, let the reachable nodes agree on roles and slots."""
        async with self.operations.take_turn(), self._explaining_timeouts():
            await self._settler.wait_for_agreement()
            yield
            await self._settler.wait_for_agreement()

    async def add_node(self, primary: MemberT | None = None, changes: NodeChanges = NO_CHANGES) -> MemberT:
        """Start a new node, and return it when the reachable nodes know it and its role.

        It becomes a replica of `primary` if that is given, or else a primary without slots. A replica may
        still be syncing on return. Raises RuntimeError if `primary`, or every node, is unreachable.
        """
        async with self._changing_cluster():
            reachable = await self._settler.find_reachable()
            others = list(reachable)
            neighbor = primary or min(others or self.nodes, key=lambda other: len(other.cuts.troubles))
            await self._settler.require_reachable(neighbor)
            if primary is not None and await primary.call(is_replica):
                raise CommandError("ERR I can only replicate a master, not a replica.")
            node = await self._start_new_node(neighbor, changes)
            self._nodes_by_port[node.port] = node
            if primary is None:
                # A replica may not have received the latest functions yet.
                source = next((other for other in others if reachable[other].slot_count), neighbor)
                await membership.copy_functions(source, node)
            await membership.introduce(node, others)
            if primary is not None:
                await node.call(membership.replicate, await primary.call(membership.get_node_id))
        return node

    async def remove_node(self, node: MemberT) -> None:
        """Kill a node, and make the reachable nodes forget it. The others forget it when they are back.

        Raises UnsupportedError if it is a primary with slots or replicas, or if no reachable node knows it.
        """
        async with self._changing_cluster():
            others = [other for other in await self._settler.find_reachable() if other is not node]
            records = list(filter(None, await self._call_each(others, _look_up_node, node.port)))
            if not records:
                raise UnsupportedError(
                    "cannot remove the node: no other reachable node lists it in CLUSTER NODES. Start"
                    " or reconnect the other nodes first"
                )
            if any(record.is_needed for record in records):
                raise UnsupportedError(
                    "a primary with slots or replicas cannot be removed: move its slots and remove"
                    " its replicas first"
                )
            if await node.query(has_imported_keys):
                raise UnsupportedError(
                    "the node has keys of a half-migrated slot: finish that move, and move the slot away"
                )
            await self._kill_and_remove(node)
            self._settler.removed.update(record.node_id for record in records)

    async def replace_node(self, node: MemberT, schedule: Schedule) -> tuple[MemberT, int]:
        """Replace a node with a new one, which takes over its role and its position in `nodes`.

        Returns the new node, and the number of client connections that had to be closed. Raises RuntimeError
        if the node or its primary is unreachable.
        """
        self._require_temporary_nodes(
            "cannot be added or replaced, because the directory stores a fixed list of ports"
        )
        if self.endpoint is None:
            await node.call(membership.require_notifications)
        async with self._changing_cluster():
            await self._settler.require_reachable(node)
            state = await node.call(read_state)
            primaries = [other for other in self.nodes if (other.host, other.port) == state.primary]
            await self._settler.require_reachable(*primaries)
            changes = NodeChanges(self._changer.get_overrides(node).directives)
            successor, closed_count = await membership.replace_in_cluster(
                node, self.nodes, partial(self.add_node, changes=changes), schedule
            )
            self._settler.removed.add(state.node_id)
            self.nodes.remove(successor)
            await self._set_nodes([successor if other is node else other for other in self.nodes])
        return successor, closed_count

    async def fail_over(self, replica: MemberT | None, *, force: bool, limit_s: float) -> None:
        """Promote `replica` with CLUSTER FAILOVER, and wait until the reachable nodes know the new roles."""
        if replica is None:
            raise UnsupportedError("to fail over in a cluster, specify the replica to promote")
        async with self._explaining_timeouts():
            await promotion.promote(replica, force=force, limit_s=limit_s, nodes=self.nodes)

    async def next_owner(self, slot: int) -> MemberT:
        """Return the primary to which a slot should move if the user names no target.

        If the slot is already migrating, that is the target of this migration. Otherwise it is the primary
        that follows the slot's owner in `nodes`. Raises MissingError if there is no owner or no other
        primary.
        """
        primaries = await self.primaries()
        owner = await find_slot_owner(slot, primaries)
        if len(primaries) == 1:
            raise MissingError("there is no other primary that could take over the slot")
        for migration in self._unfinished_migrations:
            if slot in migration.pending_slots:
                return migration.target
        next_primary = primaries[(primaries.index(owner) + 1) % len(primaries)]
        return next(iter(await group_by_target([slot], primaries)), next_primary)

    async def move_slots(self, slots: Iterable[int], to: MemberT, *, atomic: bool) -> None:
        """Move slots with all their keys to the primary `to`, and wait until the reachable nodes know that.

        Raises MissingError if a slot has no running owner, and the errors of `SlotMigration.move_keys`.
        """
        slots = list(dict.fromkeys(slots))
        async with self.operations.take_turn():
            try:
                await self._hold_slot_events(on=len(slots) > 1)
                async with self._changing_cluster():
                    primaries = await self._prepare_move(slots, to)
                    await self._finish_atomic_migrations(slots, primaries)
                    await self._move(slots, to, primaries, atomic=atomic)
            finally:
                await self._hold_slot_events(on=False)

    async def _hold_slot_events(self, *, on: bool) -> None:
        """Let each node report what happens to its slots only once, when this is turned off again."""
        for node in self.nodes:
            await node.query(partial(_hold_slot_events, on=on))

    async def half_migrate(
        self, slot: int, to: MemberT, part: float, *, atomic: bool
    ) -> SlotMigration[MemberT]:
        """Move the share `part` of a slot's keys to the primary `to`, and return the unfinished migration."""
        async with self.operations.take_turn():
            source = await find_slot_owner(slot, await self._prepare_move([slot], to))
            kind = AtomicMigration if atomic else SlotMigration
            migration = kind(self, [slot], source, to)
            await migration.move_keys(part)
            if isinstance(migration, AtomicMigration):
                self._unfinished_migrations.append(migration)
            return migration

    async def _prepare_move(self, slots: Sequence[int], to: MemberT) -> list[MemberT]:
        """Check the nodes, finish the moves of `slots` to other primaries, and return those to notify."""
        primaries = await self.primaries()
        involved = [to, *await group_by_owner(slots, primaries)]
        if await to.call(is_replica):
            raise CommandError("ERR Target node is not a master")
        for node in involved:
            await run_step(node, require_idle_primary)
        reachable = await self._settler.find_reachable()
        primaries = [node for node in primaries if node in involved or node in reachable]

        incoming = await group_by_target(slots, primaries)
        # A node that is importing ignores a failover of its source, and then considers the cluster down.
        for node, its_slots in incoming.items():
            for owner, owned in (await group_by_owner(its_slots, primaries)).items():
                await run_step(node, learn_owner, owned, await owner.call(membership.get_node_id))
        for node, its_slots in incoming.items():
            if node is not to:  # Otherwise clients would no longer find the keys that it has received.
                await self._move(its_slots, node, primaries, atomic=False)
        return primaries

    async def _move(self, slots: list[int], to: MemberT, primaries: list[MemberT], *, atomic: bool) -> None:
        kind = AtomicMigration if atomic else SlotMigration
        for source, owned in (await group_by_owner(slots, primaries)).items():
            if source is not to:
                await kind(self, owned, source, to).move_all()
        if not atomic:
            for node in primaries:  # An interrupted move may have left the slots open on any of them.
                await try_step(node, learn_owner, slots, await to.call(membership.get_node_id))

    async def _finish_atomic_migrations(self, slots: Sequence[int], primaries: list[MemberT]) -> None:
        """Finish the atomic migrations of these slots that `half_migrate` has left open."""
        for unfinished in self._unfinished_migrations:
            if not set(slots).isdisjoint(unfinished.pending_slots):
                try:
                    await unfinished.finish()
                except CommandError:
                    # If a failover has broken the migration, the slots are moved anew.
                    if unfinished.source in primaries and unfinished.target in primaries:
                        raise


def _prepare(node: LocalNode) -> None:
    node.prepare()


def _hold_slot_events(node: LocalNode, on: bool) -> None:
    if isinstance(observer := node.server.state.observer, NodeObserver):
        observer.is_moving_slots = on
        observer.cluster_changed()


def _render_nodes_conf(node: LocalNode) -> str:
    return get_cluster_driver(node).core.config_text()


class _NodeRecord(NamedTuple):
    """What one node knows about another."""

    node_id: str
    is_needed: bool
    """Whether it has slots, or replicas that have no other primary to follow."""


def _look_up_node(node: LocalNode, port: int) -> _NodeRecord | None:
    """Return what `node` knows about the node on `port`, or None if it knows no such node."""
    peers = get_cluster_driver(node).core.state.nodes.values()
    for known in peers:
        if port in (known.tcp_port, known.tls_port):
            # A replica that has missed a failover is still listed with its former primary.
            has_successor = any(peer.slot_count and peer.shard_id == known.shard_id for peer in peers)
            has_replicas = known.is_primary and bool(known.replicas) and not has_successor
            return _NodeRecord(known.node_id, is_needed=known.slot_count > 0 or has_replicas)
    return None
