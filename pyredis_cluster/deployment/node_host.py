"""The interface to the place where nodes run: the process of a test or of `up`, or one process per node."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Generic, TypeVar

from pyredis_cluster.deployment.configuration.changes import NodeChanges, Overrides
from pyredis_cluster.deployment.node import Member

if TYPE_CHECKING:
    from random import Random
    from socket import socket

    from pyredis_cluster.config.config import Config
    from pyredis_cluster.deployment.events.timeline import Timeline
    from pyredis_cluster.deployment.safety_copy import UserFolder
    from pyredis_cluster.deployment.time.clock import Clock
    from pyredis_cluster.deployment.time.movable_loop import MovableLoop

MemberT = TypeVar("MemberT", bound=Member)


class NodeHost(ABC, Generic[MemberT]):
    """Creates the nodes of a deployment, and provides the clock and the event timeline that they share.

    Subclasses decide where the nodes run: in this process, or each in its own.
    """

    timeline: Timeline
    random: Random
    clock: Clock | None = None
    """The clock with which a test moves the time of the nodes. None if their time cannot be moved."""
    movable: MovableLoop | None = None
    """The event loop wrapper that `clock` moves. None if a reset cannot set the time back."""
    is_local = True
    """Whether the nodes run in this process."""
    is_kept = False
    """Whether the nodes and their files outlive the deployment, as with `up --dir`.

    If so, files are never deleted, and nodes cannot be added or removed.
    """
    start_limit_s = 60.0
    """How long nodes may take to get ready when they have loaded their data."""
    open_socket: Callable[[str, int, int], socket] | None = None
    """Opens a listening socket as a node does. None in virtual time, where nodes reach no other program."""

    @abstractmethod
    def new_node(self) -> MemberT:
        """Create another node on a free port, without starting it."""

    @abstractmethod
    def reserve_port(self) -> int:
        """Return a free port to which a node can move."""

    @abstractmethod
    def build_config(self, node: MemberT, overrides: Overrides, changed: Collection[str]) -> Config:
        """Return the configuration of a node's next start, as `NodeConfiguration.build` does."""

    @abstractmethod
    def format_directives(self, directives: Mapping[str, str | int]) -> str:
        """Return the argument or the options that set these directives, as the end of a message."""

    @abstractmethod
    def check_changes(self, node: MemberT, changes: NodeChanges, overrides: Overrides) -> None:
        """Check a start with `changes`, after which the node would have `overrides`.

        Raises ValueError if the node refuses them, and StartError if another program has the new port.
        """

    @abstractmethod
    async def supervise(self, start: Callable[[], Awaitable[None]]) -> None:
        """Await `start()`, which starts all nodes, and add the cause to the error if it fails."""

    def release_added_nodes(self) -> None:
        """Release the ports from `new_node` and `reserve_port`, which no node has after a reset."""

    def begin_again(self, nodes: Sequence[MemberT]) -> None:
        """Begin a new timeline. This runs at the end of each reset of `nodes`."""
        self.timeline.begin()

    def describe_user_folder(self, nodes: Sequence[MemberT]) -> UserFolder | None:
        """Return what `nodes` have in a folder of the user, or None without one. Raises OSError."""
        return None

    def record_changes(self, node: MemberT, changes: NodeChanges) -> None:
        """Remember for the next run that a node has started with `changes`."""

    def record_primary(self, primary: MemberT) -> None:
        """Remember a failover without sentinels for the next start, also for the servers that are down."""

    def write_files(self) -> None:
        """Write the files that the nodes need and do not have yet. This runs before all nodes start."""
