"""Runs the nodes of `pyredis-cluster up --processes`, each in a process of its own."""

from __future__ import annotations

import asyncio
import contextlib
import pickle
from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final

from pyredis_cluster.cli.up.nodes.fleet import Fleet
from pyredis_cluster.cli.up.nodes.launch import spawn
from pyredis_cluster.cli.up.options import relocate_paths
from pyredis_cluster.cli.up.report import complain
from pyredis_cluster.deployment.events.timeline import Timeline
from pyredis_cluster.deployment.processes.node import Launched, ProcessNode
from pyredis_cluster.server.errors import StateError

if TYPE_CHECKING:
    from pyredis_cluster.cli.up.options import NodePlan, UpOptions

_PATIENCE_S: Final = 5.0
"""Seconds to wait for nodes to exit before killing them. With `--dir`, there is no such limit."""


class ProcessFleet(Fleet):
    """Nodes that run in a process each. `launched` has the first process of each node, by port."""

    is_local = False

    def __init__(
        self,
        loop: asyncio.AbstractEventLoop,
        options: UpOptions,
        plans: Sequence[NodePlan],
        launched: Mapping[int, Launched],
    ) -> None:
        self._loop = loop
        self._launched = dict(launched)
        self._ending: asyncio.Future[None] | None = None
        self._crashed: set[ProcessNode] = set()
        """The nodes whose last process has died before `stop`, other than by FAULT."""
        super().__init__(options, plans, Timeline(loop.time))

    def _create_node(self, plan: NodePlan) -> ProcessNode:
        return ProcessNode(
            self._loop, self.options.host, plan.port, partial(self._launch, plan), self, self._report_exit
        )

    def _launch(self, plan: NodePlan) -> Launched:
        """Take the node's waiting process, or spawn a new one, and send it the options."""
        if self.is_stopped:
            raise StateError("the nodes are ending")
        process = self._launched.pop(plan.port, None) or spawn(f"{self.options.host}:{plan.port}")
        options, plan = relocate_paths(self.options, plan, self._directory.locate)
        with contextlib.suppress(OSError):  # If the process has ended, its channel reports that.
            process.requests.write(pickle.dumps((options, plan, not self._is_starting)))
            process.requests.flush()
        return process

    def _report_exit(self, node: ProcessNode, is_killed: bool) -> None:
        """Report that the process of a node has exited."""
        self._crashed.discard(node)
        if self.is_stopped:
            if self.is_kept and node.exit_code != 0:
                self._report_loss(node)
        elif is_killed:
            self.timeline.add(f"{node.host}:{node.port}", "killed")
        elif self.reports:
            complain(f"Node {node.host}:{node.port} (pid {node.pid}) has ended: {node.end_text}.")
            if node.exit_code != 0:
                self._crashed.add(node)

    def _report_loss(self, node: ProcessNode) -> None:
        self._is_data_lost = True
        complain(f"Node {node.host}:{node.port} has ended without saving its data: {node.end_text}.")

    def _report_crashes(self, non_replicas: Sequence[ProcessNode]) -> None:
        """At shutdown, report data loss for primaries that crashed earlier.

        Nothing is reported if as many primaries run as there are shards, because replicas have then taken
        over.
        """
        if sum(node.is_up for node in non_replicas) < self.options.shape.primaries:
            for node in non_replicas:
                if node in self._crashed and not node.is_up:
                    self._report_loss(node)
        self._crashed.clear()

    def kill(self) -> None:
        for node in self.deployment.nodes:
            node.kill()

    def _stop_all(self, signal_name: str, force: bool) -> None:
        self._ending = asyncio.ensure_future(self._stop_in_order(signal_name, force))

    async def _stop_in_order(self, signal_name: str, force: bool) -> None:
        """Stop the nodes group by group, and report those that lose data or keep running."""
        groups = await self._groups_in_stop_order()
        if self.is_kept:
            _, non_replicas, _ = groups
            self._report_crashes(non_replicas)
        await self._announce_saving(signal_name)
        for group in groups:
            await asyncio.gather(*[self._stop_node(node, signal_name, force) for node in group if node.is_up])
        self._report_refusals()

    async def _stop_node(self, node: ProcessNode, signal_name: str, force: bool) -> None:
        """Stop one node. Without --dir, kill its process if that takes too long."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(None if self.is_kept else _PATIENCE_S):
                with contextlib.suppress(RuntimeError):  # The process has ended meanwhile.
                    if not await self._shut_down(node, signal_name, force):
                        return
                await node.wait_until_ended()
        node.kill()
