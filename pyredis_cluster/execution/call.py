"""The context in which a command handler runs: database, server and client."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import Reply

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.execution.session import Session
    from pyredis_cluster.keyspace.database import Database
    from pyredis_cluster.keyspace.keyspace import Keyspace
    from pyredis_cluster.keyspace.types.value import Value


class Call:
    """The context of a running command. A session uses one object for all commands, so do not store it.

    `db` is the selected database, `keyspace` has all of them.
    """

    __slots__ = ("db", "keyspace", "server", "session")

    def __init__(self, server: ServerState, session: Session) -> None:
        self.server = server
        self.session = session
        self.keyspace: Keyspace = server.keyspace
        self.db: Database = server.keyspace.databases[0]

    @property
    def now_ms(self) -> int:
        """Unix time in milliseconds. It does not change during a command."""
        return self.keyspace.now_ms

    @property
    def resp(self) -> int:
        """The protocol version of the client: 2 or 3."""
        return self.session.resp

    def propagate(self, *argv: bytes) -> None:
        """Propagate `argv` to replicas and the AOF instead of the request.

        To propagate several commands, call this once for each.
        """
        self.server.propagation.replace(self.db.index, list(argv))

    def propagate_nothing(self) -> None:
        """Propagate nothing for this request, although it has changed data."""
        self.server.propagation.replace_with_nothing()

    def propagate_as_is(self) -> None:
        """Propagate this request, although it has changed no data (FLUSHALL of an empty server)."""
        self.server.propagation.force()

    def propagate_to_replicas(self) -> None:
        """Propagate this request to replicas but not to the AOF, although it has changed no data."""
        self.server.propagation.force(only_replicas=True)

    def with_errors(self, argv: list[bytes], replies: list[Reply]) -> list[Reply]:
        """Count the errors among the elements of a reply, and return `replies`. The call fails only once."""
        for number, error in enumerate(each for each in replies if isinstance(each, CommandError)):
            self.server.count_error(self.session, self.server.table.find(argv), error, is_further=number > 0)
        return replies

    def signal_ready(self, key: bytes) -> None:
        """Let clients that wait for `key` try again after this command, although the key is not new."""
        self.server.blocking.signal(self.db.index, key)

    def block(
        self,
        keys: list[bytes],
        timeout_ms: int,
        timeout_reply: Reply,
        kind: type[Value] | None = None,
        *,
        argv: list[bytes] | None = None,
        needs_keys: bool = False,
    ) -> Reply:
        """Wait until one of `keys` is ready, then run the request again; 0 ms waits for ever.

        Only keys of the type `kind` end the wait; None accepts any. If `argv` is given, it is run instead of
        the request. With `needs_keys`, the request also runs again when a key is removed or replaced.

        The handler must return the result: NO_REPLY, or `timeout_reply` if the client may not block (inside
        MULTI or a script).
        """
        return self.server.blocking.block(
            self.session,
            self.db,
            keys,
            timeout_ms,
            timeout_reply,
            kind,
            argv=argv,
            needs_keys=needs_keys,
        )
