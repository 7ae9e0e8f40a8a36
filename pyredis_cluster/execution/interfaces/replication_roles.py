"""What commands, INFO and the cluster need to know about this server's role.

`server.replication.roles` implements it.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final, Protocol

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.replication.replica import LinkHistory

NO_FAILOVER: Final = "no-failover"


class ReplicationRoles(Protocol):
    """Tells whether this server is a replica, and of which primary, and can change that.

    A host name stays as it was given: it is not replaced by an IP address. Offsets count bytes of the
    primary's replication stream.
    """

    @property
    def primary(self) -> tuple[str, int] | None:
        """Host and port of this server's primary; None if this server is itself a primary."""

    @property
    def is_link_up(self) -> bool:
        """Whether this is a replica that receives its primary's stream."""

    @property
    def link_state(self) -> str:
        """`connect`, `connecting`, `handshake`, `sync` or `connected`; `none` on a primary (see ROLE)."""

    @property
    def processed_offset(self) -> int:
        """How much of the primary's stream was applied, even if the connection is lost; 0 if unknown."""

    @property
    def stream_offset(self) -> int:
        """How much of the primary's stream was applied; -1 without a connection. ROLE shows this."""

    @property
    def stream_database(self) -> int | None:
        """The database that is selected in the primary's stream; None without a stream."""

    @property
    def silence_ms(self) -> int | None:
        """Milliseconds since the primary last sent something, or since the connection to it was lost.

        If there never was a connection, the time since 1970. None while data is being loaded.
        """

    @property
    def failover_state(self) -> str:
        """`no-failover`, `waiting-for-sync` or `failover-in-progress`."""

    @property
    def link_history(self) -> LinkHistory:
        """The attempts to reach the primary, and the time without a link."""

    def info(self) -> Iterable[tuple[str, object]]:
        """The fields of INFO that only replicas have."""

    def follow(self, host: str, port: int, *, is_unrelated: bool = False) -> None:
        """Become a replica of the server at this address. Serve the old data until the new data arrives.

        With `is_unrelated`, report the offset 0 until then, and ask for a full sync.
        """

    def stop_following(self) -> None:
        """Promote this replica to a primary (REPLICAOF NO ONE). Does nothing on a primary.

        The server keeps its data and its replication offset.
        """

    def resume_from(self, replid: str, offset: int, database: int) -> None:
        """Record the replication id and offset of the loaded data, so that the next sync can be partial.

        `database` is the database that is selected at that offset of the replication stream.
        """

    def acknowledge(self) -> None:
        """Send the processed offset to the primary, which asked for it with REPLCONF GETACK.

        The offset includes the data that arrived together with REPLCONF GETACK.
        """

    def fail_over(self, host: str, port: int, *, timeout_ms: int, force: bool) -> None:
        """Hand the primary role over to a replica that has all data: the given one, or any if `host` is "".

        Waits up to `timeout_ms` (0: for ever) for such a replica, then gives up, or continues anyway with
        `force`.
        """

    def abort_failover(self, reason: str) -> None:
        """Cancel a running failover. This server stays the primary, or becomes it again."""

    @property
    def session(self) -> Session | None:
        """The session that runs the commands from the primary; None without a connection."""
