"""Handles: the objects with which a test controls servers that run in another thread.

A handle forwards each call to that thread. These base classes have the methods that return at once.
Subclasses add the methods that wait, such as `start`. The subclasses are in the module `blocking` for
synchronous tests, and in `awaitable` for asynchronous tests.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any, Generic, TypeVar, cast

from pyredis_cluster.deployment.faults import NodeFaults

if TYPE_CHECKING:
    from pyredis_cluster.deployment.cluster.slot_migration import SlotMigration
    from pyredis_cluster.deployment.data.snapshot import ClusterSnapshot, Data
    from pyredis_cluster.deployment.events.timeline import Event
    from pyredis_cluster.deployment.traffic.recording import TrafficRecording
    from pyredis_cluster.server.tls.certificates import Certificates
    from pyredis_cluster.testing.loop_thread import LoopThread
    from pyredis_cluster.testing.servers.base import ServerGroup
    from pyredis_cluster.testing.servers.cluster import Cluster
    from pyredis_cluster.testing.servers.cluster_node import ClusterNode
    from pyredis_cluster.testing.servers.node import Node
    from pyredis_cluster.testing.servers.server import ServerNode


class RemoteNode:
    """The handle of a server that runs in another thread.

    `BlockingNode` and `AwaitableNode` add the methods that wait.
    """

    def __init__(self, node: Node, thread: LoopThread) -> None:
        self._node = node
        self._thread = thread
        self.host = node.host

    def __repr__(self) -> str:
        return repr(self._node)

    def _note_use(self, member: str) -> None:
        self._node.surroundings.used_members.add(member)

    @property
    def port(self) -> int:
        """The port for clients."""
        self._note_use("port")
        return self._node.port

    @property
    def log(self) -> list[str]:
        """The latest lines of the server's log."""
        return self._thread.call(lambda: list(self._node.log))

    @property
    def faults(self) -> NodeFaults:
        """An object that injects faults into this server. Raises RuntimeError if the server is down.

        For example, after `node.faults.error("BUSY later")`, requests get this error as their reply.
        """
        self._note_use("faults")
        return NodeFaults(self._thread.call(lambda: self._node.server), self._thread.call)

    # `python -m tests.generators.handles` generates the rest of this class.

    @property
    def address(self) -> str:
        """The address for clients, as `host:port`."""
        self._note_use("address")
        return self._node.address

    @property
    def url(self) -> str:
        """The URL for clients, with the server's password if it has one: `redis://:password@host:port`.

        With TLS, it begins with `rediss`.
        """
        self._note_use("url")
        return self._node.url

    @property
    def certificates(self) -> Certificates | None:
        """The paths of the certificates for clients: `ca`, `client` and `client_key`; None without TLS."""
        return self._node.certificates

    @property
    def events(self) -> list[Event]:
        """The latest events of this server, oldest first, such as failures, votes and error replies."""
        self._note_use("events")
        return self._thread.call(lambda: self._node.events)

    @property
    def is_up(self) -> bool:
        """Whether the server is running. A paused server counts as running."""
        self._note_use("is_up")
        return self._thread.call(lambda: self._node.is_up)

    @property
    def is_paused(self) -> bool:
        """Whether the server is paused, by `pause` or by DEBUG SLEEP."""
        self._note_use("is_paused")
        return self._thread.call(lambda: self._node.is_paused)

    @property
    def is_replica(self) -> bool:
        """Whether the server sees itself as a replica; False while it is down."""
        self._note_use("is_replica")
        return self._thread.call(lambda: self._node.is_replica)

    def kill(self) -> None:
        """Stop the server at once, as `kill -9` does: it saves nothing and tells no other node."""
        self._note_use("kill")
        self._thread.call(self._node.kill)

    def stop(self, *, save: bool | None = None) -> None:
        """Stop the server as SHUTDOWN NOW does.

        It saves its data, unless the directive `save` is "". The argument `save` overrides that.
        """
        self._note_use("stop")
        self._thread.call(lambda: self._node.stop(save=save))

    def pause(self, seconds: float = math.inf) -> None:
        """Suspend the server as SIGSTOP does, for some seconds or until `resume`. Connections stay open.

        Raises RuntimeError if the server is down.
        """
        self._note_use("pause")
        self._thread.call(self._node.pause, seconds)

    def resume(self) -> None:
        """End a pause. Raises RuntimeError if the server is down."""
        self._thread.call(self._node.resume)

    def snapshot(self) -> Data:
        """Copy all keys with their remaining TTL. Pass the result to `restore`. O(data).

        Raises RuntimeError if the server is down.
        """
        self._note_use("snapshot")
        return self._thread.call(self._node.snapshot)

    def restore(self, snapshot: Data) -> None:
        """Replace all data with that of a snapshot, which may come from another server. O(data).

        Keys get the remaining TTL that they had when the snapshot was taken. Replicas get the data,
        too. Raises RuntimeError if the server is a replica, is down, or has fewer databases than the snapshot
        needs.
        """
        self._thread.call(self._node.restore, snapshot)

    def run(self, *words: str | bytes | int) -> Any:
        """Run the command in `words` inside the server, such as `run("GET", "key")`, and return its reply.

        The reply is as hiredis parses it, with bytes for strings. This needs no connection, and does not
        follow redirections. Raises `hiredis.ReplyError` for an error reply, and RuntimeError for a command
        that has to wait, or if the server is down.
        """
        self._note_use("run")
        return self._thread.call(self._node.run, *words)


class RemoteServer(RemoteNode):
    """The handle of a standalone `Server` that runs in another thread."""

    _node: ServerNode

    def record_traffic(self) -> TrafficRecording:
        """Return an object that records the requests on all nodes during its `with` block."""
        from pyredis_cluster.deployment.traffic.recording import TrafficRecording

        return TrafficRecording(self._node.deployment.traffic, self._thread.call)

    # `python -m tests.generators.handles` generates the rest of this class.

    @property
    def story(self) -> str:
        """The latest events of this server as text, one line for each."""
        self._note_use("story")
        return self._thread.call(lambda: self._node.story)

    def heal(self) -> None:
        """End all faults and the pause of this server."""
        self._thread.call(self._node.heal)


class RemoteClusterNode(RemoteNode):
    """The handle of a cluster node that runs in another thread."""

    _node: ClusterNode

    # `python -m tests.generators.handles` generates the rest of this class.

    @property
    def node_id(self) -> str:
        """The id of the node, as CLUSTER MYID returns it. Raises RuntimeError if the node is down."""
        return self._thread.call(lambda: self._node.node_id)

    @property
    def primary_id(self) -> str:
        """The id of the primary that this node replicates; empty for a primary.

        Raises RuntimeError if the node is down.
        """
        return self._thread.call(lambda: self._node.primary_id)

    @property
    def slots(self) -> list[tuple[int, int]]:
        """The slots that the node owns, as ranges: pairs of a first and a last slot.

        This is the node's own view. Raises RuntimeError if the node is down.
        """
        self._note_use("slots")
        return self._thread.call(lambda: self._node.slots)


_NodeT = TypeVar("_NodeT", bound=RemoteNode)
_ClusterNodeT = TypeVar("_ClusterNodeT", bound=RemoteClusterNode)


class RemoteSlotMigration(Generic[_ClusterNodeT]):
    """The handle of one slot's migration from the node `source` to `target`, which run in another thread."""

    def __init__(
        self, migration: SlotMigration[Any], thread: LoopThread, source: _ClusterNodeT, target: _ClusterNodeT
    ) -> None:
        self._migration = migration
        self._thread = thread
        self.slot = migration.slot
        self.source = source
        self.target = target


class RemoteServerGroup(Generic[_NodeT]):
    """The handle of a group of servers in another thread. Each node gets a handle of class `node_type`."""

    def __init__(self, hosted: ServerGroup[Any], thread: LoopThread, node_type: type[_NodeT]) -> None:
        self._group = hosted
        self._thread = thread
        self._node_type = node_type
        self._handles: dict[Node, _NodeT] = {}

    def _note_use(self, member: str) -> None:
        self._group.surroundings.used_members.add(member)

    def _wrap(self, node: Node) -> _NodeT:
        """Return the handle of a node, which is created on first use."""
        if node not in self._handles:
            self._handles[node] = self._node_type(node, self._thread)
        return self._handles[node]

    def _unwrap(self, handle: RemoteNode) -> Any:
        """Return the node behind a handle. Raises ValueError if it is not a handle of these servers."""
        for node, node_handle in self._handles.items():
            if node_handle is handle:
                return node
        raise ValueError(f"pass one of the nodes of these servers, not {handle!r}")

    @property
    def behind(self) -> tuple[ServerGroup[Any], LoopThread]:
        """The group of servers that this object wraps, and the thread that runs their event loop."""
        return self._group, self._thread

    def record_traffic(self) -> TrafficRecording:
        """Return an object that records the requests on all nodes during its `with` block."""
        from pyredis_cluster.deployment.traffic.recording import TrafficRecording

        return TrafficRecording(self._group.deployment.traffic, self._thread.call)

    # `python -m tests.generators.handles` generates the rest of this class.

    @property
    def nodes(self) -> list[_NodeT]:
        """All servers, in the order in which they were created."""
        return [self._wrap(node) for node in self._group.nodes]

    @property
    def endpoint(self) -> tuple[str, int] | None:
        """The host and port that follow the primary; None without the option `endpoint`."""
        self._note_use("endpoint")
        return self._group.endpoint

    @property
    def events(self) -> list[Event]:
        """The latest events of all servers, oldest first, such as failures, votes and error replies."""
        self._note_use("events")
        return self._thread.call(lambda: self._group.events)

    @property
    def story(self) -> str:
        """The latest events of all servers as text, one line for each."""
        self._note_use("story")
        return self._thread.call(lambda: self._group.story)

    @property
    def log(self) -> str:
        """The latest lines of the logs of all servers. Each line begins with the port of its server."""
        return self._thread.call(lambda: self._group.log)

    def heal(self) -> None:
        """End all faults, partitions and pauses of all nodes."""
        self._thread.call(self._group.heal)


class RemoteCluster(RemoteServerGroup[_ClusterNodeT]):
    """The handle of a cluster that runs in another thread.

    `BlockingCluster` and `AwaitableCluster` add the methods that wait, such as `wait_ready`.
    """

    _group: Cluster

    def snapshot(self) -> ClusterSnapshot:
        """Copy all keys with their remaining TTL, and the roles and slots of the nodes. O(data).

        Pass the result to `restore`. Raises RuntimeError unless all nodes run and agree (see `wait_ready`).
        """
        self._note_use("snapshot")
        # Unlike the cluster's own method, this one can wait for another operation or a script.
        return cast("ClusterSnapshot", self._thread.run(self._group.deployment.snapshot()))

    # `python -m tests.generators.handles` generates the rest of this class.

    @property
    def addresses(self) -> list[tuple[str, int]]:
        """The host and port of every node, for clients of any kind."""
        self._note_use("addresses")
        return self._group.addresses

    @property
    def url(self) -> str:
        """The URL of the endpoint, or else of the first node, with the password if there is one."""
        self._note_use("url")
        return self._group.url

    @property
    def primaries(self) -> list[_ClusterNodeT]:
        """The nodes that run and see themselves as primaries."""
        return [self._wrap(node) for node in self._thread.call(lambda: self._group.primaries)]

    @property
    def replicas(self) -> list[_ClusterNodeT]:
        """The nodes that run and see themselves as replicas."""
        return [self._wrap(node) for node in self._thread.call(lambda: self._group.replicas)]

    def node_for(self, key: str | bytes | int) -> _ClusterNodeT:
        """Return the primary that owns the slot of a key.

        `key` is a key, or the number of a slot. Raises LookupError if no running node owns the slot, and
        ValueError for a number that is not a slot.
        """
        return self._wrap(self._thread.call(self._group.node_for, key))

    def replicas_for(self, key: str | bytes | int) -> list[_ClusterNodeT]:
        """Return the running replicas of the primary that owns the slot of a key.

        `key` is a key, or the number of a slot. Raises LookupError if no running node owns the slot, and
        ValueError for a number that is not a slot.
        """
        return [self._wrap(node) for node in self._thread.call(self._group.replicas_for, key)]

    def partition(
        self, some: Iterable[_ClusterNodeT], others: Iterable[_ClusterNodeT], *, one_way: bool = False
    ) -> None:
        """Block all traffic between the nodes in `some` and those in `others`: cluster bus and replication.

        With `one_way`, only data from `some` to `others` is held back. Connections stay open, and the held
        data arrives after `heal`. Clients still reach all nodes.

        The partition lasts until `heal`, even if nodes restart. `wait_ready` waits for the majority's side.
        """
        self._note_use("partition")
        unwrapped_some = [self._unwrap(handle) for handle in some]
        unwrapped_others = [self._unwrap(handle) for handle in others]
        self._thread.call(lambda: self._group.partition(unwrapped_some, unwrapped_others, one_way=one_way))
