"""Records on the servers what scheduled calls do, and undoes it. Only written keys are copied."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pyredis_cluster.deployment.data.snapshot import apply_unchecked
from pyredis_cluster.deployment.events.request_texts import request_text, word_text
from pyredis_cluster.execution.declarations.command import WRITE
from pyredis_cluster.execution.gate import routed_keys
from pyredis_cluster.finders.callers import is_application
from pyredis_cluster.finders.inject.injector import is_counted
from pyredis_cluster.finders.inject.schedule import Exchange, Schedule
from pyredis_cluster.finders.record.key_states import KeyState, States, states_of
from pyredis_cluster.persistence.rdb.dump import dump_payload
from pyredis_cluster.protocol.request import hiredis
from pyredis_cluster.server import real_time

if TYPE_CHECKING:
    from pyredis_cluster.execution.interfaces.interceptor import Proceed
    from pyredis_cluster.execution.session import Request, Session
    from pyredis_cluster.execution.table import Entry
    from pyredis_cluster.server.server import Server

_OF_DATABASES: Final = ("flushdb", "flushall")


class _Original(NamedTuple):
    state: KeyState | None
    restoring: list[bytes]


class Journal:
    """An `Interceptor` that adds each request to the latest turn of `schedule`."""

    def __init__(self, servers: Callable[[], Iterable[Server]]) -> None:
        self._servers = servers
        self.schedule: Schedule | None = None
        self._originals: dict[tuple[Server, int, bytes], _Original] = {}
        self._queued: dict[Session, list[Exchange]] = {}
        self.loop: asyncio.AbstractEventLoop | None = None
        """The event loop of the servers, in which `changes` and `undo` must be called."""

    def intercept(self, session: Session, argv: Request, proceed: Proceed) -> None:
        """Execute a request, and record it."""
        entry, schedule = session.server.table.find(argv), self.schedule
        if entry is None or not (entry.takes(len(argv)) and is_counted(entry) and is_application(session)):
            proceed(session, argv)
            return
        self.loop, name = asyncio.get_running_loop(), entry.command.name
        keys, is_write = self._save_keys(session, entry, argv), bool(entry.command.flags & WRITE)
        exchange = Exchange(name, keys if name not in ("exec", "watch") else [], request_text(argv))
        dirty, begin = session.server.keyspace.dirty, len(session.out)
        proceed(session, argv)
        if schedule is None or not schedule.turns:
            return
        reply, turn = _parsed(b"".join(session.out[begin:])), schedule.turns[-1]
        exchange.has_written = session.server.keyspace.dirty != dirty
        exchange.reply, exchange.is_attempt = reply_text(reply), is_write or exchange.has_written
        turn.exchanges.append(exchange)
        if session.transaction is not None and name != "multi":
            self._queued.setdefault(session, []).append(exchange)
        elif queued := self._queued.pop(session, None):
            _settle(queued, exchange, reply)
        if session.blocked is not None and session.blocked.places:
            turn.is_blocked = True
            self._limit_wait(session, schedule)

    def script_calls(self, caller: Session, script: Request, entry: Entry, argv: Request) -> None:
        """Copy the keys that a script is about to write."""
        self._save_keys(caller, entry, argv)

    def _limit_wait(self, session: Session, schedule: Schedule) -> None:
        blocked = session.blocked

        def abandon() -> None:
            if session.blocked is blocked and self.schedule is schedule and not session.is_closing:
                schedule.is_abandoned = True
                session.close(after_flush=False)

        real_time.call_later(asyncio.get_running_loop(), schedule.patience_s, abandon)

    def _save_keys(self, session: Session, entry: Entry, argv: Request) -> list[bytes]:
        keys = routed_keys(session, entry, argv)
        if not entry.command.flags & WRITE:
            return keys
        server = next(each for each in self._servers() if each.state is session.server)
        for number, db in enumerate(session.server.keyspace.databases):
            for key in db.values if entry.command.name in _OF_DATABASES else keys * (db is session.call.db):
                if (server, number, key) not in self._originals:
                    request = [b"DEL", key]
                    if (value := db.peek_only(key)) is not None:
                        ttl_ms = max(db.expires[key] - db.keyspace.now_ms, 1) if key in db.expires else 0
                        payload = dump_payload(value, compress=False)
                        request = [b"RESTORE", key, b"%d" % ttl_ms, payload, b"REPLACE"]
                    self._originals[server, number, key] = _Original(_state_of(server, number, key), request)
        return keys

    def changes(self) -> States:
        """The keys that now differ from their originals."""
        states = {place: _state_of(*place) for place in self._originals}
        return {place[2]: state for place, state in states.items() if state != self._originals[place].state}

    def undo(self) -> None:
        """Give each written key its original value."""
        requests: dict[Server, list[list[bytes]]] = {}
        for (server, number, _), original in self._originals.items():
            requests.setdefault(server, []).extend([[b"SELECT", b"%d" % number], original.restoring])
        self._originals.clear()
        for server, each in requests.items():
            if server.replication_roles.primary is None:
                apply_unchecked(server, each)


def _state_of(server: Server, number: int, key: bytes) -> KeyState | None:
    return states_of(server.state.keyspace.databases[number], [key], is_exact=True)[key]


def _settle(queued: list[Exchange], end: Exchange, replies: object) -> None:
    """Give the requests of a transaction their replies. If it was aborted, they have done nothing."""
    if isinstance(replies, list):
        for exchange, reply in zip(queued, replies, strict=False):
            exchange.reply, exchange.has_written = reply_text(reply), exchange.is_attempt and end.has_written
        end.reply = "(as above)"
    else:
        for exchange in queued:
            exchange.keys, exchange.is_attempt = [], False


def _parsed(wire: bytes) -> Any:
    reader = hiredis.Reader(notEnoughData="(waits)")
    reader.feed(wire)
    return reader.gets()


def reply_text(reply: Any) -> str:
    """A reply in one line. Equal texts mean equal replies."""
    if isinstance(reply, dict):
        reply = [each for pair in reply.items() for each in pair]
    if isinstance(reply, list | set):
        return f"[{' '.join(map(reply_text, reply))}]"
    if isinstance(reply, bytes):
        return repr(reply)[1:] if (text := word_text(reply)).endswith("...") else text
    return "nil" if reply is None else str(reply)
