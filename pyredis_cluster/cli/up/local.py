"""Runs all nodes of `pyredis-cluster up` in this process."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import os
import shutil
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

from pyredis_cluster.cli.garbage_collection import ShortCollections
from pyredis_cluster.cli.preload import preload_soon
from pyredis_cluster.cli.redis_server import limit_clients
from pyredis_cluster.cli.up.data import UpServer
from pyredis_cluster.cli.up.logs import Lines, RecentWarnings, start_log
from pyredis_cluster.cli.up.member import LocalNode
from pyredis_cluster.cli.up.obstacles import Obstacle, obstacle_of, unless_hindered
from pyredis_cluster.cli.up.options import READY_S, NodePlan, UpOptions, node_config
from pyredis_cluster.cli.up.report import NodeReport, cannot_save, complain, report_of
from pyredis_cluster.cli.up.sentinels import found_group, sentinel_config
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.server.errors import StartError
from pyredis_cluster.server.groups.local_cluster import LocalCluster
from pyredis_cluster.server.groups.readiness import is_ready
from pyredis_cluster.server.groups.server_group import LocalServerGroup
from pyredis_cluster.server.log import Log, write_nowhere
from pyredis_cluster.server.net.network import Network
from pyredis_cluster.server.system_clock import SystemClock
from pyredis_cluster.testing.events import Timeline

if TYPE_CHECKING:
    from pyredis_cluster.cli.up.resetting import FirstState
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.execution.interfaces.interceptor import Interceptor
    from pyredis_cluster.execution.interfaces.server_group import Control
    from pyredis_cluster.execution.maintenance.replacement import Schedule
    from pyredis_cluster.server.server import Server
    from pyredis_cluster.system import Clock as ServerClock
    from pyredis_cluster.testing.clock import Clock
    from pyredis_cluster.testing.movable_loop import MovableLoop

_POLL_S = 0.005
_LAST_CLUSTER_PORT = 55535
_FIXED_PORTS = CommandError(
    "ERR a node cannot be replaced with --dir, which remembers the ports of the nodes"
)
_KEPT_DATA = CommandError(
    "ERR nodes with --dir are not reset, because that would delete the data that it keeps"
)


class LocalFleet:
    """All nodes of one `up`, which run in this process."""

    def __init__(
        self, loop: asyncio.AbstractEventLoop, options: UpOptions, plans: Sequence[NodePlan]
    ) -> None:
        """Create the nodes, but do not start them yet. Raises UpError."""
        self._options = options
        self._plans = plans
        self._network = Network(loop)
        self._lines = Lines()
        self._warnings: dict[int, RecentWarnings] = {}
        self._logs: dict[int, Log] = {}
        self._is_stopped = False
        self._goes_on = False
        self._ports = options.shape.ports
        if not options.shape.is_cluster:
            found_group(options, plans)
        self._servers: list[UpServer] = []
        self._collections = ShortCollections(loop, self._servers)
        self._clock: ServerClock = SystemClock()
        self._may_fail = node_config(options, plans[0]).text("enable-fault-command") != "no"
        self._movable: MovableLoop | None = None
        self._first: FirstState | None = None
        self._interceptors: tuple[Interceptor, ...] = ()
        self.clock = self._make_movable(loop) if self._may_fail else None
        """The clock of the nodes; None if it cannot be moved."""
        self._server_group = LocalServerGroup(lambda: self._nodes, self.clock, self._replace)
        self.timeline = Timeline(self._network.loop.time)
        """The events of the nodes since they became ready."""
        self._control = self._make_control() if self._may_fail else None
        self._directory = os.path.dirname(plans[0].home)
        self._nodes = [self._new_node(node) for node in plans]
        self._servers += [node.server for node in self._nodes]
        self._collections.begin()
        self._cluster = LocalCluster(self._servers, primaries=options.shape.primaries)

    def _make_movable(self, loop: asyncio.AbstractEventLoop) -> Clock:
        """Give the nodes a clock that clients can move forward, and return it."""
        # Imported here, because a clock that can be moved is only for nodes with faults enabled.
        from pyredis_cluster.testing.clock import Clock
        from pyredis_cluster.testing.movable_loop import MovableClock, MovableLoop

        movable = self._movable = MovableLoop(loop)
        self._network.loop = movable.for_servers
        self._clock = MovableClock(movable)
        return Clock(movable, self._clock, self._servers)

    def _make_control(self) -> Control:
        from pyredis_cluster.testing.control import LocalControl

        return LocalControl(lambda: self._nodes, self.reset, self.timeline, self._server_group.work)

    @property
    def nodes(self) -> Sequence[LocalNode]:
        """All nodes, also those that are down."""
        return self._nodes

    @property
    def servers(self) -> Sequence[UpServer]:
        """The server of each node, also of those that are down. A node gets a new one at each start."""
        return self._servers

    @property
    def members(self) -> Sequence[LocalNode]:
        """All nodes, also those that are down."""
        return self._nodes

    def set_interceptors(self, interceptors: tuple[Interceptor, ...]) -> None:
        """Show the requests of all nodes to `interceptors`, also after a node is started again."""
        self._interceptors = interceptors
        for server in self._servers:
            server.state.set_interceptors(interceptors)

    def _new_node(self, node: NodePlan) -> LocalNode:
        return LocalNode(self._options.host, node.port, functools.partial(self._make, node), self._restarted)

    def _make(self, node: NodePlan) -> UpServer:
        config = (sentinel_config if node.is_sentinel else node_config)(self._options, node)
        log, self._warnings[node.port] = start_log(config, node, self._lines, self._clock)
        # All nodes share the limit of open files of this process, so only the first node logs the limit.
        limit_clients(config, Log(SystemClock(), write_nowhere) if self._logs else log)
        self._logs[node.port] = log
        network = self._network
        server = UpServer(
            config, network.loop, network=network, log=log, clock=self._clock, may_fail=self._may_fail
        )
        self._collections.attend(server)
        preload_soon(server)
        server.state.set_interceptors(self._interceptors)
        server.shows_logo = config.flag("always-show-logo")
        if server.state.faults is not None:
            server.state.faults.server_group = self._server_group
            server.state.faults.control = self._control
        return server

    def _restarted(self, ended: UpServer, started: UpServer) -> None:
        self._servers[self._servers.index(ended)] = started
        self._cluster.servers[self._cluster.servers.index(ended)] = started

    async def _replace(self, node: LocalNode, schedule: Schedule) -> tuple[LocalNode, int]:
        """Simulate the replacement of a node during maintenance.

        Returns the new node (outside a cluster, `node` itself) and the number of client connections that had
        to be closed.
        """
        from pyredis_cluster.testing.membership import replace_in_cluster, replace_standalone

        if not self._options.shape.is_cluster:
            return node, await replace_standalone(node, schedule)
        if self._options.directory is not None:
            raise _FIXED_PORTS
        result = await replace_in_cluster(node, self._nodes, self.add_node, schedule)
        self._nodes.remove(node)
        self._servers.remove(node.server)
        self._cluster.servers.remove(node.server)
        return result

    async def add_node(self) -> LocalNode:
        """Start a cluster node on the next free port, and introduce it to the others."""
        from pyredis_cluster.testing.membership import introduce
        from pyredis_cluster.testing.ports import PortReservation

        others = [node for node in self._nodes if node.is_up]
        ports = range(max(node.port for node in self._nodes) + 1, _LAST_CLUSTER_PORT + 1)
        with contextlib.closing(PortReservation(1, with_bus=True, among=ports, in_order=True)) as reserved:
            port = reserved.ports[0]
            home = os.path.join(self._directory, str(port))
            os.makedirs(home, exist_ok=True)
            node = self._new_node(NodePlan(port, home, "", tls=self._options.tls))
            await node.server.start()
        node.report_to(self.timeline)
        self._nodes.append(node)
        self._servers.append(node.server)
        self._cluster.servers.append(node.server)
        await introduce(node, others)
        return node

    async def start(self) -> None:
        """Start all nodes and wait until they are ready. Raises UpError."""
        await self._begin()
        if self._may_fail and self._options.directory is None:
            from pyredis_cluster.cli.up.resetting import FirstState

            self._first = FirstState(self._nodes)

    async def reset(self) -> None:
        """Return to the state after the start: the original nodes, roles and slots, without data and faults.

        Clients stay connected if roles and slots have not changed and time was not moved. Otherwise all nodes
        are started again. Needs nodes that allow FAULT. Raises CommandError.
        """
        if self._options.directory is not None:
            raise _KEPT_DATA
        if self._first is None or self._movable is None:
            raise CommandError("ERR these nodes have not started yet, or do not allow faults")
        self._server_group.heal()
        if self.timeline.events:
            self.timeline.note("all nodes", "are reset")
        try:
            if not self._movable.was_moved and self._first.is_as_at_first(self._nodes):
                await self._first.clear()
            else:
                await self._begin_again(self._first, self._movable)
        except (UpError, OSError) as error:
            raise CommandError(f"ERR the nodes cannot be reset: {' '.join(str(error).split())}") from None
        self.timeline.begin()

    async def _begin_again(self, first: FirstState, movable: MovableLoop) -> None:
        """Kill all nodes, delete their files, and start the original ones. Raises UpError and OSError."""
        for node in self._nodes:
            node.report_to(None)
            node.restart.cancel()
            node.kill()
        for port in {node.port for node in (*self._nodes, *first.nodes)}:
            shutil.rmtree(os.path.join(self._directory, str(port)))
        for plan in self._plans:
            os.makedirs(plan.home, exist_ok=True)
        movable.set_back()
        if not self._options.shape.is_cluster:
            found_group(self._options, self._plans)
        self._lines.hold()
        self._nodes = first.nodes.copy()
        for node in self._nodes:
            node.renew()
        self._servers[:] = [node.server for node in self._nodes]
        self._cluster = LocalCluster(self._servers, nodes_conf=first.nodes_conf)
        await self._begin()

    async def _begin(self) -> None:
        try:
            async with asyncio.timeout(READY_S + len(self._servers)):
                starting = self._start_cluster() if self._options.shape.is_cluster else self._start_group()
                await unless_hindered(starting, self._options.host, self._obstacles)
                await _until(lambda: all(server.is_kept for server in self._servers))
        except StartError:
            raise UpError(self._failed_start()) from None
        except TimeoutError:
            waiting = [server for server in self._servers if not is_ready(server, self._ports)]
            names = ", ".join([f"{self._options.host}:{server.config.client_port}" for server in waiting])
            raise UpError(f"These nodes did not become ready in time: {names}.") from None
        self._lines.release()
        self.timeline.begin()
        for node in self._nodes:
            node.report_to(self.timeline)

    def _obstacles(self) -> dict[int, Obstacle]:
        # The nodes start one after the other, so while one loads its data, others cannot be reached yet.
        if any(server.loading.is_active for server in self._servers):
            return {}
        return {
            node.port: Obstacle(obstacle_of(node.server), self._warnings[node.port].recent)
            for node in self._nodes
        }

    def _failed_start(self) -> str:
        """The message for a failed start: the node, and the last warnings of its log."""
        port = next(
            (server.config.client_port for server in self._servers if server.stopped.is_set()),
            self._options.shape.port,
        )
        return start_failure(self._options.host, port, self._warnings[port].take())

    async def _start_group(self) -> None:
        count = self._options.shape.server_count
        await self._start_all(self._servers[:count])
        said = self._lines.kept_count
        # Start the sentinels last: a sentinel that finds a replica not yet connected to its primary checks
        # that replica again only much later.
        await self._start_all(self._servers[count:])
        # Do not print the log lines in which sentinels name the servers that they watch: the table that `up`
        # prints shows these servers.
        self._lines.keep_only(said)

    async def _start_all(self, servers: Sequence[Server]) -> None:
        for server in servers:
            await server.start()
        await _until(lambda: all(is_ready(server, self._ports) for server in servers))

    async def _start_cluster(self) -> None:
        await self._cluster.start()
        if not self._cluster.is_whole:
            raise UpError("The nodes in the directory do not own all slots together.")
        await self._cluster.wait_until_ready(limit_s=READY_S + len(self._servers))

    def stop(self, signal_name: str = "", *, force: bool = False) -> None:
        """Save the data and end all nodes. Nodes that cannot save keep running, unless `force` is set."""
        self._is_stopped = True
        self._server_group.work.cancel()
        for node in self._nodes:
            node.report_to(None)
            node.restart.cancel()
        keeps = self._options.directory is not None
        if not keeps:
            # Print no log lines about the shutdown on the terminal, since the user has just asked for it.
            for log in self._logs.values():
                log.set_level("nothing")
        for warnings in self._warnings.values():
            warnings.take()
        save, forced = shutdown_options(self._servers[0].config, signal_name, keeps=keeps)
        self._goes_on = not self._cluster.stop(save=save, force=forced or force)
        for server in self._servers if self._goes_on else ():
            if not server.stopped.is_set():
                port = server.config.client_port
                complain(cannot_save(self._options.host, port, self._warnings[port].take()))

    @property
    def goes_on(self) -> bool:
        """Whether a node still runs after `stop` because it cannot save its data."""
        return self._goes_on

    def kill(self) -> None:
        """Do nothing: the nodes end with this process."""

    @property
    def is_stopped(self) -> bool:
        """Whether `stop` has been called."""
        return self._is_stopped

    async def wait_until_stopped(self) -> int:
        """Wait until the last node has ended. Returns the exit code."""
        await self._cluster.wait_until_stopped()
        while starts := self._possible_starts():
            await asyncio.wait(starts)
            await self._cluster.wait_until_stopped()
        self._network.close()
        return int(not self._is_stopped and any(server.stopping.exit_code for server in self._servers))

    def _possible_starts(self) -> list[asyncio.Task[Any]]:
        """The tasks that may start a node again: those of DEBUG RESTART and of FAULT."""
        restarts = [node.restart.waiting for node in self._nodes if node.restart.waiting]
        return [*restarts, *self._server_group.work.tasks]

    def reports(self) -> list[NodeReport]:
        """The present role and slots of each node."""
        return [report_of(server) for server in self._servers]


async def _until(holds: Callable[[], bool]) -> None:
    while not holds():  # noqa: ASYNC110 - servers do not tell when they are ready
        await asyncio.sleep(_POLL_S)


def start_failure(host: str, port: int, warnings: Sequence[str]) -> str:
    """The message for a node that did not start, with the last warnings from its log."""
    return "\n  ".join([f"Node {host}:{port} cannot be started.", *warnings])


def shutdown_options(config: Config, signal_name: str, *, keeps: bool) -> tuple[bool | None, bool]:
    """The arguments `save` and `force` of `Server.shutdown`, from `shutdown-on-sigint` or `-sigterm`.

    Without a directory (`keeps` is False) nothing is saved unless these directives ask for it.
    """
    words = config.words(f"shutdown-on-{signal_name.lower()}") if signal_name in ("SIGINT", "SIGTERM") else ()
    save = True if "save" in words else False if "nosave" in words or not keeps else None
    return save, "force" in words or not keeps
