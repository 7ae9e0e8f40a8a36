"""Finds the call sites of the requests of one run."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from pyredis_cluster.finders.callers import Caller, Locate, common_caller
from pyredis_cluster.finders.senders import find_sender_stacks

if TYPE_CHECKING:
    from pyredis_cluster.finders.record.arrival import IncomingRequest
    from pyredis_cluster.finders.record.runs import SentRequest
    from pyredis_cluster.finders.record.tracer import Tracer

_MAX_LOCATED: Final = 5000
"""The later requests of a run are known only by their shape, because finding a caller takes long."""


class CallerFinder:
    """Looks for callers in this process, or asks `locate` if the application runs in another one."""

    def __init__(self, locate: Locate | None, *, finds_callers: bool) -> None:
        self._locate = locate
        self._finds_lines = finds_callers

    def should_find(self, arrival: IncomingRequest, sent: SentRequest) -> bool:
        """Return whether to look up the caller of a request that gets no fault."""
        if not self._finds_lines or sent.number > _MAX_LOCATED:
            return False
        # A client does not wait for the reply to SUBSCRIBE, so its line would vary.
        return not arrival.channels

    def find(
        self, arrival: IncomingRequest, sent: SentRequest, previous: SentRequest | None, tracer: Tracer | None
    ) -> Caller:
        """Return the caller of a request, and tell the tracer which of its frames has sent the request."""
        if previous is not None and _continues_transaction(arrival, previous):
            if tracer is not None and previous.number in tracer.senders:
                tracer.senders[sent.number] = tracer.senders[previous.number]
            return previous.caller
        if self._locate is not None:
            return self._locate(arrival.session.address)
        stacks = find_sender_stacks(arrival.session.address)
        caller = common_caller(stacks)
        if tracer is not None:
            tracer.note_sender(sent.number, stacks)
        return caller


def _continues_transaction(arrival: IncomingRequest, previous: SentRequest) -> bool:
    """Return whether a request joins the transaction of the previous request, whose caller is known."""
    return arrival.is_queued and previous.connection == arrival.connection and bool(previous.caller.source)
