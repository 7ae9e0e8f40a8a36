"""Executes the requests of one run, and records their replies and what they do to their keys."""

from __future__ import annotations

import hashlib
import zlib
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import reduce
from typing import TYPE_CHECKING, Any, Final

from pyredis_cluster.execution.declarations.command import WRITE
from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.points import Moment
from pyredis_cluster.finders.record.key_states import KeyState, states_of
from pyredis_cluster.finders.record.runs import Effect, Sent
from pyredis_cluster.finders.values import MOST_BYTES, Digest, ErrorReply, Value
from pyredis_cluster.protocol.request import hiredis

if TYPE_CHECKING:
    from pyredis_cluster.finders.record.arrival import Arrival
    from pyredis_cluster.keyspace.database import Database

_KEPT: Final = 64
"""A record keeps so many requests of a transaction, words of a request, and bytes of a word."""
_REFUSALS: Final = frozenset(map(ErrorReply, ("MOVED", "ASK", "LOADING", "TRYAGAIN")))
"""After these replies, the node's data says nothing about the keys."""


class Recorder:
    """Collects `requests` in the servers' loop. If it `is_detailed`, they get replies and key states."""

    def __init__(self, *, is_detailed: bool) -> None:
        self.is_detailed = is_detailed
        self.requests: list[Sent] = []
        self._occurrences: Counter[str] = Counter()
        self._queued: dict[object, list[tuple[int, Arrival]]] = {}
        self._running: tuple[int, Database, bool] | None = None
        """The request whose `after` is still missing. A script may go on after its handler has returned."""
        self._before: dict[bytes, KeyState | None] = {}

    def add(self, arrival: Arrival, faults: Iterable[Fault] = ()) -> Sent:
        """Number a request that has not run yet."""
        command, requests = arrival.entry.command.name.lower().replace("|", "-"), arrival.requests
        sent = Sent(
            len(self.requests) + 1,
            self._next(command),
            tuple(tuple(word[:_KEPT] for word in argv[:_KEPT]) for argv in requests[:_KEPT]),
            hash(tuple(map(_identity_of, requests))),
            arrival.keys,
            tuple(faults),
            connection=arrival.connection,
            exact=self._next(f"{command}@{arrival.use}"),
            is_claim=arrival.is_claim,
            is_pipelined=bool(arrival.session.out),
        )
        self.requests.append(sent)
        return sent

    def _next(self, name: str) -> Moment:
        self._occurrences[name] += 1
        return Moment(name, self._occurrences[name])

    def request_before(self, sent: Sent) -> Sent | None:
        """The request with the previous number; None for the first of the run."""
        if sent.number == 1:
            return None
        return self.requests[sent.number - 2]  # Numbers begin at 1.

    def update(self, number: int, **fields: Any) -> None:
        """Add what has become known about a request."""
        self.requests[number - 1] = replace(self.requests[number - 1], **fields)

    def execute(self, arrival: Arrival, number: int, *, is_exact: bool) -> None:
        """Execute a request that was added. With `is_exact`, even large keys are copied."""
        self.finish()
        session, is_queued, begin = arrival.session, arrival.is_queued, len(arrival.session.out)
        if self.is_detailed and not is_queued:
            self._running, self._before = (number, session.call.db, is_exact and arrival.may_write), {}
            self.note_keys(arrival.keys)
        has_written = arrival.run()
        self.update(number, has_written=has_written, ending=arrival.ending)
        if self.is_detailed and is_queued:
            self._queued.setdefault(arrival.connection, []).append((number, arrival))
        elif self.is_detailed and session.out[begin:]:
            self._note_reply(number, arrival, _parsed(session.out[begin:]), has_written)
        if session.blocked is None or session.blocked.places:
            self.finish()

    def _note_reply(self, number: int, arrival: Arrival, reply: Value, has_written: bool) -> None:
        command = arrival.entry.command
        if reply in _REFUSALS:
            self._before = {}
        if isinstance(reply, ErrorReply) or command.group == "transactions":
            effect = Effect.NONE
        elif has_written and arrival.may_write:
            effect = Effect.CHANGE
        else:
            effect = Effect.NO_CHANGE if command.flags & WRITE else Effect.READ
        self.update(number, reply=reply, effect=effect)
        queued = self._queued.pop(arrival.connection, [])
        replies = [reply] * len(queued) if isinstance(reply, Digest) else reply
        for each, its_reply in zip(
            queued, replies if isinstance(replies, tuple | list) else (), strict=False
        ):
            self._note_reply(*each, its_reply, has_written)

    def note_keys(self, keys: list[bytes]) -> None:
        """Record keys that the running request is about to use. A script need not have declared them."""
        if self._running is not None:
            _, db, is_exact = self._running
            self._before.update(
                states_of(db, (key for key in keys if key not in self._before), is_exact=is_exact)
            )

    def finish(self) -> None:
        """Complete the record of the latest request."""
        if (running := self._running) is not None:
            (number, db, is_exact), before, self._running = running, self._before, None
            has_written = self.requests[number - 1].has_written
            self.update(
                number,
                before=before,
                after=states_of(db, before, is_exact=is_exact) if has_written else before,
            )


def _identity_of(argv: list[bytes]) -> tuple[bytes, ...]:
    """A client may repeat an EVALSHA as EVAL."""
    name = argv[0].lower()
    if name in (b"eval", b"eval_ro"):
        return hashlib.sha1(argv[1], usedforsecurity=False).hexdigest().encode(), *argv[2:]
    return tuple(argv[1:] if name.startswith(b"evalsha") else argv)


def _parsed(chunks: Sequence[bytes]) -> Value:
    if (size := sum(map(len, chunks))) > MOST_BYTES:
        return Digest(size, reduce(lambda checksum, chunk: zlib.crc32(chunk, checksum), chunks, 0))
    reader = hiredis.Reader()
    reader.feed(b"".join(chunks))
    try:
        return _frozen(reader.gets())
    except (hiredis.ProtocolError, TypeError):  # hiredis cannot represent every reply of RESP3.
        return b"".join(chunks)


def _frozen(reply: Any) -> Value:
    if isinstance(reply, dict):
        reply = [each for pair in reply.items() for each in pair]
    if isinstance(reply, list | set):
        return tuple(map(_frozen, reply))
    return ErrorReply(str(reply).partition(" ")[0]) if isinstance(reply, Exception) else reply
