"""Replies that are sent after the handler has returned: for MIGRATE, and for scripts that run long."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.execution.table import Measurement
from pyredis_cluster.execution.waiting.blocking import Blocked
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import NO_REPLY, Reply

if TYPE_CHECKING:
    from pyredis_cluster.execution.call import Call


class LaterReply:
    """A reply that is sent later. The handler creates this object and returns NO_REPLY.

    In a transaction, EXEC stops at this command until `finish` is called. `started_ns` is when the command
    started, on the monotonic clock.
    """

    def __init__(self, call: Call, argv: list[bytes], started_ns: int) -> None:
        server = self._server = call.server
        session = self.session = call.session
        self._db = call.db
        self._argv = argv
        entry = server.table.find(argv)
        assert entry is not None
        self._entry = entry
        self._measurement = Measurement(entry, started_ns)
        execution = self._execution = (
            session.transaction.execution if session.transaction is not None else None
        )
        if execution is not None:
            execution.wait()
            entry = server.table.find_declared([b"exec"])
            assert entry is not None
            execution.measurement = execution.measurement or Measurement(entry, execution.started_ns)
        if session.blocked is None and not session.is_closing:
            session.become_blocked(Blocked(entry, argv, [], None, None))

    def finish(self, reply: Reply) -> None:
        """Propagate the changes of the command, and send the reply if the client is still connected."""
        server, session = self._server, self.session
        elapsed_ns = self._count_time(self._measurement, self._argv)
        if self._execution is not None:
            self._entry.nest(elapsed_ns)
            server.propagation.collect(self._db.index, self._argv)
            if type(reply) is CommandError:
                server.count_error(session, self._entry, reply)
            reply = self._execution.go_on(reply)
            if reply is not NO_REPLY and self._execution.measurement is not None:
                self._count_time(self._execution.measurement, [b"EXEC"])
        if server.keyspace.unsettled:
            server.settle(self._db.index, self._argv)
        if server.propagation.batch:
            server.propagation.writers[session] = None
        # If the client has disconnected, `blocked` is None, and nobody gets the reply.
        if reply is not NO_REPLY and session.blocked is not None:
            session.unblock(reply)

    def _count_time(self, measurement: Measurement, argv: list[bytes]) -> int:
        server = self._server
        elapsed_ns = server.without_warm_up(max(server.monotonic_ns() - measurement.started_ns, 0))
        measurement.finish(elapsed_ns)
        if elapsed_ns >= server.slow_ns:
            server.note_slow(self.session, argv, elapsed_ns)
        return elapsed_ns
