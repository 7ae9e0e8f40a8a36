"""The nodes of one `up` or `run`: the place of their deployment, and how they end."""

from __future__ import annotations

import contextlib
import math
import os
import random
import shutil
from abc import abstractmethod
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from pyredis_cluster.cli.up.member import UpNode
from pyredis_cluster.cli.up.obstacles import Obstacle, unless_hindered
from pyredis_cluster.cli.up.options import READY_S, NodePlan, UpOptions, node_config
from pyredis_cluster.cli.up.report import NodeReport, cannot_save, complain
from pyredis_cluster.cli.up.sentinels import found_group
from pyredis_cluster.cli.up.shape import DOWN_AFTER_MS, UpError, write_privately
from pyredis_cluster.deployment.control.operations import Operations
from pyredis_cluster.deployment.endpoint import Endpoint
from pyredis_cluster.deployment.place import Place
from pyredis_cluster.deployment.ports import PortReservation
from pyredis_cluster.deployment.readiness import are_serving, states_of
from pyredis_cluster.deployment.shapes.clustered import Clustered
from pyredis_cluster.deployment.shapes.replicated import Replicated
from pyredis_cluster.deployment.shapes.single import Deployment
from pyredis_cluster.deployment.waiting import until
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.server.errors import StartError

if TYPE_CHECKING:
    from pyredis_cluster.deployment.events.timeline import Event, Timeline
    from pyredis_cluster.execution.interfaces.control import Operation

_LAST_CLUSTER_PORT: Final = 55535


class Fleet(Place[Any]):
    """Subclasses run the nodes in this process, or each in its own. Either way each is an `UpNode` there."""

    def __init__(self, options: UpOptions, plans: Sequence[NodePlan], timeline: Timeline) -> None:
        self.options = options
        self._plans = plans
        self.timeline = timeline
        """The events of the nodes since they became ready."""
        self.random = random.Random()
        self.is_kept = options.directory is not None
        self.start_limit_s = READY_S + len(plans)
        self.is_stopped = False
        self.goes_on = False
        """Whether a node still runs after `stop` because it cannot save its data."""
        self.reports: list[NodeReport] = []
        """The role and slots that each node had at the start."""
        self._is_starting = True
        """Whether all nodes are starting together. They say nothing until all are ready."""
        self._reserved = contextlib.ExitStack()
        self.deployment = self._deployment_of(list(map(self._node_of, plans)))
        if (shape := options.shape).endpoint:
            down_after_ms = options.monitoring.down_after_ms or DOWN_AFTER_MS
            self.deployment.endpoint = Endpoint(self, shape.port, shape.endpoint, down_after_ms / 1000)
        self._operations = Operations(self.deployment)
        self._operations_under_way = 0

    @abstractmethod
    def _node_of(self, plan: NodePlan) -> Any:
        """A node that is not started yet."""

    @abstractmethod
    def _end_all(self, signal_name: str, force: bool) -> None:
        """Begin to end all nodes by `_shut_down`."""

    def kill(self) -> None:
        """End the nodes at once, without saving, if they would outlive this process."""

    def _deployment_of(self, nodes: list[Any]) -> Deployment[Any]:
        shape = self.options.shape
        if shape.is_cluster:
            return Clustered(self, nodes, shape.primaries)
        if len(nodes) == 1:
            return Deployment(self, nodes)
        return Replicated(self, nodes[: shape.server_count], nodes[shape.server_count :])

    def new_node(self) -> Any:
        self._reserved.close()
        ports = range(max(node.port for node in self.deployment.nodes) + 1, _LAST_CLUSTER_PORT + 1)
        reservation = PortReservation(1, with_bus=self.options.shape.is_cluster, among=ports, in_order=True)
        port = self._reserved.enter_context(contextlib.closing(reservation)).ports[0]
        home = os.path.join(os.path.dirname(self._plans[0].home), str(port))
        shutil.rmtree(home, ignore_errors=True)  # An earlier node may have had this port.
        os.makedirs(home)
        plan = NodePlan(port, home, "", tls=self.options.tls)
        if not self.options.shape.is_cluster:
            write_privately(plan.conf_file, "")
        return self._node_of(plan)

    def write_files(self) -> None:
        if not self.options.shape.is_cluster:
            found_group(self.options, self._plans)

    async def perform(self, operation: Operation, arguments: Sequence[object]) -> Any:
        """Carry out an operation of FAULT. Raises CommandError."""
        self._operations_under_way += 1
        try:
            return await self._operations.perform(operation, arguments)
        except UpError as error:
            raise CommandError(f"ERR the nodes cannot be started: {' '.join(str(error).split())}") from None
        finally:
            self._operations_under_way -= 1

    def note(self, event: Event) -> None:
        """Add an event from the process of a node."""
        self.timeline.add(event.node, event.kind, **event.fields)

    async def start(self) -> None:
        """Start all nodes and wait until they are ready. Raises StartError and UpError."""
        await self.deployment.start()
        self.timeline.begin()
        self.reports = [await node.call(UpNode.report) for node in self.deployment.nodes]

    async def supervise(self, start: Callable[[], Awaitable[None]]) -> None:
        self._reserved.close()
        nodes = self.deployment.nodes
        self._is_starting = True
        for node in nodes if self.is_local else self.deployment.running:
            await node.call(UpNode.fall_silent)
        try:
            await unless_hindered(start(), self.options.host, self._obstacles)
            for node in nodes:
                await until(partial(node.call, UpNode.is_kept), self.start_limit_s, "the AOF is complete")
        except TimeoutError:
            ready = [each.port for each in await states_of(nodes) if are_serving([each])]
            late = [node for node in nodes if node.port not in ready] or nodes
            names = ", ".join(f"{node.host}:{node.port}" for node in late)
            raise StartError(f"These nodes did not become ready in time: {names}.") from None
        self._is_starting = False
        for node in nodes:
            await node.call(UpNode.speak)

    async def _obstacles(self) -> dict[int, Obstacle]:
        found = {node.port: await node.look(UpNode.obstacle) for node in self.deployment.running}
        # While one node loads its data, the others may be yet to start.
        return {} if None in found.values() else found

    def stop(self, signal_name: str = "", *, force: bool = False) -> None:
        """Save the data and end all nodes, as `shutdown-on-sigint` or `-sigterm` says for that signal.

        A node that cannot save its data keeps running, and a message says so, unless `force` is set.
        """
        self.is_stopped = True
        self.deployment.end()
        self.timeline.listeners.clear()
        self._end_all(signal_name, force)

    async def _shut_down(self, node: Any, signal_name: str, force: bool) -> None:
        if (warnings := await node.call(UpNode.shut_down, signal_name, force)) is not None:
            self.goes_on = True
            complain(cannot_save(node.host, node.port, warnings))

    async def wait_until_stopped(self) -> int:
        """Wait until the last node has ended, and FAULT will start none again. Returns the exit code."""
        deployment = self.deployment
        while True:
            codes = [await node.wait_until_ended() for node in deployment.nodes]
            await until(
                lambda: self.is_stopped or not self._operations_under_way, math.inf, "FAULT has ended"
            )
            if all(node.has_ended for node in deployment.nodes):
                break
        deployment.end()
        self._reserved.close()
        if isinstance(deployment, Clustered) and deployment.is_half_founded:
            for plan in self._plans:  # The next start may use other ports.
                with contextlib.suppress(OSError):
                    os.truncate(node_config(self.options, plan).path("cluster-config-file"), 0)
        return int(any(codes) and not self.is_stopped)
