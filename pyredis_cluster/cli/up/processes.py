"""Runs the nodes of `pyredis-cluster up --processes`, each in a process of its own.

The nodes get their options and orders on standard input, and report their progress on standard output (see
`node.py`). They end when their input ends, so they also end if this process is killed.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import random
import threading
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from pyredis_cluster.cli.up.launch import Launched
from pyredis_cluster.cli.up.node import (
    FAILED,
    GO,
    HAPPENED,
    HINDERED,
    LOADED,
    READY,
    START,
    STARTED,
    STOP,
    STORY,
    UNSAVED,
    WANTS_STORY,
    to_json,
)
from pyredis_cluster.cli.up.obstacles import Obstacle, unless_hindered
from pyredis_cluster.cli.up.options import READY_S, NodePlan, UpOptions, node_config, starts_as_replica
from pyredis_cluster.cli.up.report import PRIMARY, NodeReport, cannot_save, complain, report_from
from pyredis_cluster.cli.up.sentinels import found_group
from pyredis_cluster.cli.up.shape import UpError
from pyredis_cluster.testing.events import Timeline

_PATIENCE_S = 5.0
"""Seconds to wait for nodes to exit before killing them. With `--dir`, there is no such limit."""


class NodeProcess:
    """The process of one node; a thread reads its reports.

    `unsaved` is called with log lines if the node keeps running after STOP because it cannot save its data.
    The events of the node are added to `timeline`, with its `address`.
    """

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        node: NodePlan,
        launched: Launched,
        unsaved: Callable[[NodeProcess, list[str]], None],
        timeline: Timeline | None = None,
        address: str = "",
    ) -> None:
        self._timeline = timeline or Timeline(loop.time)
        self._address = address
        self._unsaved = unsaved
        self.node = node
        self.pid = launched.pid
        self._launched = launched
        self._loop = loop
        self._failure = ""
        self.obstacle = Obstacle()
        self._told: dict[str, asyncio.Future[Any]] = {
            event: loop.create_future() for event in (LOADED, STARTED, READY)
        }
        self.ended: asyncio.Future[int] = loop.create_future()
        """The exit code once the process has ended; negative for a signal."""
        threading.Thread(target=self._listen, daemon=True).start()

    def tell(self, line: str) -> None:
        """Send a line to the standard input of the process, unless it has ended."""
        with contextlib.suppress(OSError, ValueError):
            self._launched.requests.write(line.encode() + b"\n")

    def end(self) -> None:
        """End the process by closing its standard input."""
        with contextlib.suppress(OSError):
            self._launched.requests.close()

    def kill(self) -> None:
        """Kill the process."""
        if not self.ended.done():
            self._launched.kill()

    async def told(self, event: str) -> Any:
        """Wait until the process reports an event, such as READY, and return the details of the report.

        Raises UpError if the process ends or fails instead.
        """
        return await asyncio.shield(self._told[event])

    @property
    def is_ready(self) -> bool:
        """Whether the node has reported that it is ready."""
        return self._told[READY].done()

    def _listen(self) -> None:
        with self._launched.answers as answers:
            for line in answers:
                self._loop.call_soon_threadsafe(self._heard, line)
        code = self._launched.wait()
        # Report the exit code to the event loop. That raises RuntimeError if the loop is already closed.
        with contextlib.suppress(RuntimeError):
            self._loop.call_soon_threadsafe(self._has_ended, code)

    def _heard(self, line: bytes) -> None:
        event, details = json.loads(line)
        if event == FAILED:
            self._failure = str(details)
        elif event == HINDERED:
            self.obstacle = Obstacle(*details)
        elif event == UNSAVED:
            self._unsaved(self, details)
        elif event == HAPPENED:
            what, is_error = details
            if is_error:
                self._timeline.note_error(self._address, what, what)
            else:
                self._timeline.note(self._address, what)
        elif event == WANTS_STORY:
            self.tell(f"{STORY} {json.dumps([str(each) for each in self._timeline.events])}")
        elif not self._told[event].done():
            self._told[event].set_result(details)

    def _has_ended(self, code: int) -> None:
        self.ended.set_result(code)
        for waiter in self._told.values():
            if not waiter.done():
                text = self._failure or f"Node {self.node.port} ended: {self.end_text}."
                waiter.set_exception(UpError(text))
                # Retrieve the exception. If nobody waits for this event, asyncio would otherwise log it.
                waiter.exception()

    @property
    def end_text(self) -> str:
        """How the process ended, for messages: `exit code 1` or `signal 9`."""
        code = self.ended.result()
        return f"signal {-code}" if code < 0 else f"exit code {code}"


class ProcessFleet:
    """All nodes of one `up`, each in a process of its own."""

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        options: UpOptions,
        plans: Sequence[NodePlan],
        launched: Sequence[Launched],
    ) -> None:
        self._options = options
        self._plans = plans
        self._is_new = False
        self._is_stopped = False
        self._signal_name = ""
        self._goes_on = False
        self._is_data_lost = False
        self._ending: asyncio.Future[None] | None = None
        self._reports: list[NodeReport] = []
        self.timeline = Timeline(loop.time)
        """The events of the nodes since they became ready."""
        self._processes = [
            NodeProcess(loop, node, process, self._cannot_save, self.timeline, f"{options.host}:{node.port}")
            for node, process in zip(plans, launched, strict=True)
        ]
        self._watches = [loop.create_task(self._watch(process)) for process in self._processes]

    async def start(self) -> None:
        """Start all nodes and wait until they are ready. Raises UpError."""
        if self._options.shape.is_cluster:
            self._found()
        else:
            found_group(self._options, self._plans)
        for process in self._processes:
            process.tell(to_json(self._options, process.node))
        try:
            async with asyncio.timeout(READY_S + len(self._plans)):
                await self._start_in_order()
        except TimeoutError:
            waiting = [
                f"{self._options.host}:{each.node.port}" for each in self._processes if not each.is_ready
            ]
            raise UpError(f"These nodes did not become ready in time: {', '.join(waiting)}.") from None
        self.timeline.begin()
        for process in self._processes:
            process.tell(GO)
        self._reports = [report_from(await each.told(READY)) for each in self._processes]

    async def _start_in_order(self) -> None:
        await self._all(LOADED, self._processes)
        # A replica that cannot connect to its primary tries again only after a second, and a sentinel that
        # finds a disconnected replica checks it again even later. So start primaries first, then replicas,
        # then sentinels.
        servers = [each for each in self._processes if not each.node.is_sentinel]
        replicas = [each for each in servers if starts_as_replica(each.node)]
        await self._begin([each for each in servers if each not in replicas])
        await self._begin(replicas)
        await self._until_ready(servers)
        await self._begin([each for each in self._processes if each.node.is_sentinel])
        await self._until_ready(self._processes)

    async def _until_ready(self, processes: Sequence[NodeProcess]) -> None:
        await unless_hindered(
            self._all(READY, processes),
            self._options.host,
            lambda: {each.node.port: each.obstacle for each in processes},
        )

    def _found(self) -> None:
        """Give each new node a nodes.conf that lists all nodes, so that the nodes start as one cluster."""
        from pyredis_cluster.server.groups.initial_config import nodes_confs_of, write_nodes_conf
        from pyredis_cluster.server.storage.disk import SystemDisk

        configs = [node_config(self._options, node) for node in self._plans]
        texts = nodes_confs_of(configs, self._options.shape.primaries, random.Random())
        disk = SystemDisk(asyncio.get_running_loop())
        # If a file is locked or not accessible, the start of that node reports it.
        with contextlib.suppress(OSError):
            places = [(disk, config.path("cluster-config-file")) for config in configs]
            self._is_new = write_nodes_conf(places, texts, where_empty=True)

    async def _begin(self, processes: Iterable[NodeProcess]) -> None:
        for process in processes:
            process.tell(f"{START} {int(self._is_new)}")
        await self._all(STARTED, processes)

    async def _all(self, event: str, processes: Iterable[NodeProcess]) -> None:
        await asyncio.gather(*[each.told(event) for each in processes])

    def stop(self, signal_name: str = "", *, force: bool = False) -> None:
        """Save the data and end all nodes. Nodes that cannot save keep running, unless `force` is set."""
        self._is_stopped = True
        self.timeline.listeners.clear()
        self._signal_name = signal_name
        self._ending = asyncio.ensure_future(self._end_all(force=force))

    @property
    def goes_on(self) -> bool:
        """Whether a node still runs after `stop` because it cannot save its data."""
        return self._goes_on

    def kill(self) -> None:
        """Kill all processes that still run."""
        for process in self._processes:
            process.kill()

    def _cannot_save(self, process: NodeProcess, reasons: list[str]) -> None:
        self._goes_on = True
        complain(cannot_save(self._options.host, process.node.port, reasons))

    async def _end_all(self, *, force: bool) -> None:
        # End replicas and sentinels first, because they would log that their primaries have gone.
        primaries = {report.port for report in self._reports if report.role == PRIMARY}
        last = [each for each in self._processes if each.node.port in primaries]
        keeps = self._options.directory is not None
        for group in ([each for each in self._processes if each not in last], last):
            for process in group:
                process.tell(f"{STOP} {self._signal_name}")
                if force or not keeps:
                    process.end()
            if not group:
                continue
            await asyncio.wait([each.ended for each in group], timeout=None if keeps else _PATIENCE_S)
            for process in group:
                process.kill()

    @property
    def is_stopped(self) -> bool:
        """Whether `stop` has been called."""
        return self._is_stopped

    async def wait_until_stopped(self) -> int:
        """Wait until the last node has ended. Returns the exit code."""
        codes = await asyncio.shield(asyncio.gather(*self._watches))
        return 1 if self._is_data_lost or (any(codes) and not self._is_stopped) else 0

    async def _watch(self, process: NodeProcess) -> int:
        code = await process.ended
        if self._is_stopped:
            self._is_data_lost |= bool(code) and self._options.directory is not None
        elif self._reports:
            where = f"{self._options.host}:{process.node.port}"
            complain(f"Node {where} (pid {process.pid}) has ended: {process.end_text}.")
        return code

    def reports(self) -> list[NodeReport]:
        """The present role and slots of each node."""
        return self._reports
