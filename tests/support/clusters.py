"""Cluster nodes in this process on real sockets, and a parser for CLUSTER NODES."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any, NamedTuple, cast

from pyredis_cluster.config.config import Config
from pyredis_cluster.deployment.configuration.directives import set_directives
from pyredis_cluster.server.cluster.driver import ClusterDriver
from pyredis_cluster.server.log import Log
from pyredis_cluster.server.net.network import Network
from pyredis_cluster.server.server import Server
from pyredis_cluster.server.system_clock import SystemClock
from tests.support.inprocess import Client, Harness
from tests.support.ports import free_port, release_port


class LocalNode:
    """A cluster node in this process. `lines` has its log. `run` executes requests without a socket."""

    def __init__(
        self, directory: Path, network: Network, *, port: int | None = None, **directives: object
    ) -> None:
        self.port = port or free_port(with_bus=True)
        self.lines: list[str] = []
        values: dict[str, object] = {
            "port": self.port,
            "bind": "127.0.0.1",
            "dir": str(directory),
            "cluster_enabled": "yes",
            "cluster_config_file": f"nodes-{self.port}.conf",
            "cluster_node_timeout": 1000,
            "databases": 1,
            "loglevel": "debug",
        }
        config = Config()
        set_directives(config, {**values, **directives})
        log = Log(SystemClock(), lambda data: self.lines.append(data.decode()))
        self.server = Server(config, network.loop, network=network, log=log)

    @property
    def cluster(self) -> ClusterDriver:
        """The part of the server that runs the cluster bus."""
        assert self.server.cluster is not None
        return self.server.cluster

    async def start(self) -> None:
        """Start the server. If it is a primary, it accepts writes at once, not after the usual delay."""
        await self.server.start()
        self.cluster.settings.writable_delay_ms = 0
        self.client = self.connect()

    def connect(self) -> Client:
        """Create a client without a socket."""
        return Client(cast(Harness, SimpleNamespace(state=self.server.state)))

    def run(self, *words: str | bytes) -> Any:
        """Execute a request and return its reply."""
        return self.client.run(*words)

    def stop(self) -> None:
        """End the server and release its ports."""
        self.server.shutdown(save=False, now=True, force=True)
        release_port(self.port)


async def until(condition: Callable[[], object], limit_s: float = 10.0) -> float:
    """Wait until `condition()` is true. Returns the seconds this took; raises TimeoutError."""
    start = time.monotonic()
    while not condition():
        if time.monotonic() - start > limit_s:
            raise TimeoutError("condition not met in time")
        await asyncio.sleep(0.005)
    return time.monotonic() - start


class NodeView(NamedTuple):
    """A line of CLUSTER NODES without the fields that differ between nodes."""

    node_id: str
    address: str
    flags: frozenset[str]
    primary: str
    epoch: int
    slots: tuple[str, ...]


def parse_nodes(text: str) -> dict[str, NodeView]:
    """Parse CLUSTER NODES into a dictionary by node id."""
    views = {}
    for line in text.splitlines():
        node_id, address, flags, primary, _, _, epoch, _, *slots = line.split()
        names = frozenset(flags.split(",")) - {"myself"}
        views[node_id] = NodeView(node_id, address.split(",")[0], names, primary, int(epoch), tuple(slots))
    return views
