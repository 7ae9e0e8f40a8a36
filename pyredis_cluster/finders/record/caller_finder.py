"""Finds the call sites of the requests of one run."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from pyredis_cluster.finders.callers import Caller, Locate, common_caller
from pyredis_cluster.finders.senders import find_sender_stacks
from pyredis_cluster.interpreter.collector import reading_other_threads

if TYPE_CHECKING:
    from pyredis_cluster.finders.record.incoming import IncomingRequest
    from pyredis_cluster.finders.record.runs import SentRequest
    from pyredis_cluster.finders.record.tracer import Tracer

_MAX_LOOKUPS: Final = 5000
"""Finding a call site is slow, so later requests of a run are known only by command and key pattern."""


class CallerFinder:
    """Finds the code that has sent a request.

    It searches the stacks of this process, or calls `locate` if the application runs in another process.
    """

    def __init__(self, locate: Locate | None, *, finds_callers: bool) -> None:
        self._locate = locate
        self._finds_callers = finds_callers
        self._lookup_count = 0

    def should_find(self, incoming: IncomingRequest) -> bool:
        """Return whether to look up the caller of a request that gets no fault."""
        if not self._finds_callers or self._lookup_count >= _MAX_LOOKUPS:
            return False
        # A client does not wait for the reply to SUBSCRIBE, so it could be at any line by now.
        return not incoming.channels

    def find(
        self,
        incoming: IncomingRequest,
        sent: SentRequest,
        previous: SentRequest | None,
        tracer: Tracer | None,
        *,
        continues_batch: bool,
    ) -> Caller:
        """Return the caller of a request, and tell the tracer which of its frames has sent the request.

        The caller is looked up only once for a transaction, and for requests that have arrived together.
        """
        if previous is not None and (continues_batch or _continues_transaction(incoming, previous)):
            if tracer is not None and previous.number in tracer.senders:
                tracer.senders[sent.number] = tracer.senders[previous.number]
            return previous.caller
        self._lookup_count += 1
        if self._locate is not None:
            return self._locate(incoming.session.address)
        with reading_other_threads():
            stacks = find_sender_stacks(incoming.session.address)
            caller = common_caller(stacks)
        if tracer is not None:
            tracer.note_sender(sent.number, stacks)
        return caller


def _continues_transaction(incoming: IncomingRequest, previous: SentRequest) -> bool:
    """Return whether a request joins the transaction of the previous request, whose caller is known."""
    return incoming.is_queued and previous.connection == incoming.connection and bool(previous.caller.source)
