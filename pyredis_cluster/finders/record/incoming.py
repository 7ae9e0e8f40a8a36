"""A request of the application that a node has received, but not executed yet."""

from __future__ import annotations

import zlib
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.events.request_texts import is_housekeeping, shape_of
from pyredis_cluster.execution.declarations.command import BLOCKING, RUNS_COMMANDS
from pyredis_cluster.execution.gate import routed_keys
from pyredis_cluster.finders.command_sets import SCRIPT_CALLS, SUBSCRIBES
from pyredis_cluster.finders.faults import When

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.interceptor import Proceed
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry

_RESHARDING_COMMANDS: Final = frozenset({"migrate", "restore-asking"})


@dataclass(frozen=True, slots=True)
class IncomingRequest:
    """A request that a server has received from the application, but has not run yet.

    `proceed` runs it. For EXEC, `keys` are those of the whole transaction.
    """

    session: Session
    entry: Entry
    argv: Request
    keys: list[bytes]
    proceed: Proceed

    @classmethod
    def from_request(cls, session: Session, argv: Request, proceed: Proceed) -> IncomingRequest | None:
        """Wrap a request. Return None for handshakes, topology queries and resharding commands."""
        entry = session.server.table.find(argv)
        if entry is None or not entry.takes(len(argv)) or entry.command.name in _RESHARDING_COMMANDS:
            return None
        if is_housekeeping(entry.command):
            return None
        return cls(session, entry, argv, routed_keys(session, entry, argv), proceed)

    def run(self) -> bool:
        """Execute the request. Return True if it has changed data, or is a write that now blocks."""
        keyspace = self.session.server.keyspace
        changes_before = keyspace.dirty
        self.proceed(self.session, self.argv)
        if keyspace.dirty != changes_before:
            return True
        return self.may_write and self.session.blocked is not None

    @property
    def connection(self) -> object:
        """A value that tells the connections of one run apart."""
        return self.session.server.run_id, self.session.id

    @property
    def is_pipelined(self) -> bool:
        """Whether the client has sent the request without waiting for the previous reply."""
        return bool(self.session.out)

    @property
    def batch(self) -> object:
        """A value that is equal for the requests that the server has received in one read."""
        return self.connection, self.session.server.statistics.reads_processed

    @property
    def requests(self) -> list[Request]:
        """A list with just this request or, for EXEC, with the whole transaction from MULTI to EXEC."""
        transaction = self.session.transaction
        if transaction is None or self.entry.command.name != "exec":
            return [self.argv]
        return [[b"MULTI"], *(queued for _, queued in transaction.requests), self.argv]

    @property
    def variant_checksum(self) -> str:
        """Four hex digits that tell different uses of one command apart.

        They are a checksum of the script or function name, if any, and the pattern of the first key.
        """
        words = []
        if self.entry.command.name in SCRIPT_CALLS:
            words.append(self.argv[1])
        if self.keys:
            words.append(shape_of(self.keys[0]).encode())
        checksum = zlib.crc32(b" ".join(words)) & 0xFFFF
        return f"{checksum:04x}"

    @property
    def is_claim(self) -> bool:
        """Whether the request is SET NX or SETNX, which is how locks are taken."""
        name = self.entry.command.name
        if name == "set":
            options = self.argv[3:]
            return b"nx" in map(bytes.lower, options)
        return name == "setnx"

    @property
    def may_write(self) -> bool:
        """Whether the command can change data."""
        return self.entry.may_write or self.entry.command.name == "exec"

    @property
    def is_queued(self) -> bool:
        """Whether the server only queues the request, because it comes between MULTI and EXEC."""
        return self.session.transaction is not None and self.entry.is_queued

    @property
    def may_reply_later(self) -> bool:
        """Whether the request may block, or run a script that goes on after the handler has returned."""
        if self.session.transaction is not None:
            return self.entry.command.name == "exec"
        return bool(self.entry.command.flags & (BLOCKING | RUNS_COMMANDS))

    @property
    def follows_ask(self) -> bool:
        """Whether the client has sent ASKING or MULTI, so that a slot migration must not end just now."""
        return self.session.is_asking or self.session.transaction is not None

    @property
    def expiry_ms(self) -> int | None:
        """The earliest expiry time of the request's keys, or None if no key has a TTL."""
        db = self.session.call.db
        keys_with_ttl = [key for key in self.keys if key in db.expires and db.peek_only(key) is not None]
        return min((db.expires[key] for key in keys_with_ttl), default=None)

    @property
    def ending(self) -> When | None:
        """The client's state after `run`: `WAITING` if it is blocked or subscribed, or else `AFTER`.

        It is None inside a transaction.
        """
        session = self.session
        if session.transaction is not None:
            return None
        is_blocked = session.blocked is not None and bool(session.blocked.places)
        return When.WAITING if is_blocked or self.channels else When.AFTER

    @property
    def channels(self) -> list[bytes]:
        """The channels or patterns that the request subscribes to."""
        return self.argv[1:] if self.entry.command.name in SUBSCRIBES else []
