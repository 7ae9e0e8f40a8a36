"""Executes the requests of one run, and records their replies and what they do to their keys."""

from __future__ import annotations

import hashlib
import zlib
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import chain
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pyredis_cluster.execution.declarations.command import WRITE
from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.points import RequestPosition
from pyredis_cluster.finders.record.key_states import KeyState, copy_key_states
from pyredis_cluster.finders.record.runs import Effect, SentRequest
from pyredis_cluster.finders.values import MAX_BYTES, Digest, ErrorReply, Value
from pyredis_cluster.interpreter import real_time
from pyredis_cluster.protocol.request import hiredis

if TYPE_CHECKING:
    from pyredis_cluster.finders.record.incoming import IncomingRequest
    from pyredis_cluster.keyspace.database import Database

_MAX_RECORDED: Final = 64
"""A record keeps at most this many requests of a transaction, words of a request, and bytes of a word."""
_REFUSALS: Final = frozenset(map(ErrorReply, ("MOVED", "ASK", "LOADING", "TRYAGAIN")))
"""The errors of a node that does not serve the keys right now. Its copies of them are not recorded."""


class _Running(NamedTuple):
    """A request that is being executed. `before` has the states of its keys before it began."""

    number: int
    db: Database
    is_exact: bool
    before: dict[bytes, KeyState | None]


class Recorder:
    """Executes the requests of one run in the servers' event loop, and keeps a `SentRequest` for each.

    With `is_detailed`, it also records each reply, and the states of the keys before and after the request.
    """

    def __init__(self, *, is_detailed: bool) -> None:
        self.is_detailed = is_detailed
        self.requests: list[SentRequest] = []
        self.execution_s = 0.0
        """The time that the servers have spent on the requests, without recording them."""
        self._occurrences: Counter[str] = Counter()
        self._queued: dict[object, list[tuple[int, IncomingRequest]]] = {}
        """The numbers and requests in the open transaction of each connection."""
        self._running: _Running | None = None
        """The request whose `after` states are still missing, since a script may outlast its handler."""

    def add(self, incoming: IncomingRequest, faults: Iterable[Fault] = ()) -> SentRequest:
        """Number and record a request that has not run yet. `faults` can be injected at this request."""
        command = incoming.entry.command.name.lower().replace("|", "-")
        requests = incoming.requests
        sent = SentRequest(
            number=len(self.requests) + 1,
            position=self._next_position(command),
            words=tuple(map(_truncate_request, requests[:_MAX_RECORDED])),
            digest=hash(tuple(map(_retry_identity, requests))),
            keys=incoming.keys,
            faults=tuple(faults),
            connection=incoming.connection,
            exact=self._next_position(f"{command}@{incoming.variant_checksum}"),
            is_claim=incoming.is_claim,
            is_pipelined=incoming.is_pipelined,
        )
        self.requests.append(sent)
        return sent

    def _next_position(self, name: str) -> RequestPosition:
        """Count one more request with this name, and return its position, such as `incr:2`."""
        self._occurrences[name] += 1
        return RequestPosition(name, self._occurrences[name])

    def request_before(self, sent: SentRequest) -> SentRequest | None:
        """Return the request with the previous number, or None for the first of the run."""
        if sent.number == 1:
            return None
        return self.requests[sent.number - 2]  # Numbers begin at 1.

    def update(self, number: int, **fields: Any) -> None:
        """Replace the record of a request by a copy with these fields."""
        self.requests[number - 1] = replace(self.requests[number - 1], **fields)

    def execute(self, incoming: IncomingRequest, number: int, *, is_exact: bool) -> None:
        """Run a request that `add` has recorded, and record what it does.

        With `is_exact`, the keys of a write are copied in full, even if they are large.
        """
        self.finish()
        session = incoming.session
        is_queued = incoming.is_queued
        reply_start = len(session.out)
        if self.is_detailed and not is_queued:
            self._running = _Running(
                number, session.call.db, is_exact=is_exact and incoming.may_write, before={}
            )
            self.note_keys(incoming.keys)
        began_s = real_time.monotonic()
        has_written = incoming.run()
        self.execution_s += real_time.monotonic() - began_s
        self.update(number, has_written=has_written, ending=incoming.ending)
        if self.is_detailed:
            if is_queued:
                self._queued.setdefault(incoming.connection, []).append((number, incoming))
            elif reply_chunks := session.out[reply_start:]:
                self._note_reply(number, incoming, _parse_reply(reply_chunks), has_written)
        # A client that is blocked, but not on keys, may be running a script that changes more keys.
        if session.blocked is None or session.blocked.places:
            self.finish()

    def _note_reply(self, number: int, incoming: IncomingRequest, reply: Value, has_written: bool) -> None:
        """Record the reply and effect of a request, and after EXEC those of its queued requests."""
        running = self._running
        if running is not None and reply in _REFUSALS:
            running.before.clear()
        self.update(number, reply=reply, effect=_classify_effect(incoming, reply, has_written))
        queued = self._queued.pop(incoming.connection, None)
        if queued is None:
            return
        replies = _split_exec_reply(reply, len(queued))
        for (queued_number, queued_request), queued_reply in zip(queued, replies, strict=False):
            self._note_reply(queued_number, queued_request, queued_reply, has_written)

    def note_keys(self, keys: list[bytes]) -> None:
        """Save the current state of keys that the running request, or its script, is about to use."""
        running = self._running
        if running is None:
            return
        new_keys = [key for key in keys if key not in running.before]
        running.before.update(copy_key_states(running.db, new_keys, is_exact=running.is_exact))

    def finish(self) -> None:
        """Complete the record of the latest request with the states of its keys before and after it."""
        running = self._running
        if running is None:
            return
        self._running = None
        if self.requests[running.number - 1].has_written:
            after = copy_key_states(running.db, running.before, is_exact=running.is_exact)
        else:
            after = running.before
        self.update(running.number, before=running.before, after=after)


def _classify_effect(incoming: IncomingRequest, reply: Value, has_written: bool) -> Effect:
    """Return whether a request has read data, changed it, tried to change it, or none of these.

    For a request in a transaction, `has_written` refers to the whole transaction.
    """
    command = incoming.entry.command
    if isinstance(reply, ErrorReply) or command.group == "transactions":
        return Effect.NONE
    if has_written and incoming.may_write:
        return Effect.CHANGE
    if command.flags & WRITE:
        return Effect.NO_CHANGE
    return Effect.READ


def _split_exec_reply(reply: Value, count: int) -> Sequence[Value]:
    """Split the reply to EXEC into those of its `count` requests. An aborted transaction has none."""
    if isinstance(reply, Digest):  # It was too large to parse, so its digest stands for each part.
        return [reply] * count
    if isinstance(reply, tuple):
        return reply
    return ()


def _truncate_request(argv: list[bytes]) -> tuple[bytes, ...]:
    """Return the first bytes of the first words of a request."""
    return tuple(word[:_MAX_RECORDED] for word in argv[:_MAX_RECORDED])


def _retry_identity(argv: list[bytes]) -> tuple[bytes, ...]:
    """Return a form of a request that is equal for the request and its retries.

    A script is replaced by its SHA-1, because a client may retry EVALSHA as EVAL.
    """
    name = argv[0].lower()
    if name in (b"eval", b"eval_ro"):
        sha = hashlib.sha1(argv[1], usedforsecurity=False).hexdigest().encode()
        return (sha, *argv[2:])
    if name in (b"evalsha", b"evalsha_ro"):
        return tuple(argv[1:])
    return tuple(argv)


def _parse_reply(chunks: Sequence[bytes]) -> Value:
    """Parse an encoded reply. Return only the size and checksum of a large one."""
    size = sum(map(len, chunks))
    if size > MAX_BYTES:
        checksum = 0
        for chunk in chunks:
            checksum = zlib.crc32(chunk, checksum)
        return Digest(size, checksum)
    encoded = b"".join(chunks)
    reader = hiredis.Reader()
    reader.feed(encoded)
    try:
        return _make_hashable(reader.gets())
    except (hiredis.ProtocolError, TypeError):  # hiredis cannot represent every reply of RESP3.
        return encoded


def _make_hashable(reply: Any) -> Value:
    """Convert a reply to a hashable value. Maps are flattened, and errors keep only their code."""
    if isinstance(reply, dict):
        return tuple(map(_make_hashable, chain.from_iterable(reply.items())))
    if isinstance(reply, list | set):
        return tuple(map(_make_hashable, reply))
    if isinstance(reply, Exception):
        code, _, _ = str(reply).partition(" ")
        return ErrorReply(code)
    scalar: Value = reply
    return scalar
