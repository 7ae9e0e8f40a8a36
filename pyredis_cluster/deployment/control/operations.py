"""The operations that the command FAULT can ask of a deployment. Nodes are named by their ports."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
from collections.abc import Awaitable, Callable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

from pyredis_cluster.deployment.configuration.changes import NO_CHANGES, NodeChanges
from pyredis_cluster.deployment.configuration.directives import with_version
from pyredis_cluster.deployment.node import LocalNode, Member, stop
from pyredis_cluster.execution.interfaces.connection import NoConnection
from pyredis_cluster.execution.interfaces.control import (
    Operation,
    StartOptions,
    TrafficQuery,
    replacement_reply,
)
from pyredis_cluster.execution.session import Session
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.server.errors import MissingError, StartError, StateError, UnsupportedError

if TYPE_CHECKING:
    from pyredis_cluster.deployment.events.timeline import Event
    from pyredis_cluster.deployment.shapes.base import Deployment
    from pyredis_cluster.deployment.time.clock import Clock
    from pyredis_cluster.execution.maintenance.replacement import Schedule
    from pyredis_cluster.protocol.reply import Reply

_FAILOVER_LIMIT_S = 60.0
_CANCELLED_BY_RESET = ("add", "fail_over", "migrate", "remove", "replace")
"""Operations of several steps. A reset cancels them, because their later steps would change the nodes."""
_MUST_BE_UP: dict[Operation, bool | None] = {"start": False, "restart": None, "remove": None}
"""The operations on one node that do not need it running; None if they take it in either state."""


@contextlib.contextmanager
def failures_as_replies(operation: Operation) -> Iterator[None]:
    """Convert the expected failures of an operation to the CommandError that FAULT replies with."""
    try:
        yield
    except StartError as error:
        reason = " ".join(str(error).split()) or "see its log"
        raise CommandError(f"ERR a node cannot be started: {reason}") from None
    except (MissingError, UnsupportedError) as error:
        prefix = "cannot migrate: " if operation == "migrate" else ""
        raise CommandError(f"ERR {prefix}{str(error).removeprefix('ERR ')}") from None
    except (StateError, OSError) as error:
        raise CommandError(f"ERR {error}") from None


class FaultOperations:
    """Runs the operations of the command FAULT, such as killing a node or moving slots, on a deployment.

    The operation `kill` is handled by the method `_kill`, and so on. Each of these methods returns the reply,
    or None for OK.
    """

    def __init__(self, deployment: Deployment[Any]) -> None:
        self._deployment = deployment
        self._snapshots: dict[bytes, object] = {}
        self._restart_lock = asyncio.Lock()

    async def perform(self, operation: Operation, arguments: Sequence[object]) -> Any:
        """Run an operation, and return its result (None for OK).

        Expected failures are converted to CommandError. Any other exception is a bug.
        """
        with failures_as_replies(operation):
            return await self.run(operation, arguments)

    async def run(self, operation: Operation, arguments: Sequence[object]) -> Any:
        """Like `perform`, but raises the original exceptions, which `failures_as_replies` lists."""
        work = getattr(self, f"_{operation}")(*arguments)
        if operation in _CANCELLED_BY_RESET:
            return await self._deployment.operations.run_unless_reset(work)
        return await work

    def _find_node(self, port: int, *, is_up: bool | None = True) -> Member:
        """Return the node on `port`. Raises MissingError if there is none, or if it is in the wrong state.

        With `is_up=True` the node must be running, with False it must be down, and with None either is fine.
        """
        # A node may have moved to the port of another that is down.
        nodes: list[Member] = [node for node in self._deployment.nodes if node.port == port]
        if not nodes:
            raise MissingError(f"there is no node on port {port} in this deployment; FAULT NODES lists them")
        fitting = [node for node in nodes if is_up in (None, node.is_up)]
        if not fitting:
            raise MissingError(f"the node on port {port} is {'down' if is_up else 'running'}")
        return max(fitting, key=lambda node: node.is_up)

    async def _for_each(
        self, operation: Operation, ports: Sequence[int], arguments: Sequence[object]
    ) -> list[Reply] | None:
        """Run an operation on each node in turn. Do nothing if any is unknown or in the wrong state."""
        for port in ports:
            self._find_node(port, is_up=_MUST_BE_UP.get(operation, True))
        replies = [await self.run(operation, [port, *arguments]) for port in ports]
        return replies if any(reply is not None for reply in replies) else None

    async def _kill(self, port: int) -> None:
        node = self._find_node(port)
        await node.query(_report_before_kill)
        await node.call(LocalNode.kill)

    async def _stop(self, port: int, save: bool | None) -> None:
        await self._find_node(port).call(stop, save)

    async def _start(self, port: int, options: StartOptions | None = None) -> int | None:
        return await self._start_node(self._find_node(port, is_up=False), options)

    async def _kill_and_start(self, port: int, options: StartOptions | None = None) -> int | None:
        return await self._start_node(self._find_node(port), options, lambda: self._kill(port))

    async def _restart(self, port: int, options: StartOptions | None = None) -> int | None:
        node = self._find_node(port, is_up=None)
        return await self._start_node(node, options, lambda: self._stop(port, None))

    async def _start_node(
        self,
        node: Member,
        options: StartOptions | None,
        stop_first: Callable[[], Awaitable[None]] | None = None,
    ) -> int | None:
        """Start a node. Return its port if the options include a new one."""
        changes = _to_changes(options)
        async with self._restart_lock:
            await self._deployment.start_node(node, changes, stop_first)
        return None if changes.port is None else node.port

    async def _pause(self, port: int, duration_ms: float) -> None:
        await self._find_node(port).call(LocalNode.pause, duration_ms / 1000)

    async def _resume(self, port: int) -> None:
        await self._find_node(port).call(LocalNode.resume)

    async def _node_fault(self, port: int, request: list[bytes], asker: tuple[int, int]) -> Reply:
        """`asker` has the port and the id of the client that has sent the request."""
        asker_port, asker_id = asker
        return await self._find_node(port).call(
            _run_node_fault, request, asker_id if asker_port == port else 0
        )

    async def _nodes(self, key: bytes | None) -> list[dict[bytes, object]]:
        from pyredis_cluster.deployment.control.listing import list_nodes

        return await list_nodes(self._deployment, key)

    async def _token(self, user: str, lifetime_s: int) -> bytes:
        from pyredis_cluster.commands.fault.tokens import NO_TOKEN_USER

        for node in self._deployment.nodes:
            token: bytes | None = await node.query(partial(_make_token, user=user, lifetime_s=lifetime_s))
            if token is not None:
                return token
        raise CommandError(NO_TOKEN_USER)

    async def _replace(self, port: int, schedule: Schedule) -> dict[bytes, int]:
        successor, closed_count = await self._deployment.replace_node(self._find_node(port), schedule)
        return replacement_reply(successor.port, closed_count)

    async def _add(self, primary_port: int, options: StartOptions | None = None) -> int:
        """Add a node and return its port. If `primary_port` is not 0, it replicates the node on that port."""
        primary = self._find_node(primary_port) if primary_port else None
        node: Member = await self._deployment.add_node(primary, _to_changes(options))
        return node.port

    async def _remove(self, port: int) -> None:
        await self._deployment.remove_node(self._find_node(port, is_up=None))

    async def _fail_over(self, port: int, force: bool) -> None:
        """Promote the replica on `port`. Outside a cluster, `port` is 0 and the deployment chooses one."""
        replica = self._find_node(port) if port else None
        await self._deployment.fail_over(replica, force=force, limit_s=_FAILOVER_LIMIT_S)

    async def _partition(self, ports: Sequence[int], other_ports: Sequence[int], one_way: bool) -> None:
        """Separate the nodes on `ports` from those on `other_ports`, or from all others if that is empty."""
        some = list(map(self._find_node, ports))
        others = list(map(self._find_node, other_ports)) or self._deployment.nodes
        await self._deployment.partition(some, [node for node in others if node not in some], one_way=one_way)

    async def _heal(self) -> int:
        return await self._deployment.heal()

    def _require_clock(self) -> Clock:
        if self._deployment.node_host.clock is None:
            raise UnsupportedError("cannot change the nodes' clock with --processes")
        return self._deployment.node_host.clock

    async def _advance(self, duration_ms: int) -> None:
        await self._require_clock().advance(duration_ms / 1000)

    async def _freeze(self, on: bool) -> None:
        if on:
            self._require_clock().freeze()
        else:
            self._require_clock().unfreeze()

    async def _reset(self) -> None:
        """Reset all nodes. If they have had any events, first report the reset as an event too."""
        async with self._restart_lock:
            timeline = self._deployment.node_host.timeline
            if timeline.events and not self._deployment.node_host.is_kept:
                timeline.add("all nodes", "reset")
            await self._deployment.reset()

    async def _snapshot(self, name: bytes) -> None:
        self._snapshots[name] = await self._deployment.snapshot()

    async def _restore(self, name: bytes) -> None:
        if name not in self._snapshots:
            raise MissingError("there is no snapshot of that name")
        async with self._restart_lock:
            await self._deployment.restore(self._snapshots[name])

    async def _wait(self, limit_ms: int) -> None:
        await self._deployment.wait_ready(limit_ms / 1000)

    async def _migrate(self, slots: range, port: int, part: float | None, atomic: bool) -> int:
        """Move slots, or only `part` of their keys, to the primary on `port`, and return the target's port.

        If `port` is 0, the target is chosen by `ClusterDeployment.next_owner`.
        """
        from redis import ResponseError

        try:
            async with self._deployment.operations.take_turn():
                return await self._migrate_in_turn(slots, port, part, atomic)
        except ResponseError as error:
            raise UnsupportedError(str(error)) from None

    async def _migrate_in_turn(self, slots: range, port: int, part: float | None, atomic: bool) -> int:
        from pyredis_cluster.deployment.cluster.slot_owners import group_by_owner
        from pyredis_cluster.deployment.shapes.clustered import ClusterDeployment

        cluster = self._deployment
        if not isinstance(cluster, ClusterDeployment):
            raise MissingError("slots can only be moved in a cluster")
        primaries = await cluster.primaries()
        slots_by_owner = await group_by_owner(slots, primaries)  # Check all slots before any of them moves.
        target: Member | None = next((node for node in primaries if node.port == port), None)
        if port and target is None:
            raise MissingError(f"no primary is running on port {port}")
        target = target or await cluster.next_owner(slots[0])
        if part is None:
            await cluster.move_slots(slots, target, atomic=atomic)
            return target.port
        slots_by_owner.pop(target, None)
        for slot in itertools.chain(*slots_by_owner.values()):
            await cluster.half_migrate(slot, target, part, atomic=atomic)
            await asyncio.sleep(0)  # Serve clients, and let the nodes hear each other.
        return target.port

    async def _events(self, has_fields: bool) -> list[object]:
        """Return the events of all nodes: as maps if `has_fields` is true, or else as lines of text."""
        events = self._deployment.node_host.timeline.events
        return [_event_to_map(event) if has_fields else str(event).encode() for event in events]

    async def _traffic(self, action: bytes, query: TrafficQuery, has_fields: bool) -> Reply:
        from pyredis_cluster.deployment.control.traffic_replies import answer_traffic

        return await answer_traffic(self._deployment.traffic, action, query, has_fields=has_fields)


def _make_token(node: LocalNode, user: str, lifetime_s: int) -> bytes | None:
    from pyredis_cluster.commands.fault.tokens import make_token

    return make_token(node.server.state, user, lifetime_s)


def _report_before_kill(node: LocalNode) -> None:
    """Pass on what a killed process could not."""
    node.pass_on_traffic()
    if node.server.state.faults is not None:
        node.server.state.faults.note_stop()


def _run_node_fault(node: LocalNode, request: list[bytes], asker_id: int) -> Reply:
    """Run a subcommand of FAULT on a node, even if that is paused or a sentinel. It counts as no client."""
    from pyredis_cluster.commands.fault import notify  # noqa: F401
    from pyredis_cluster.commands.fault.nodes import run_node_fault

    state = node.server.state
    if state.faults is None:
        raise UnsupportedError(f"fault injection is disabled on {node.address}")
    state.update_time()
    asker = state.sessions.get(asker_id)
    session = Session(state, NoConnection() if asker is None else asker.connection, 0)
    reply = run_node_fault(session.call, request)
    state.flush_outboxes()
    return reply


def _to_changes(options: StartOptions | None) -> NodeChanges:
    if options is None:
        return NO_CHANGES
    try:
        directives = with_version(options.config, options.redis_version, options.valkey_version)
    except ValueError as error:
        raise UnsupportedError(str(error)) from None
    return NodeChanges(directives, options.port, options.lose_files, options.loading_ms / 1000)


def _event_to_map(event: Event) -> dict[bytes, object]:
    fields = {
        name.encode(): value.encode() if isinstance(value, str) else value
        for name, value in event.fields.items()
    }
    return {
        b"time-ms": round(1000 * event.time_s),
        b"node": event.node.encode(),
        b"kind": event.kind.encode(),
        b"fields": fields,
        b"count": event.count,
        b"text": event.what.encode(),
    }
