"""A cluster."""

from __future__ import annotations

import contextlib
import copy
from collections.abc import Iterable, Sequence
from functools import partial
from typing import Any, Final

from pyredis_cluster.cluster.initial_config import initial_nodes_confs
from pyredis_cluster.deployment.cluster import founding, membership
from pyredis_cluster.deployment.cluster.slot_migration import (
    MigrationSteps,
    begun_target,
    owner_of,
    whole_owner,
)
from pyredis_cluster.deployment.data.snapshot import ClusterSnapshot, has_same_owners
from pyredis_cluster.deployment.node import LocalNode, driver_of, is_replica
from pyredis_cluster.deployment.node_host import MemberT, NodeHost
from pyredis_cluster.deployment.readiness import State, View, are_serving, are_shown, state_of
from pyredis_cluster.deployment.shapes.single import Deployment
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.execution.maintenance.replacement import Schedule
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.server.errors import MissingError, StateError, UnsupportedError

_ANNOUNCE_S: Final = 1.0
"""The pause between two announcements at the start. More messages would slow a large cluster down."""


class Clustered(Deployment[MemberT]):
    """In a new cluster, the first nodes are primaries, and the others their replicas, spread evenly."""

    def __init__(self, node_host: NodeHost[MemberT], nodes: Sequence[MemberT], primary_count: int) -> None:
        super().__init__(node_host, nodes)
        self._primary_count = primary_count
        self._first_nodes_conf: Sequence[str] = ()
        self._first_view: View = {}
        self._by_port = {node.port: node for node in nodes}
        """All nodes that the cluster has had, since a snapshot may bring one back."""
        self._held: list[Any] = []
        """The atomic migrations that `half_migrate` has begun."""
        self.is_half_founded = False
        """Whether new nodes.conf files were written, but not all nodes have started with them."""

    async def start(self) -> None:
        await super().start()
        self._first_view = copy.deepcopy((await self.nodes[0].call(state_of)).view)

    async def _launch(self, nodes_conf: Sequence[str] = ()) -> None:
        """Start the nodes. If none has a nodes.conf, they get these texts, or those of a new cluster."""
        self._held.clear()
        await self._each(self.nodes, _prepare)
        is_new = self.is_half_founded = all(await self._each(self.nodes, founding.is_new))
        if is_new:
            if not self._first_nodes_conf:
                described = await self._each(self.nodes, founding.describe)
                self._first_nodes_conf = initial_nodes_confs(
                    described, self._primary_count, self.node_host.random
                )
            for node, text in zip(self.nodes, nodes_conf or self._first_nodes_conf, strict=True):
                await node.call(founding.write_nodes_conf, text)
        await self._each(self.nodes, founding.start_patiently, is_new)
        await self._each(self.nodes, founding.lose_patience)
        self.is_half_founded = False
        await self._until_started(are_serving, self.nodes)
        await until(self._show_replicas, self.node_host.start_limit_s, "CLUSTER SLOTS shows all replicas")

    async def _show_replicas(self) -> bool:
        """Let the replicas get an offset, and then announce it. Returns whether all nodes have heard that."""
        with contextlib.suppress(TimeoutError):
            for holds in (lambda states: all(are_shown([each]) for each in states), are_shown):
                await self._each(self.nodes, founding.hasten)
                await self._until_started(holds, self.nodes, _ANNOUNCE_S)
            return True
        return False

    async def _wait_ready(self, limit_s: float) -> None:
        await until(self.is_ready, limit_s, "the cluster is ready")

    async def _clear_used_shards(self, states: Sequence[State]) -> None:
        await membership.allow_elections(self.nodes)
        await super()._clear_used_shards(states)

    def _have_first_roles(self, states: Sequence[State]) -> bool:
        return are_serving(states) and all(each.view == self._first_view for each in states)

    async def snapshot(self) -> ClusterSnapshot:
        """Copy all keys, and the roles and slots of the nodes. O(data). Raises RuntimeError."""
        if not await self._is_whole():
            raise StateError("there is no snapshot of a cluster that is not whole: wait until it is ready")
        return ClusterSnapshot(
            tuple(node.port for node in self.nodes),
            tuple(await self._each(self.nodes, _nodes_conf)),
            tuple(
                [None if await n.call(is_replica) else await n.call(LocalNode.snapshot) for n in self.nodes]
            ),
        )

    async def _is_whole(self) -> bool:
        return self.running == self.nodes and await self.is_ready()

    async def restore(self, snapshot: ClusterSnapshot) -> None:
        """Return to the data, roles and slots of a snapshot. If roles or slots differ, all start again."""
        await self.heal()
        if not await self._is_as_of(snapshot):
            self._require_own("cannot return to other roles or slots, because that would delete their files")
            if self._by_port.keys() >= set(snapshot.ports):
                await self._take_nodes([self._by_port[port] for port in snapshot.ports])
            elif (count := len(snapshot.ports)) != len(self.nodes):  # The snapshot is of another cluster.
                raise UnsupportedError(f"a cluster of {count} nodes cannot be had on {len(self.nodes)}")
            nodes_conf = snapshot.nodes_conf_at([node.port for node in self.nodes])
            await self._start_all(partial(self._launch, nodes_conf), forget=True)
        await membership.allow_elections(self.nodes)
        for node, data in zip(self.nodes, snapshot.data, strict=True):
            if data is not None:
                await node.call(LocalNode.restore, data)
        await self._catch_up()

    async def _is_as_of(self, snapshot: ClusterSnapshot) -> bool:
        return (
            tuple(node.port for node in self.nodes) == snapshot.ports
            and await self._is_whole()
            and all(map(has_same_owners, await self._each(self.nodes, _nodes_conf), snapshot.nodes_conf))
        )

    async def primaries(self) -> list[MemberT]:
        """The nodes that run and see themselves as primaries."""
        return [node for node in self.nodes if await node.look(is_replica) is False]

    async def add_node(self, primary: MemberT | None = None) -> MemberT:
        """Start a primary without slots, or a replica, which may still be copying the data afterwards."""
        others = self.running
        primary_id = await primary.call(membership.id_of) if primary is not None else ""
        if primary is not None and await primary.call(is_replica):
            raise CommandError("ERR I can only replicate a master, not a replica.")
        node = await self._start_new_node()
        self._by_port[node.port] = node
        await membership.introduce(node, others)
        if primary_id:
            await node.call(membership.replicate, primary_id)
        return node

    async def remove_node(self, node: MemberT) -> None:
        others = [each for each in self.running if each is not node]
        known = await others[0].call(_find, node.port) if others else None
        if known is None:
            raise UnsupportedError("no other node runs that knows this one")
        node_id, is_needed = known
        if is_needed:
            raise UnsupportedError("a primary with slots or replicas cannot be removed: move these first")
        await self._drop(node)
        await membership.forget(node_id, others)

    async def replace_node(self, node: MemberT, schedule: Schedule) -> tuple[MemberT, int]:
        self._require_own("cannot be added or replaced, because it remembers the ports of the nodes")
        if self.endpoint is None:
            await node.call(membership.require_notifications)
        successor, closed = await membership.replace_in_cluster(node, self.nodes, self.add_node, schedule)
        self.nodes.remove(successor)
        self.nodes[self.nodes.index(node)] = successor
        await self.move_endpoint()
        return successor, closed

    async def fail_over(self, replica: MemberT | None, *, force: bool, limit_s: float) -> None:
        if replica is None:
            raise UnsupportedError("in a cluster, a failover needs the replica that is to take over")
        await membership.allow_elections(self.nodes)
        await membership.promote(replica, force=force, limit_s=limit_s)

    async def next_owner(self, slot: int) -> MemberT:
        """The primary to which a slot is migrating, or else the one after its owner. Raises MissingError."""
        primaries = await self.primaries()
        owner = await owner_of(slot, primaries)
        if len(primaries) == 1:
            raise MissingError("there is no other primary")
        held = next((each.target for each in self._held if slot in each.held_slots), None)
        following = primaries[(primaries.index(owner) + 1) % len(primaries)]
        return held or await begun_target(slot, owner, primaries) or following

    async def move_slots(
        self, slots: Iterable[int], to: MemberT, *, atomic: bool, steps: type[Any] = MigrationSteps
    ) -> None:
        """Move slots with all their keys, by the class `steps` or atomically. Raises MissingError."""
        slots, primaries = list(slots), await self.primaries()
        for held in [each for each in self._held if not set(slots).isdisjoint(each.held_slots)]:
            await held.finish(primaries)
        if atomic:
            from pyredis_cluster.deployment.cluster.atomic_migration import agree_on_secret, move_atomically

            await agree_on_secret(self.nodes)
            await move_atomically({slot: await owner_of(slot, primaries) for slot in slots}, to, primaries)
            return
        for slot in slots:
            if (source := await whole_owner(slot, to, primaries, steps)) is not to:
                migration = steps(slot, source, to)
                await migration.begin()
                await migration.finish(primaries)

    async def half_migrate(
        self, slot: int, to: MemberT, part: float, *, atomic: bool, steps: type[Any] = MigrationSteps
    ) -> Any:
        """Begin to move a slot, and stop after `part` of its keys. Returns the `MigrationSteps`."""
        source = await whole_owner(slot, to, await self.primaries(), steps)
        migration = steps(slot, source, to)
        if atomic:
            from pyredis_cluster.deployment.cluster.atomic_migration import AtomicMigration, agree_on_secret

            await agree_on_secret(self.nodes)
            migration = AtomicMigration([slot], source, to)
        await migration.begin()
        await migration.move_keys(part)
        self._held += [migration] * atomic
        return migration


def _prepare(node: LocalNode) -> None:
    node.prepare()


def _nodes_conf(node: LocalNode) -> str:
    return driver_of(node).core.config_text()


def _find(node: LocalNode, port: int) -> tuple[str, bool] | None:
    """The id of the node on `port`, and whether it has slots or replicas; None if `node` knows none there."""
    for known in driver_of(node).core.state.nodes.values():
        if port in (known.tcp_port, known.tls_port):
            return known.node_id, bool(known.slot_count or known.replicas)
    return None
