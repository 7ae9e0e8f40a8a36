"""What commands and INFO need to know about this server's replicas.

`server.replication.replicas` implements it. A replica can have replicas, too.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Protocol

from pyredis_cluster.protocol.reply import Reply
from pyredis_cluster.replication.primary import Replica

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.execution.session import Session


def is_replica(server: ServerState) -> bool:
    """Whether a server is a replica, even if it has lost its primary."""
    roles = server.replication_roles
    return roles is not None and roles.primary is not None


class Replicas(Protocol):
    """The replicas of this server, in the order in which they connected."""

    @property
    def good_count(self) -> int:
        """How many replicas are not behind by more than `min-replicas-max-lag`.

        0 if `min-replicas-to-write` or `min-replicas-max-lag` is 0.
        """

    def __len__(self) -> int:
        """The number of replicas, in any state."""

    def __iter__(self) -> Iterator[Replica]:
        """All replicas."""

    def of(self, session: Session) -> Replica | None:
        """The replica that uses this client connection; None if the client is not a replica."""

    def announce(self, session: Session) -> Replica:
        """The `Replica` object of a client. If the client was not a replica yet, it becomes one."""

    def synchronise(self, session: Session, argv: Sequence[bytes]) -> Reply:
        """Start to sync a replica (PSYNC or SYNC). Returns NO_REPLY; raises CommandError."""

    def acknowledged(self, session: Session, offset: int, aof_offset: int | None) -> None:
        """Record the offsets that a replica has sent with REPLCONF ACK."""

    def replied(self, session: Session, reply: Reply = None) -> None:
        """Disconnect a replica whose request caused `reply`, which would corrupt the replication stream."""

    def forget(self, session: Session) -> None:
        """Forget a client that has disconnected."""

    def feed(self, data: bytes) -> None:
        """Append `data` to the replication stream, and so to the backlog and the output of the replicas."""

    def replicate(self, request: list[bytes]) -> None:
        """Send all replicas a request that this server does not run itself (DEBUG REPLICATE)."""

    def disconnect_all(self) -> None:
        """Disconnect all replicas, so that they reconnect and learn this server's current replication id."""

    def role_changed(self) -> None:
        """Called when this server has become a primary or a replica. Its own replicas stay connected."""

    def history_changed(self) -> None:
        """Called when this server has a new replication id, or is about to load the data of a primary.

        All replicas are disconnected and must sync again. The next replicated command is preceded by SELECT.
        """

    def keep_backlog(self) -> None:
        """Start to keep a backlog if there is none."""

    def request_acknowledgements(self) -> None:
        """Ask the replicas for their offsets at the end of this turn of the event loop."""
