"""Runs a cluster in one process and one event loop."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from pyredis_cluster.protocol.slots import SLOT_COUNT
from pyredis_cluster.server import real_time
from pyredis_cluster.server.groups.initial_config import nodes_confs_of, write_nodes_conf
from pyredis_cluster.server.groups.readiness import has_copy, hasten, is_in_sync, serve_at_once

if TYPE_CHECKING:
    from pyredis_cluster.server.cluster.driver import ClusterDriver
    from pyredis_cluster.server.server import Server

_POLL_S = 0.005
_FIRST_POLLS_S = (0, 0, 0, 0.001, 0.001, 0.001, 0.002)
"""The first pauses between two checks. A small cluster only needs a few iterations of the event loop."""
_ANNOUNCE_S = 1.0


class LocalCluster:
    """Starts and stops the servers of one cluster.

    In a new cluster, the first `primaries` servers are primaries (by default all). The others become
    replicas, spread evenly over the primaries. Alternatively, `nodes_conf` has the content of nodes.conf for
    each server.
    """

    def __init__(
        self,
        servers: Sequence[Server],
        *,
        primaries: int | None = None,
        nodes_conf: Sequence[str] | None = None,
    ) -> None:
        self.servers = list(servers)
        self._given_nodes_conf = nodes_conf
        self._primary_count = len(self.servers) if primaries is None else primaries
        self._is_unfinished = False

    async def start(self) -> None:
        """Start all servers. If none has a nodes.conf yet, files for a new cluster are written first.

        Raises `StartError` for the first server that fails. Call `stop` then to end those already started.
        """
        is_new = self._is_unfinished = self._found()
        for server in self.servers:
            await server.start()
            if server.cluster is not None:
                server.cluster.settings.suspects_nobody = True
            if is_new:
                serve_at_once(server)
        for node in self._nodes():
            node.settings.suspects_nobody = False
        for server in self.servers:
            server.clock_moved()
        self._is_unfinished = False

    def _found(self) -> bool:
        """Write the nodes.conf files of a new cluster, unless a server already has one.

        Return whether they were written.
        """
        try:
            return self._write_nodes_conf(self._nodes_conf(), where_empty=True)
        except OSError:
            # Ignore the error here, because the server will report it when it starts.
            return False

    def _write_nodes_conf(self, texts: Sequence[str], *, where_empty: bool = False) -> bool:
        places = [(server.disk, server.config.path("cluster-config-file")) for server in self.servers]
        return write_nodes_conf(places, texts, where_empty=where_empty)

    def _nodes_conf(self) -> Sequence[str]:
        if self._given_nodes_conf is not None:
            return self._given_nodes_conf
        configs = [server.config for server in self.servers]
        return nodes_confs_of(configs, self._primary_count, self.servers[0].state.random)

    @property
    def is_whole(self) -> bool:
        """Whether all slots are assigned to these nodes."""
        return sum(node.core.state.myself.slot_count for node in self._nodes()) == SLOT_COUNT

    async def wait_until_ready(self, *, limit_s: float = 60.0) -> None:
        """Wait until all nodes serve clients, and CLUSTER SLOTS shows all replicas. Raises TimeoutError."""
        nodes = self._nodes()
        async with asyncio.timeout(limit_s):
            await _until(lambda: all(node.core.state.ok and is_in_sync(node) for node in nodes))
            for server in self.servers:
                hasten(server)
            await _until(lambda: all(has_copy(node) for node in nodes))
            while not self._all_see_all_copies():
                for server in self.servers:
                    hasten(server)
                # In a large cluster, it takes a while until all nodes hear of all replicas. Wait before the
                # nodes announce their state again, because more messages would slow them down.
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(_ANNOUNCE_S):
                        await _until(self._all_see_all_copies)

    def stop(self, *, save: bool | None = False, force: bool | None = None) -> bool:
        """Shut down all servers. Return False if some continue because they cannot save their data.

        With `save` None, data is saved if there are save points. `force` ends servers even if saving fails;
        by default, it is only set if `save` is False.
        """
        force = save is False if force is None else force
        ended = [server.shutdown(save=save, now=True, force=force) for server in self.servers]
        if self._is_unfinished:
            # The start was not completed. Empty the nodes.conf files: the next start may use other ports.
            with contextlib.suppress(OSError):
                self._write_nodes_conf([""] * len(self.servers))
        return all(ended)

    async def wait_until_stopped(self) -> None:
        """Wait until all servers have stopped, including servers that replace others during the wait."""
        while running := [server for server in self.servers if not server.stopped.is_set()]:
            await running[0].stopped.wait()

    def _nodes(self) -> list[ClusterDriver]:
        return [server.cluster for server in self.servers if server.cluster is not None]

    def _all_see_all_copies(self) -> bool:
        nodes = self._nodes()
        replica_ids = {node.my_id for node in nodes if node.is_replica}
        return all(
            other.repl_offset or other.node_id not in replica_ids or other is node.core.state.myself
            for node in nodes
            for other in node.core.state.nodes.values()
        )


async def _until(holds: Callable[[], bool]) -> None:
    # Poll, because the nodes have no event that could be awaited.
    pauses_s = iter(_FIRST_POLLS_S)
    while not holds():
        await real_time.sleep(next(pauses_s, _POLL_S))
