"""Executes the requests of one run, and records their callers and what they do to their keys."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from pyredis_cluster.deployment.events.request_texts import request_text
from pyredis_cluster.finders.callers import Locate, caller_among
from pyredis_cluster.finders.plan.sampling import Moment, Sent
from pyredis_cluster.finders.record.key_states import states_of
from pyredis_cluster.finders.record.tracer import call_in
from pyredis_cluster.finders.senders import senders_of
from pyredis_cluster.server import real_time

if TYPE_CHECKING:
    from pyredis_cluster.finders.record.arrival import Arrival
    from pyredis_cluster.finders.record.failures import Run
    from pyredis_cluster.keyspace.database import Database

_LOCATING_S: Final = 2.0
"""After so much time spent on callers in one run, further requests are known only by their shape."""
_REFUSALS: Final = (b"-MOVED", b"-ASK", b"-LOADING", b"-TRYAGAIN")
"""After these replies, the node's data says nothing about the keys."""


class Ledger:
    """Fills in the fields of `run` that tell what the servers have seen.

    `locate` finds callers in another process. With `copies_keys`, requests get their `before` and `after`.
    """

    def __init__(self, run: Run, locate: Locate | None, *, copies_keys: bool) -> None:
        self._run, self._locate, self._copies_keys = run, locate, copies_keys
        self._occurrences: Counter[str] = Counter()
        self._locating_s = 0.0
        self._homes: dict[bytes, Database] = {}
        """The database in which each key was last used."""
        self._due_ms: dict[bytes, int] = {}
        """The expiry times at the moment of the fault, until the next request runs."""
        self._running: tuple[Sent, Database] | None = None
        """The request whose `after` is still missing. A script may go on after its handler has returned."""

    def count(self, arrival: Arrival) -> Sent:
        """Number a request, and add it to `run.requests`."""
        command, requests = arrival.entry.command.name.lower().replace("|", "-"), arrival.requests
        sent = Sent(
            len(self._run.requests) + 1,
            self._next(command),
            request_text(*requests),
            hash(tuple(map(tuple, requests))),
            arrival.keys,
            tuple(arrival.possible_faults()),
            connection=arrival.connection,
            exact=self._next(f"{command}@{arrival.use}"),
            is_claim=arrival.is_claim,
        )
        self._run.requests.append(sent)
        return sent

    def _next(self, name: str) -> Moment:
        self._occurrences[name] += 1
        return Moment(name, self._occurrences[name])

    def find_caller(self, arrival: Arrival, sent: Sent, *, is_needed: bool = False) -> None:
        """Record the call site of a request, and in a traced run add the request to its calls."""
        # A client does not wait for the reply to SUBSCRIBE, so its line would vary.
        if not is_needed and (arrival.channels or self._locating_s > _LOCATING_S):
            return
        began_s, previous = real_time.monotonic(), self._run.requests[max(sent.number - 2, 0)]
        if arrival.is_queued and previous.connection == sent.connection and not is_needed:
            sent.caller, sent.operation = previous.caller, previous.operation
        elif self._locate is not None:
            sent.caller = self._locate(arrival.session.address)
        else:
            stacks = senders_of(arrival.session.address)
            operations = {call.whole() for call in map(call_in, stacks) if call is not None}
            sent.caller = caller_among(stacks)
            sent.operation = operations.pop() if len(operations) == 1 else None
        if sent.operation is not None:
            sent.call = sent.operation.of_application()
            for call in {sent.operation, sent.call}:
                call.requests.append(sent)
        self._locating_s += real_time.monotonic() - began_s

    def note_hit(self, arrival: Arrival, sent: Sent) -> None:
        """Record that this request gets the fault."""
        self._finish()
        self._run.hit = sent
        self._homes.update(dict.fromkeys(sent.keys, arrival.session.call.db))
        self._due_ms = {
            key: db.expires[key]
            for key, db in self._homes.items()
            if key in db.expires and db.peek_only(key) is not None
        }

    def note_keys(self, keys: list[bytes]) -> None:
        """Record keys that the running request is about to use. A script need not have declared them."""
        if self._running is not None:
            sent, db = self._running
            new = [key for key in keys if key not in sent.before]
            sent.before |= states_of(db, new, is_exact=self._is_like_hit(sent))

    def execute(self, arrival: Arrival, sent: Sent) -> None:
        """Execute a request that was counted."""
        self._finish()
        run, session, db = self._run, arrival.session, arrival.session.call.db
        if self._due_ms and sent is not run.hit:
            run.expired = {key for key, due_ms in self._due_ms.items() if due_ms < db.keyspace.now_ms}
            self._due_ms = {}
        self._running = (sent, db) if self._copies_keys and not arrival.is_queued else None
        self.note_keys(arrival.keys)
        sent.has_written = arrival.run()
        sent.ending = arrival.ending
        self._homes.update(dict.fromkeys(sent.keys, db))
        if sent is run.hit:  # The fault may come after it.
            self._due_ms = {key: db.expires[key] for key in sent.keys if key in db.expires} | self._due_ms
        if session.out and bytes(session.out[-1][:10]).startswith(_REFUSALS):
            sent.before = {}
        if session.blocked is None or session.blocked.places:
            self._finish()

    def _is_like_hit(self, sent: Sent) -> bool:
        return self._run.hit is not None and self._run.hit.digest == sent.digest

    def _finish(self) -> None:
        if self._running is not None:
            (sent, db), self._running = self._running, None
            is_exact = self._is_like_hit(sent)
            sent.after = states_of(db, sent.before, is_exact=is_exact) if sent.has_written else sent.before

    def close(self) -> None:
        """Record which of the keys are left."""
        self._finish()
        self._run.left = {key for key, db in self._homes.copy().items() if db.peek_only(key) is not None}
