"""Runs commands from a primary's stream or from an AOF.

The server that wrote them has already checked them, so slots, memory and this server's role are not checked
again. Keys that have expired stay until the stream or file has a DEL for them.

Source: mustObeyClient of Redis 7.2 and its callers.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from pyredis_cluster.execution import gate
from pyredis_cluster.execution.clients.gate_bits import (
    GATE_CLOSING,
    GATE_METERED,
    GATE_MONITOR,
    GATE_MULTI,
    GATE_POSTPONED,
)
from pyredis_cluster.execution.session import Request, Session
from pyredis_cluster.execution.table import RUN_IN_MULTI
from pyredis_cluster.protocol.errors import CommandError, unknown_command, wrong_arity

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.connection import Connection
    from pyredis_cluster.execution.server_state import ServerState
    from pyredis_cluster.execution.table import Entry

_OWN_BITS = GATE_MULTI | GATE_CLOSING | GATE_MONITOR | GATE_METERED | GATE_POSTPONED


class ReplaySession(Session):
    """A session that runs commands from a primary or an AOF without checks, and discards the replies.

    `failed` is called for each command that ends in an error, since this server's data then differs from
    that of the primary or AOF. The caller must not deliver commands while `Host.freeze` is in effect.
    """

    __slots__ = ("_failed", "failed_command")

    obeys = True

    def __init__(
        self,
        server: ServerState,
        connection: Connection,
        session_id: int,
        failed: Callable[[Request, CommandError], None],
    ) -> None:
        super().__init__(server, connection, session_id)
        self.gate = 0
        self.deny_blocking = True
        self._failed = failed
        self.failed_command = ""
        """The name of the last failed command. In a transaction, the `failed` callback only sees EXEC."""

    def set_gate(self, bit: int, on: bool) -> None:
        """Set or clear a GATE_ bit if it is for MULTI, MONITOR, statistics, a pause or closing.

        The other bits send requests through checks that replayed commands do not need.
        """
        if bit & _OWN_BITS:
            super().set_gate(bit & _OWN_BITS, on)

    def apply(self, requests: list[Request]) -> None:
        """Run commands in order. An expired key is only removed if one of them deletes it."""
        server = self.server
        keyspace = server.keyspace
        expires_on_access = keyspace.expires_on_access
        keyspace.expires_on_access = False
        keyspace.keeps_expired = True
        server.on_error = self._note_error
        try:
            self.execute(requests)
            # After long replies, `execute` stops and leaves the other requests in `pending`. Run those, too.
            while self.pending:
                self.out.clear()
                self.run_pending()
        finally:
            server.on_error = None
            keyspace.keeps_expired = False
            keyspace.expires_on_access = expires_on_access
            self.out.clear()

    def let_others_go_on(self) -> None:
        """Called now and then while a replayed script runs for long.

        Does nothing here, but a subclass can serve other clients.
        """

    def _note_error(self, entry: Entry | None, error: CommandError) -> None:
        self.failed_command = entry.command.name if entry is not None else ""
        self._failed(self.running_argv, error)

    def execute_gated(self, argv: Request) -> None:
        """Run a command that `execute` cannot run directly, such as FUNCTION LOAD, or queue it in MULTI."""
        self.running_argv = argv
        server = self.server
        entry = self.last_entry = server.table.find_declared(argv)
        if entry is None or entry.subcommands:
            self._reject(entry, unknown_command(argv))
        elif not entry.takes(len(argv)):
            self._reject(entry, wrong_arity(entry.command.name))
        elif self.transaction is not None and entry.command.name not in RUN_IN_MULTI:
            self.transaction.queue(entry, argv)
        else:
            gate.call(self, entry, argv)
            if server.keyspace.unsettled:
                server.settle(self.call.db.index, argv)

    def _reject(self, entry: Entry | None, error: CommandError) -> None:
        self.server.count_rejection(self, entry, error)


class PrimarySession(ReplaySession):
    """The session that runs the replication stream on a replica."""

    __slots__ = ()

    is_primary_link = True

    def _reject(self, entry: Entry | None, error: CommandError) -> None:
        """As for a client, an unknown command or a wrong number of arguments makes EXEC fail."""
        if self.transaction is not None:
            self.transaction.doom()
        super()._reject(entry, error)
