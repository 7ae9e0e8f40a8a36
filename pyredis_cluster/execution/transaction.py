"""Transactions: the requests queued by MULTI, and their execution."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.execution.acl.access import refusal_in_exec
from pyredis_cluster.execution.clients.gate_bits import GATE_MULTI, GATE_REPLY, GATE_RESTRICTED
from pyredis_cluster.execution.declarations.command import CommandFlag
from pyredis_cluster.execution.gate import call_nested
from pyredis_cluster.execution.memory.tally import argv_bytes
from pyredis_cluster.execution.table import Entry, Measurement
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.numbers import integer_or_none
from pyredis_cluster.protocol.reply import NO_REPLY, Raw, Replies, Reply, encode_into

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Session


_REQUEST_BYTES = 24


class Transaction:
    """The requests queued since MULTI. `is_doomed` is set if one of them was refused: EXEC will fail."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self.requests: list[tuple[Entry, list[bytes]]] = []
        self._declared: dict[int, CommandFlag] = {}
        """The flags that scripts had declared when they were queued, by their places in `requests`."""
        self._database = session.call.db.index
        self._seen = 0
        """The number of queued requests that `final_database` has already searched for SELECT."""
        self._counted = 0
        """The number of queued requests that `count_memory` has added to the server's tally."""
        self._counted_bytes = 0
        self._summed = 0
        """The number of queued requests that `queued_bytes` has already added up."""
        self._summed_bytes = 0
        self._noted = 0
        """The number of queued requests that `note_unless_run` has already noted."""
        self.is_doomed = False
        self.execution: Execution | None = None
        """The execution of the transaction, after EXEC."""
        session.set_gate(GATE_MULTI, True)

    @property
    def kept_requests(self) -> list[tuple[Entry, list[bytes]]]:
        """The queued requests that a real server still has. Valkey drops them once EXEC is sure to fail."""
        will_fail = self.is_doomed or self._session.is_dirty_cas
        return [] if will_fail and self._session.server.refusals.empties_failed_transaction else self.requests

    def queue(self, entry: Entry, argv: list[bytes]) -> None:
        """Queue a request for EXEC. Does nothing if EXEC will fail anyway."""
        if self.is_doomed or self._session.is_dirty_cas:
            self.note_unless_run(argv)
            return
        command = entry.command
        if command.flags_of is not None:
            self._declared[len(self.requests)] = command.flags_of(self._session.server, command, argv)
        self.requests.append((entry, argv))
        if self._session.server.maxmemory:
            self.count_memory()

    def count_memory(self) -> None:
        """Add the requests that were queued since the last call to the server's tally. Amortised O(1).

        Without `maxmemory`, this is only called when the memory of clients is measured. Transactions from a
        primary or the AOF do not count.
        """
        session = self._session
        if not self.kept_requests or session.id not in session.server.sessions:
            self.release_memory()
            return
        size = sum([_REQUEST_BYTES + argv_bytes(argv) for _, argv in self.requests[self._counted :]])
        self._counted = len(self.requests)
        self._counted_bytes += size
        session.server.tally.add(size)

    def release_memory(self) -> None:
        """Subtract the queued requests from the server's tally."""
        self._session.server.tally.add(-self._counted_bytes)
        self._counted = self._counted_bytes = 0

    def doom(self) -> None:
        """Let EXEC fail, because a request was refused."""
        self.is_doomed = True
        self.count_memory()

    def flags(self) -> set[CommandFlag]:
        """The flags of each queued request. O(requests)."""
        return {
            self._declared.get(at, entry.command.flags) for at, (entry, _) in enumerate(self.kept_requests)
        }

    def final_database(self) -> int:
        """The database that will be selected after the requests that are queued so far. Amortised O(1)."""
        for entry, argv in self.requests[self._seen :]:
            index = integer_or_none(argv[1]) if entry.command.name == "select" else None
            if index is not None and 0 <= index < len(self._session.server.keyspace.databases):
                self._database = index
        self._seen = len(self.requests)
        return self._database

    @property
    def queued_bytes(self) -> int:
        """The size of the queued arguments with Redis's overhead for them. Amortised O(1)."""
        if not self.kept_requests:
            return 0
        for _, argv in self.requests[self._summed :]:
            self._summed_bytes += 8 * len(argv) + sum(map(len, argv))
        self._summed = len(self.requests)
        return self._summed_bytes

    def note_unless_run(self, *others: list[bytes]) -> None:
        """If traffic is recorded, note that the queued requests and the `others` will never run."""
        if (recorder := self._session.recorder) is not None and self.execution is None:
            for argv in [*(argv for _, argv in self.requests[self._noted :]), *others]:
                recorder.note_discarded(self._session, argv)
            self._noted = len(self.requests)

    def discard(self) -> None:
        """End the transaction without running it, and forget the watched keys."""
        session = self._session
        if session.recorder is not None:
            self.note_unless_run()
        session.transaction = None
        if self._counted:
            self.release_memory()
        session.set_gate(GATE_MULTI, False)
        session.server.watches.unwatch(session)


class Execution:
    """Runs a transaction. It pauses at a request whose reply comes later: MIGRATE, or a slow script.

    During the pause, no other client can change data. Each reply is encoded at once, since the next request
    could change a value that the reply refers to.
    """

    __slots__ = (
        "_is_waiting",
        "_parts",
        "_rest",
        "_session",
        "_transaction",
        "measurement",
        "started_ns",
        "time_us",
    )

    def __init__(self, session: Session, transaction: Transaction) -> None:
        self.started_ns = session.server.monotonic_ns()
        self.time_us = 0
        """The time that all TIME commands of the transaction return; 0 until the first of them runs."""
        self.measurement: Measurement | None = None
        """Measures how long EXEC takes if one of its requests has to wait."""
        self._session = session
        self._transaction = transaction
        requests = transaction.requests
        self._rest = iter(requests)
        # With CLIENT REPLY OFF, only the messages of SUBSCRIBE are sent, without an array header.
        self._parts: list[bytes] = [] if session.is_silent else [b"*%d\r\n" % len(requests)]
        self._is_waiting = False

    def run(self) -> Reply:
        """Run the remaining requests.

        Returns the encoded array of all replies, or NO_REPLY if one has to wait.
        """
        session = self._session
        denied_before = session.deny_blocking
        session.deny_blocking = True
        try:
            for entry, queued in self._rest:
                # Permissions are checked again, since they may have changed after the request was queued.
                refusal = self._refusal(entry, queued) if session.gate & GATE_RESTRICTED else None
                reply = refusal or call_nested(session, entry, queued)
                if self._is_waiting:
                    return NO_REPLY
                self._take(reply)
        finally:
            session.deny_blocking = denied_before
            if not self._is_waiting:
                self._transaction.discard()
        array = Raw(b"".join(self._parts))
        return Replies([array]) if session.gate & GATE_REPLY else array

    def _refusal(self, entry: Entry, argv: list[bytes]) -> CommandError | None:
        refusal = refusal_in_exec(self._session, entry.command, argv)
        if refusal is not None:
            self._session.server.count_error(self._session, None, refusal)
            if self._session.recorder is not None:
                self._session.recorder.note_nested(self._session, argv, refusal, 0)
        return refusal

    def _take(self, reply: Reply) -> None:
        session = self._session
        if not (session.gate & GATE_REPLY and session.is_silent) or type(reply) is Replies:
            encode_into(self._parts.append, reply, session.resp)

    def wait(self) -> None:
        """Pause the transaction until `go_on` is called with the reply of the running request."""
        self._is_waiting = True

    def go_on(self, reply: Reply) -> Reply:
        """Add the reply of the request that had to wait, and run the remaining requests.

        Returns the encoded array of all replies, or NO_REPLY if another request has to wait.
        """
        self._is_waiting = False
        self._take(reply)
        return self.run()
