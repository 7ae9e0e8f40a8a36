"""The life cycle that all deployments share: start, waits, partitions and reset."""

from __future__ import annotations

import asyncio
import contextlib
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterable, Iterator, Sequence
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, Generic

from pyredis_cluster.deployment.configuration.changes import NO_CHANGES, NodeChanges
from pyredis_cluster.deployment.data.snapshot import ClusterSnapshot, Data
from pyredis_cluster.deployment.endpoint import Endpoint
from pyredis_cluster.deployment.node import LocalNode, Member, is_loading_at_start
from pyredis_cluster.deployment.node_host import MemberT, NodeHost
from pyredis_cluster.deployment.node_state import (
    Fingerprint,
    NodeState,
    Shard,
    collect_states,
    group_into_shards,
    read_fingerprint,
    read_replication_progress,
    read_state,
)
from pyredis_cluster.deployment.operation_queue import OperationQueue
from pyredis_cluster.deployment.partitions import cut, forget_cuts, join_side
from pyredis_cluster.deployment.readiness import (
    Obstacle,
    are_caught_up,
    are_replicas_listed,
    exclude_removed_nodes,
    find_obstacles,
    know_strangers,
)
from pyredis_cluster.deployment.settling.conditions import EarlierWrites
from pyredis_cluster.deployment.settling.settler import Settler
from pyredis_cluster.deployment.shapes.node_changer import NodeChanger
from pyredis_cluster.deployment.steps import run_step
from pyredis_cluster.deployment.traffic.switch import Traffic
from pyredis_cluster.deployment.waiting import Deadline, WaitTimeoutError, describe_timeout, now_s, until
from pyredis_cluster.server.errors import StartError, StateError, UnsupportedError

if TYPE_CHECKING:
    from pyredis_cluster.deployment.data_distribution import DataDistributor
    from pyredis_cluster.deployment.safety_copy import SafetyCopy
    from pyredis_cluster.execution.maintenance.replacement import Schedule

STEP_LIMIT_S: Final = 60.0
"""How long running nodes may take for one step of an operation."""


class Deployment(ABC, Generic[MemberT]):
    """A group of nodes that are started, reset and stopped together.

    Methods that wait raise TimeoutError if that takes too long. Methods that need a running node raise
    RuntimeError if it is down. Operations wait only for the *reachable* nodes, which are neither down, paused
    nor cut off. When an operation returns, these nodes know its result, so that another one can follow.
    """

    _READY = "the nodes are ready"

    def __init__(self, node_host: NodeHost[MemberT], nodes: Sequence[MemberT]) -> None:
        self.node_host = node_host
        self.nodes = list(nodes)
        """All nodes, including those that are down."""
        self.endpoint: Endpoint[MemberT] | None = None
        """The address that follows the primary, if any. Set it before the start."""
        self.distributor: DataDistributor | None = None
        """Loads the initial data, if there is any. Set it before the start."""
        self.has_ended = False
        self.on_end: list[Callable[[], object]] = []
        """The functions that `end` calls."""
        self._initial_nodes = list(nodes)
        self._initial_fingerprints: list[Fingerprint | None] = []
        self._settler = Settler(lambda: self.nodes)
        self._changer = NodeChanger(node_host, lambda: self.nodes)
        self.operations = OperationQueue()
        self.traffic = Traffic(node_host.timeline, lambda: self.nodes)

    def end(self) -> None:
        """Mark the deployment as ended, and run the `on_end` callbacks.

        Call this when the nodes are stopped.
        """
        self.has_ended = True
        if self.endpoint is not None:
            self.endpoint.stop_following()
        for callback in self.on_end:
            callback()

    @cached_property
    def safety_copy(self) -> SafetyCopy:
        """The copy of the data in a user's folder from before the first changed start."""
        from pyredis_cluster.deployment.safety_copy import SafetyCopy

        return SafetyCopy(
            lambda: self.node_host.describe_user_folder(self.nodes), self.node_host.timeline, self.operations
        )

    @property
    def running(self) -> list[MemberT]:
        """The nodes that are up."""
        return [node for node in self.nodes if node.is_up]

    async def _call_each(
        self, nodes: Iterable[Member], function: Callable[..., Any], *arguments: object
    ) -> list[Any]:
        """Call a function on each node and return the results. Nodes in other processes run concurrently."""
        if self.node_host.is_local:
            return [await node.call(function, *arguments) for node in nodes]
        return await asyncio.gather(*[node.call(function, *arguments) for node in nodes])

    async def start(self) -> None:
        """Start all nodes, and wait until they serve clients. Raises StartError and ValueError."""
        await self._start_all(self._launch, forget=False)
        await self._load_initial_data()
        await self._remember_initial_state()

    async def _remember_initial_state(self) -> None:
        await self._call_each(self.running, LocalNode.remember_initial_state)
        self._initial_fingerprints = await self._call_each(self.running, read_fingerprint)

    async def _load_initial_data(self) -> None:
        """Load the initial data, if there is any, into all nodes except sentinels."""
        if self.distributor is None:
            return
        server_states = [state for state in await collect_states(self.nodes) if state.watched is None]
        await self.distributor.load(group_into_shards(self.nodes, server_states), self._wait_for_replicas)
        if not self.distributor.may_be_reset:
            self.distributor = None  # This frees its copy of the data.

    async def _start_all(self, launch: Callable[[], Any], *, forget: bool) -> None:
        """Start all nodes with `launch`, and set up the endpoint. With `forget`, delete their files first."""

        async def start() -> None:
            if forget:
                self._drop_cuts()
                self._settler.removed.clear()
                await self._call_each(self.nodes, LocalNode.forget)
            self.node_host.write_files()
            await self._changer.check_addresses(self.nodes, are_new=True)
            for node in self.nodes:
                await node.call(LocalNode.begin_common_start, self._changer.get_overrides(node))
            await launch()
            await self.move_endpoint()

        if self.endpoint is not None:
            self.endpoint.stop_following()
            # The holder may come back as a replica, on which the clients that reconnect first would stay.
            await self.endpoint.release()
        await self.node_host.supervise(start)
        await self._call_each(self.running, LocalNode.end_common_start)
        if self.endpoint is not None and not self.has_ended:
            self.endpoint.follow(self._choose_endpoint_holder)

    async def start_node(
        self, node: MemberT, changes: NodeChanges, stop_first: Callable[[], Awaitable[None]] | None = None
    ) -> None:
        """Start one node, perhaps with `changes`. If it runs, `stop_first` stops it after their check.

        Raises ValueError for changes that are refused, StateError if the safety copy fails, and StartError.
        """
        if node.is_up and stop_first is None:
            raise StateError(f"the server on {node.host}:{node.port} is already running")
        changes = self._check_changes(node, changes)
        await self._changer.check_addresses([node], changes, are_new=False)
        if changes.directives:
            await self.safety_copy.keep_before(node, changes)
        if node.is_up and stop_first is not None:
            await stop_first()
        await self._changer.start(node, changes)
        self.node_host.record_changes(node, changes)
        self._settler.removed.discard(node.port)
        await self.move_endpoint()

    def _check_changes(self, node: MemberT, changes: NodeChanges) -> NodeChanges:
        """Raise ValueError or StartError for impossible `changes`. Return them with a free port for 0."""
        if changes == NO_CHANGES:
            return changes
        if changes.lose_files:
            self._require_temporary_nodes("cannot lose their files, because that would delete your data")
        if changes.port is not None:
            self._require_temporary_nodes("cannot move, because the directory stores a fixed list of ports")
        return self._changer.check(node, changes)

    async def move_endpoint(self) -> None:
        """Give the endpoint to the node that should have it now, without waiting for the next check."""
        if self.endpoint is not None and not self.has_ended:
            await self.endpoint.move(self._choose_endpoint_holder)

    async def _choose_endpoint_holder(self) -> MemberT | None:
        """Return the node that the endpoint should point to, or None if no node is available.

        The current node keeps it unless it is down or paused. Otherwise the first node that serves clients
        gets it.
        """
        assert self.endpoint is not None
        holder = self.endpoint.holder
        holder_first = sorted(self.nodes, key=lambda node: node is not holder)
        for node in holder_first:
            state = await node.query(read_state)
            if state is not None and not state.is_paused and (node is holder or state.is_serving):
                return node
        return None

    @abstractmethod
    async def _launch(self) -> None:
        """Start the servers of all nodes, and wait until they have found each other."""

    async def _wait_during_start(
        self, condition: Callable[[Sequence[NodeState]], bool], nodes: Sequence[MemberT], limit_s: float = 0
    ) -> None:
        """Wait until the states of `nodes` satisfy `condition`. Raises StartError if a node exits meanwhile.

        A `limit_s` of 0 means the default time limit for a start.
        """

        async def check() -> bool:
            if stopped := [node for node in nodes if not node.is_up]:
                raise StartError(f"Node {stopped[0].host}:{stopped[0].port} has ended.")
            states = await collect_states(nodes)
            return len(states) == len(nodes) and condition(exclude_removed_nodes(states))

        await until(check, limit_s or self.node_host.start_limit_s, "the nodes have started")

    @property
    def has_managed_failover(self) -> bool:
        """Whether a replica replaces a failed primary without sentinels, as on a managed service."""
        return False

    @property
    def _is_clock_frozen(self) -> bool:
        return self.node_host.movable is not None and self.node_host.movable.is_stopped

    async def wait_ready(self, limit_s: float) -> None:
        """Wait until the reachable nodes are connected, agree on their roles, and serve all keys.

        The replicas then have all writes that were made before the call, except for a replica that a fault
        holds back. After `limit_s` seconds, raise a TimeoutError that says why.
        """
        writes = EarlierWrites(is_clock_frozen=self._is_clock_frozen)

        def find_all(states: Sequence[NodeState]) -> Iterator[Obstacle]:
            yield from self._find_obstacles(states)
            yield from writes.find_lagging_replicas(states)

        async with self._explaining_timeouts():
            await self._settler.wait_for(find_all, Deadline(limit_s), self._READY, hurries_in_outage=False)
        await self.move_endpoint()

    async def is_at_rest(self) -> bool:
        """Return whether all nodes are up, ready and among themselves, and no other task is changing them."""
        if len(self.running) < len(self.nodes) or self.operations.tasks - {asyncio.current_task()}:
            return False
        states = await collect_states(self.nodes)
        is_ready = not any(self._find_obstacles(states)) and are_replicas_listed(states)
        return is_ready and are_caught_up(states) and not know_strangers(states)

    def _find_obstacles(self, states: Sequence[NodeState]) -> Iterator[Obstacle]:
        return find_obstacles(states)

    @contextlib.asynccontextmanager
    async def _explaining_timeouts(self) -> AsyncIterator[None]:
        """If a wait in the block times out, raise a TimeoutError with the total time and the reasons."""
        start_s = now_s()
        try:
            yield
        except WaitTimeoutError as error:
            sentences = [describe_timeout(now_s() - start_s, error.what)]
            if self._is_clock_frozen:
                sentences.append("The servers' clock is frozen: unfreeze or advance it.")
            sentences += await self._describe_problems() or [error.obstacle]
            raise TimeoutError(" ".join(dict.fromkeys(sentences)).strip()) from None

    async def _describe_problems(self) -> list[str]:
        # Imported here, because only tests that fail need it.
        from pyredis_cluster.deployment.surveying import describe_problems

        if loading := [node for node in self.nodes if await node.query(is_loading_at_start)]:
            return [f"{node.host}:{node.port} is still loading its data." for node in loading]
        problems = await describe_problems(self.nodes, has_managed_failover=self.has_managed_failover)
        return [*await self._changer.describe_missed_moves(), *problems]

    async def _wait_for_replicas(self) -> None:
        """Wait until all replicas have applied the writes of their primaries."""

        async def have_caught_up() -> bool:
            answers = [await node.query(read_replication_progress) for node in self.nodes]
            return are_caught_up([progress for progress in answers if progress is not None])

        if len(self.nodes) > 1:
            await until(have_caught_up, STEP_LIMIT_S, "the replicas have caught up")

    async def heal(self) -> int:
        """End all faults, partitions and pauses. Returns the number of faults."""
        self._drop_cuts()
        return sum(await self._call_each(self.running, LocalNode.end_faults))

    def _drop_cuts(self) -> None:
        """Make all nodes start without partitions from now on."""
        for node in self.nodes:
            node.cuts.troubles = []

    async def partition(
        self, some: Collection[MemberT], others: Collection[MemberT], *, one_way: bool
    ) -> None:
        """Block all traffic between two groups of nodes; with `one_way`, only from `some` to `others`.

        The partition lasts until `heal` or `reset`, also for nodes that are down now or restart later.
        """
        await cut(some, others, one_way=one_way)

    async def reset(self) -> None:
        """Return all nodes to the state that they had just after the start. Raises StartError.

        If `clear` can do that while the nodes run, clients stay connected. Otherwise all nodes are killed,
        their files are deleted, and they are started again.
        """
        self._require_temporary_nodes("are not reset, because that would delete the data in the directory")
        await self.traffic.end_for_fault()
        has_cancelled = await self.operations.cancel_for_reset()
        async with self.operations.take_turn():
            await self._undo_changes_keeping_files()
            if has_cancelled or not await self._clear():
                await self._restart_from_scratch()
                await self._load_initial_data()
                await self._remember_initial_state()
                self.node_host.begin_again(self.nodes)

    async def _restart_from_scratch(self) -> None:
        """Kill all nodes, and start the initial ones with their initial settings and without files."""
        await self._set_nodes(self._initial_nodes)
        self._changer.undo()
        self.node_host.release_added_nodes()
        await self._start_all(self._rewind_clock_and_launch, forget=True)

    async def _undo_changes_keeping_files(self) -> None:
        """Restart a changed `Server` with `dir` as it was. Its files rule out a start from scratch."""
        node = self.nodes[0]
        if not self.node_host.is_local or not await node.call(LocalNode.has_user_files):
            return
        if self._changer.has_changes or await node.call(LocalNode.has_saved_config):
            self._changer.undo()
            await node.call(LocalNode.restart_as_configured, self._changer.get_overrides(node))

    async def _rewind_clock_and_launch(self) -> None:
        """Undo any change that a test has made to the servers' time, and then start the servers."""
        if self.node_host.movable is not None:
            self.node_host.movable.set_back()
        await self._launch()

    async def clear(self) -> bool:
        """Try to reset the nodes without restarting them, and return whether that was possible.

        For a single server in this process, the coroutine does not suspend unless the server is paused, has
        faults, or has unprocessed input.
        """
        await self.traffic.end_for_fault()
        return not self.operations.tasks and await self._clear()

    async def _clear(self) -> bool:
        if not all(await self._call_each(self.running, LocalNode.prepare_clearing)):
            return False
        if self._changer.has_changes:
            return False
        movable = self.node_host.movable
        if self.nodes != self._initial_nodes or (movable is not None and movable.was_moved):
            return False
        fingerprints = [found for node in self.nodes if (found := await node.query(read_fingerprint))]
        if len(fingerprints) < len(self.nodes) or fingerprints != self._initial_fingerprints:
            return False
        if fingerprints[0].primary is not None:
            return False  # The data comes from a primary outside the deployment.
        await self._clear_used_shards(group_into_shards(self.nodes, fingerprints))
        self.node_host.release_added_nodes()
        self.node_host.begin_again(self.nodes)
        return True

    async def _clear_used_shards(self, shards: Sequence[Shard]) -> None:
        """Clear all nodes of each shard in which any node has been used.

        Whole shards are cleared, because a replica's data can only be reset through its primary.
        """
        used_shards = []
        for shard in shards:
            if any([await node.call(LocalNode.needs_clearing) for node in shard.nodes]):
                used_shards.append(shard)
        if self.distributor is not None:
            for shard in used_shards:
                await self.distributor.gather_changes(shard)
        await self._call_each([shard.primary for shard in used_shards], LocalNode.clear)
        # Wait before clearing the replicas, so that their new statistics do not count the FLUSHDB.
        await self._wait_for_replicas()
        await self._call_each([node for shard in used_shards for node in shard.replicas], LocalNode.clear)

    async def _set_nodes(self, nodes: Sequence[MemberT]) -> None:
        """Replace the deployment's list of nodes, and kill the running nodes that are not in the new list."""
        await self._call_each([node for node in self.running if node not in nodes], LocalNode.kill)
        for node in self.nodes:
            if node not in nodes:
                await forget_cuts(node, nodes)
        self.nodes = list(nodes)
        await self.move_endpoint()

    def _require_temporary_nodes(self, refusal: str) -> None:
        """Raise UnsupportedError if the nodes keep their files in a user's directory (`--dir`).

        `refusal` is the end of the error message.
        """
        if self.node_host.is_kept:
            raise UnsupportedError(f"nodes with --dir {refusal}")

    async def primary(self) -> MemberT:
        """Return the node that accepts writes. Raises MissingError if there is none."""
        return self.nodes[0]

    async def snapshot(self) -> Data | ClusterSnapshot:
        """Copy all keys with their remaining TTL. O(data)."""
        async with self.operations.take_turn():
            return await run_step(await self.primary(), LocalNode.snapshot)

    async def restore(self, snapshot: Any) -> None:
        """Restore the data of a snapshot, and wait until the reachable replicas have it. O(data)."""
        async with self.operations.take_turn():
            await run_step(await self.primary(), LocalNode.restore, snapshot)
        writes = EarlierWrites(is_clock_frozen=self._is_clock_frozen)
        async with self._explaining_timeouts():
            await self._settler.wait_for(
                writes.find_lagging_replicas, Deadline(STEP_LIMIT_S), "the replicas have caught up"
            )

    async def replace_node(self, node: MemberT, schedule: Schedule) -> tuple[MemberT, int]:
        """Replace a node as a managed service does during maintenance.

        Returns the new node, and the number of client connections that had to be closed.
        """
        from pyredis_cluster.deployment.cluster.membership import replace_standalone

        return node, await node.call(replace_standalone, schedule)

    @abstractmethod
    async def add_node(self, primary: MemberT | None = None, changes: NodeChanges = NO_CHANGES) -> MemberT:
        """Start another node, as a replica of `primary` if that is given. Raises StartError."""

    async def _start_new_node(self, neighbor: MemberT, changes: NodeChanges) -> MemberT:
        """Add a node on the same side of any partition as `neighbor`, and start it. Raises StartError."""
        self._require_temporary_nodes(
            "cannot be added or replaced, because the directory stores a fixed list of ports"
        )
        node = self.node_host.new_node()
        self.nodes.append(node)
        self._changer.has_changes = True
        self._settler.removed.discard(node.port)
        try:
            changes = self._check_changes(node, changes)
            await self._changer.check_addresses([node], changes, are_new=True)
            await self._changer.start(node, changes)
        except (StartError, ValueError):
            await node.call(LocalNode.kill)
            self.nodes.remove(node)
            raise
        await join_side(node, neighbor, self.nodes)
        return node

    @abstractmethod
    async def remove_node(self, node: MemberT) -> None:
        """Kill a node that holds no data of its own, such as a replica, and make the others forget it."""

    async def _kill_and_remove(self, node: MemberT) -> None:
        self._require_temporary_nodes("cannot be removed, because the directory stores a fixed list of ports")
        await self._set_nodes([other for other in self.nodes if other is not node])

    @abstractmethod
    async def fail_over(self, replica: MemberT | None, *, force: bool, limit_s: float) -> None:
        """Promote a replica to primary, and wait until the failover is complete."""
