"""One server in the test's own process."""

from __future__ import annotations

import atexit
import os
from collections.abc import Sequence
from typing import TYPE_CHECKING

from pyredis_cluster.deployment.configuration.directives import with_options
from pyredis_cluster.deployment.node_host import NodeHost
from pyredis_cluster.deployment.options.spec import DirectiveValue, ServerSpec
from pyredis_cluster.deployment.shapes.base import Deployment
from pyredis_cluster.deployment.shapes.single import SingleDeployment
from pyredis_cluster.testing.handles.blocking import BlockingServer
from pyredis_cluster.testing.loop_thread import SHARED
from pyredis_cluster.testing.option_names import takes_options_of
from pyredis_cluster.testing.servers.base import ServerGroup
from pyredis_cluster.testing.servers.node import Node

if TYPE_CHECKING:
    from pyredis_cluster.deployment.traffic.recording import TrafficRecording


class ServerNode(Node):
    """The single node of a `Server`. It also has some methods of a group, such as `reset` and `heal`."""

    deployment: Deployment[ServerNode]

    @property
    def url(self) -> str:
        """The URL for clients, with the server's password if it has one: `redis://:password@host:port`.

        With TLS, it begins with `rediss`.
        """
        return self.url_at(self.endpoint_port or self.port)

    @property
    def story(self) -> str:
        """The latest events of this server as text, one line for each."""
        return str(self.surroundings.timeline)

    def record_traffic(self) -> TrafficRecording:
        """Return an object that records the requests on all nodes during its `with` block."""
        from pyredis_cluster.deployment.traffic.recording import TrafficRecording

        return TrafficRecording(self.deployment.traffic)

    def heal(self) -> None:
        """End all faults and the pause of this server."""
        if self.is_up:
            self.end_faults()

    async def reset(self) -> None:
        """Return to the state after the start: a primary with its original data and configuration."""
        await self.deployment.reset()

    async def wait_ready(self, limit_s: float = 60.0) -> None:
        """Wait until the server serves clients, for example after a start with `loading_s`.

        Raises TimeoutError, which names the reason, after `limit_s` seconds.
        """
        await self.deployment.wait_ready(limit_s)


def _has_loaded_files(node: Node) -> bool:
    """Return whether the server found data, or an RDB file, in its directory at the start."""
    state = node.server.state
    if state.keyspace.key_count() or state.function_libraries or state.modules.restoring_requests():
        return True
    return os.path.exists(node.server.config.path("dbfilename"))


class Server(ServerGroup[ServerNode]):
    """A server that accepts clients while a `with` block runs.

        async with Server(config={"maxmemory": "10mb"}) as server:
            await server.client().set("key", "value")

    `server` is a node. Outside a running event loop write `with`: `server` is then a `BlockingServer`, whose
    methods need no `await`. The server listens on a free port, unless you give `port`.

    With `dir` in `config`, the server loads its data from that folder, and saves it at the end of the block.

    With `endpoint=True`, `url` names a further port. For one that follows a failover, the server needs a
    replica: `SentinelGroup(replicas=1, sentinels=0, endpoint=True)`.

    `hosted="memorystore"` names the profile of a hosted service, or a `.toml` file. The server then refuses
    what that service refuses, and is a cluster of one node if the service is always a cluster.

    Raises ValueError for a directive that does not exist, for `port` in `config`, and for a `dir` that does
    not exist. The `with` block raises ValueError for a refused value of a directive, and StartError if the
    server cannot start. A `seed` that names a file raises TypeError: use `load`.
    """

    @takes_options_of(ServerSpec)
    def __init__(self, spec: ServerSpec) -> None:
        super().__init__(spec, spec.size, [spec.port] if spec.port else None)
        directives = with_options(spec.config, spec)
        if "port" in directives:
            raise ValueError("the port cannot be set in `config`: use the `port` argument")
        defaults: dict[str, DirectiveValue] = {}
        if spec.config_file:  # The default of `up --config`.
            defaults["repl-diskless-sync-delay"] = 0
        if self._size.is_cluster:
            defaults["databases"] = 1
            directives["cluster-enabled"] = True
        self._configure(defaults, directives)
        if spec.config_file:
            self._add_replica_login(has_replicas=False)
        directory = directives.get("dir")
        if directory is not None and not os.path.isdir(str(directory)):
            raise ValueError(f"dir {str(directory)!r}: no such directory")
        if directory is not None and spec.load:
            raise ValueError("`load` cannot be used with `dir`: the server would overwrite the files there")

    async def _start_nodes(self) -> None:
        """Start the server. If it has loaded data from its `dir`, resets will restore that data."""
        await super()._start_nodes()
        if "dir" in self._directives and _has_loaded_files(self.nodes[0]):
            from pyredis_cluster.deployment.data_distribution import use_current_data_as_initial

            use_current_data_as_initial(self.nodes[0])  # Emptying the server would empty these files, too.

    def _deploy(self, node_host: NodeHost[ServerNode], ports: Sequence[int]) -> Deployment[ServerNode]:
        """Create the node: a standalone server, or a one-node cluster if the hosted service is always one."""
        node = self._new_node(ports[0])
        if self._size.is_cluster:
            from pyredis_cluster.deployment.shapes.clustered import ClusterDeployment

            node.deployment = ClusterDeployment(node_host, [node], 1)
        else:
            node.deployment = SingleDeployment(node_host, [node])
        return node.deployment

    def _new_node(self, port: int) -> ServerNode:
        return ServerNode(self.surroundings, port, self._directives)

    if not TYPE_CHECKING:  # Type checkers would otherwise accept any attribute.

        def __getattr__(self, name: str) -> object:
            """Explain that attributes such as `url` belong to the object that `with` returns."""
            message = f"{type(self).__name__!r} object has no attribute {name!r}"
            if not name.startswith("_") and hasattr(BlockingServer, name):
                message += f": write `with Server() as server:`, and use `server.{name}`"
            raise AttributeError(message)

    async def __aenter__(self) -> ServerNode:
        await self.start()
        return self.nodes[0]

    def __enter__(self) -> BlockingServer:
        SHARED.start(self)
        if "dir" in self._directives:
            atexit.register(self._save_at_exit)
        return BlockingServer(self.nodes[0], SHARED)

    def __exit__(self, error_type: object = None, *details: object) -> None:
        atexit.unregister(self._save_at_exit)
        super().__exit__(error_type, *details)

    def _save_at_exit(self) -> None:
        """Python ends a block that is still open, as in a generator, after it has stopped our thread."""
        if not SHARED.has_inherited(self):
            SHARED.call(self._save_to_user_files)
