"""The steps of faults that concern whole nodes: kills, failovers, replication lag and slot migrations."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Final, cast

from pyredis_cluster.deployment.cluster.founding import announce_offset
from pyredis_cluster.deployment.cluster.promotion import allow_elections
from pyredis_cluster.deployment.cluster.slot_migration import MovingCluster, SlotMigration
from pyredis_cluster.deployment.faults import NodeFaults
from pyredis_cluster.deployment.node import get_cluster_driver, run_internal
from pyredis_cluster.deployment.node_state import read_state
from pyredis_cluster.deployment.readiness import are_caught_up, are_replicas_listed, is_ready, is_synced_with
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.protocol.slots import key_slot
from pyredis_cluster.server.errors import MissingError

if TYPE_CHECKING:
    from pyredis_cluster.deployment.node import LocalNode
    from pyredis_cluster.deployment.node_state import NodeState
    from pyredis_cluster.deployment.shapes.base import Deployment
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.execution.session import Session

_CLOCK_STEP_S: Final = 0.1
_MAX_CLOCK_STEPS: Final = 3000
_CATCH_UP_TIMEOUT_S: Final = 2.0
_MIN_VOTERS: Final = 3
"""The fewest primaries with which a majority survives a kill, and can elect a replica."""


class Shard:
    """A node and its replicas, with operations such as a failover. `node` has received the current request.

    The coroutines advance the servers' clock, so a failover takes little real time. They raise TimeoutError
    if the nodes do not become ready. They raise MissingError if the test stops the nodes meanwhile, or if the
    nodes were not ready to begin with.
    """

    def __init__(self, deployment: Deployment[Any], node: LocalNode) -> None:
        self.deployment = deployment
        self.node = node
        assert deployment.node_host.clock is not None
        self._clock = deployment.node_host.clock
        self._is_cluster = node.server.cluster is not None
        self._replicas = [other for other in self._running_nodes() if is_synced_with(other, node)]
        self._priorities = {
            other: other.server.config.integer("replica-priority") for other in self._replicas
        }
        self._primary_count = len(self._primaries())
        """The number of cluster primaries when the request arrived; 0 without a cluster."""
        self._replication_pauses: list[tuple[NodeFaults, int]] = []
        """For each paused replica, its `NodeFaults` and the fault number with which to resume it."""

    def _running_nodes(self) -> list[LocalNode]:
        return self.deployment.running

    def _primaries(self) -> list[LocalNode]:
        return [
            node
            for node in self._running_nodes()
            if node.server.cluster and not get_cluster_driver(node).is_replica
        ]

    def _sentinels(self) -> list[LocalNode]:
        return [node for node in self._running_nodes() if node.server.sentinel is not None]

    def _is_primary(self) -> bool:
        return self.node.server.replication_roles.primary is None

    def follows_running_primary(self) -> bool:
        """Return whether the node is a replica of a running node."""
        return any(is_synced_with(self.node, other) for other in self._running_nodes())

    def _candidates(self) -> list[LocalNode]:
        """Return the replicas that may be promoted, the best first. A cluster ignores `replica-priority`."""
        if self._is_cluster:
            return self._replicas
        return sorted(
            [node for node in self._replicas if self._priorities[node]], key=self._priorities.__getitem__
        )

    def can_fail_over(self) -> bool:
        """Return whether the node is a primary with a replica that can be promoted."""
        if not self._candidates() or not self._is_primary():
            return False
        return self._is_cluster or self.deployment.endpoint is not None or bool(self._sentinels())

    def is_replaced_on_death(self) -> bool:
        """Return whether a replica takes over automatically if the node dies."""
        if not self.can_fail_over():
            return False
        return not self._is_cluster or self._primary_count >= _MIN_VOTERS

    def is_standalone_with_aof(self) -> bool:
        """Return whether the node is a single server that gets its data back from an AOF after a kill."""
        if self._replicas or self._is_cluster or not self._is_primary():
            return False
        return self.node.server.config.flag("appendonly")

    def can_migrate(self, key: bytes) -> bool:
        """Return whether the node owns the key's slot, and another primary could take it."""
        if self._primary_count < 2 or not self._is_primary():
            return False
        state = get_cluster_driver(self.node).core.state
        return state.slots[key_slot(key)] is state.myself

    def keeps_client_after_switch(self, session: Session) -> bool:
        """Return whether a client would stay connected to this node after a failover of the endpoint.

        The endpoint is the one address that leads to the current primary, as on a managed service.
        """
        endpoint = self.deployment.endpoint
        if endpoint is None or self._is_cluster or not self._candidates():
            return False
        if self._sentinels():  # Sentinels close all client connections of a demoted primary.
            return False
        uses_endpoint = session.local_address.endswith(f":{endpoint.port}")
        return uses_endpoint and endpoint.old_connections == "keep"

    def add_event(self, kind: str, **fields: str | int) -> None:
        """Add an event about this node to the timeline that the report shows."""
        self.deployment.node_host.timeline.add(f"{self.node.host}:{self.node.port}", kind, **fields)

    async def catch_up(self) -> None:
        """Wait until the replicas have all earlier writes, so that only the injected fault can lose one.

        Raises MissingError if the nodes are not healthy, for example because the test has caused its own
        fault.
        """
        if not is_ready(_read_states(self._running_nodes())):
            raise MissingError("another fault was still affecting the servers")
        nodes = [self.node, *self._replicas]
        await until(
            lambda: are_caught_up(_read_states(nodes)), _CATCH_UP_TIMEOUT_S, "the replicas have caught up"
        )

    def hold_replication(self) -> None:
        """Pause replication to the replicas, until `release_replication` or `replace_primary`."""
        for replica in self._replicas:
            faults = NodeFaults(replica.server, origin="finder")
            self._replication_pauses.append((faults, faults.hold_replication()))

    def release_replication(self) -> None:
        """Resume replication. The replicas then receive the writes that were held back."""
        while self._replication_pauses:
            faults, fault_number = self._replication_pauses.pop()
            faults.heal(fault_number)

    def is_behind(self, node: LocalNode) -> bool:
        """Return whether `node` is a replica whose replication is paused."""
        return bool(self._replication_pauses) and node in self._replicas

    def expire_keys_due_by(self, when_ms: int) -> None:
        """Expire all keys that are due by `when_ms`, without moving the clock."""
        early_by_ms = when_ms - self.node.server.state.keyspace.now_ms
        self.add_event("expired_early", seconds=round(early_by_ms / 1000))

        def expire(server: ServerState) -> None:
            for db in server.keyspace.databases:
                due_keys = [key for key, due_ms in db.expires.items() if due_ms <= when_ms]
                for key in due_keys:
                    db.expire(key)
                    server.settle_alone()

        for node in self._running_nodes():
            if not node.is_replica:
                node.server.work(expire, (node.server.state,))

    async def replace_primary(self, kill: Callable[[], object]) -> None:
        """Stop the node by calling `kill`, and wait until a replica has taken over.

        Writes that `hold_replication` has kept from the replicas are lost.
        """
        node_id = get_cluster_driver(self.node).my_id if self._is_cluster else ""
        kill()
        for faults, _ in self._replication_pauses:
            faults.drop_connections("replication")
        self.release_replication()
        if self._is_cluster:
            await allow_elections(self._running_nodes())
            await self._skip_node_timeout(node_id)
        if self._replicas:
            await self._advance_clock_until(self._has_failed_over)

    async def restart_node(self) -> None:
        """Start the node again after `replace_primary`, and wait until all nodes are healthy.

        If a replica has taken over, the node becomes its replica.
        """
        self.require_running()
        if not self.node.is_up:
            await self.node.start()
        if self._replicas and not self._is_cluster:
            self._demote()
        await self.wait_until_healthy()

    @contextlib.contextmanager
    def simulate_loading(self) -> Iterator[None]:
        """Make all primaries reply with LOADING during the block."""
        with contextlib.ExitStack() as stack:
            for node in self._running_nodes():
                if not (node.is_replica or node.server.config.is_sentinel):
                    stack.enter_context(node.server.loading.prolonged())
            yield

    def _demote(self, *, closes_clients: bool = True) -> None:
        """Make the former primary a replica of the node that has taken over.

        A sentinel would do the same, but only many seconds later.
        """
        successor = next((node for node in self._replicas if node.is_up and not node.is_replica), None)
        if successor is None:
            raise MissingError("no replica has taken over")
        run_internal(self.node, "REPLICAOF", successor.host, successor.port)
        if closes_clients:
            run_internal(self.node, "CLIENT", "KILL", "TYPE", "normal")
            run_internal(self.node, "CLIENT", "KILL", "TYPE", "pubsub")

    async def switch_endpoint(self, *, closes_clients: bool = False) -> None:
        """Promote a replica and move the endpoint to it, as a managed service does during maintenance.

        The old primary becomes a replica. With `closes_clients`, it also closes its client connections.
        """
        successor = self._candidates()[0]
        others = [node for node in self._replicas if node is not successor]
        run_internal(successor, "REPLICAOF", "NO", "ONE")
        for other in others:
            run_internal(other, "REPLICAOF", successor.host, successor.port)
        self._demote(closes_clients=closes_clients)
        await self.wait_until_healthy()

    async def _skip_node_timeout(self, node_id: str) -> None:
        """Jump the clock over the node timeout, so that the other nodes suspect the dead node at once."""
        await self._clock.advance(_CLOCK_STEP_S)  # The links to the node break.
        cluster_states = [get_cluster_driver(node).core.state for node in self._running_nodes()]
        dead_node_records = [state.nodes[node_id] for state in cluster_states]
        died_ms = self._running_nodes()[0].server.state.now_ms
        await self._clock.leap(min(state.settings.node_timeout_ms for state in cluster_states) / 1000)
        # A clock leap does not count towards the nodes' timeouts, so backdate their pings to the dead node.
        for record in dead_node_records:
            record.ping_sent_ms = died_ms

    async def fail_over(self) -> None:
        """Promote a replica while the node keeps running, and wait until all nodes are healthy.

        A cluster uses CLUSTER FAILOVER, and sentinels use SENTINEL FAILOVER. Otherwise, the endpoint is
        moved.
        """
        if self._is_cluster:
            await allow_elections(self._running_nodes())
            run_internal(self._replicas[0], "CLUSTER", "FAILOVER")
            await self._advance_clock_until(lambda: get_cluster_driver(self.node).is_replica)
        elif not self._sentinels():
            await self.switch_endpoint(closes_clients=True)
        else:
            sentinel = self._sentinels()[0]
            assert sentinel.server.sentinel is not None
            service_name = next(iter(sentinel.server.sentinel.core.state.masters))
            run_internal(sentinel, "SENTINEL", "FAILOVER", service_name)
            await self._advance_clock_until(self._has_failed_over)
            self._demote()
        await self.wait_until_healthy()

    async def begin_migration(self, key: bytes) -> SlotMigration[LocalNode]:
        """Open the slot of `key` for migration to the next primary, and move only that key."""
        primaries = self._primaries()
        target = primaries[(primaries.index(self.node) + 1) % len(primaries)]
        migration = SlotMigration(cast("MovingCluster", self.deployment), [key_slot(key)], self.node, target)
        await migration.move_chosen_keys(lambda db, slot: [key])
        return migration

    async def finish_migration(self, migration: SlotMigration[LocalNode]) -> None:
        """Move the slot's remaining keys, and wait until all nodes know its new owner."""
        await migration.finish()
        get_cluster_driver(migration.target).announce()
        await self._advance_clock_until(lambda: is_ready(_read_states(self._running_nodes())))

    def _has_failed_over(self) -> bool:
        """Return whether the failover is complete.

        A cluster must be ready again. Outside a cluster, the endpoint and all sentinels must point to a
        promoted replica.
        """
        if self._is_cluster:
            return is_ready(_read_states(self._running_nodes()))
        promoted_ports = {
            node.port for node in self._replicas if node.server.replication_roles.primary is None
        }
        return promoted_ports.issuperset(self._announced_ports())

    def _announced_ports(self) -> Iterator[int]:
        """Yield the port of the primary according to each sentinel and to the endpoint."""
        for node in self._sentinels():
            assert node.server.sentinel is not None
            for primary in node.server.sentinel.core.state.masters.values():
                yield primary.address.port
        endpoint = self.deployment.endpoint
        if endpoint is not None and endpoint.holder is not None:
            yield endpoint.holder.port

    async def wait_until_healthy(self) -> None:
        """Wait until all replicas are in sync, and the nodes report their current roles."""
        await self._advance_clock_until(self._poll_health)

    def _poll_health(self) -> bool:
        """Return whether all data nodes are ready and, in a cluster, no longer suspect this node.

        In a cluster, also make the shard's nodes announce their replication offsets, to shorten the wait.
        """
        nodes = self._running_nodes()
        if not self._is_cluster:
            data_nodes = [node for node in nodes if node.server.sentinel is None]
            return is_ready(_read_states(data_nodes))
        for node in (self.node, *self._replicas):
            announce_offset(node)
        states = _read_states(nodes)
        if not is_ready(states) or not are_replicas_listed(states):
            return False
        own_id = read_state(self.node).node_id
        return not any(own_id in state.suspected_ids for state in states)

    def require_running(self) -> None:
        """Raise MissingError if the test has stopped the servers, or has removed the node."""
        if self.deployment.has_ended or self.node not in self.deployment.nodes:
            raise MissingError("the servers have stopped")

    async def _advance_clock_until(self, condition: Callable[[], bool]) -> None:
        """Advance the servers' clock in small steps until `condition` returns true.

        Raises TimeoutError if it is still false after `_MAX_CLOCK_STEPS` steps.
        """
        for _ in range(_MAX_CLOCK_STEPS):
            self.require_running()
            await self.deployment.move_endpoint()
            if condition():
                return
            await self._clock.advance(_CLOCK_STEP_S)
            await asyncio.sleep(0)
        raise TimeoutError("the nodes did not reach the state that this fault needs")


def find_shard(session: Session, deployments: Iterable[Deployment[Any]]) -> Shard:
    """Return a `Shard` for the node to which a client is connected.

    Raises LookupError if that node is in none of the `deployments`.
    """
    for deployment in deployments:
        for node in deployment.nodes:
            if node.is_up and node.server.state is session.server:
                return Shard(deployment, node)
    raise LookupError("the request reached a node that the bug search does not control")


def _read_states(nodes: Sequence[LocalNode]) -> list[NodeState]:
    return [read_state(node) for node in nodes if node.is_up]
