"""Finds the damage that a client library does when it sends a write again by itself."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pyredis_cluster.finders.command_sets import CONSUMING, MOVES
from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.judge.elements import list_elements, list_removed_elements
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.record.failures import Failure
from pyredis_cluster.finders.record.runs import SentRequest
from pyredis_cluster.finders.values import Value


class Retry(NamedTuple):
    """A request that the client has sent on the broken connection, and `again` on another one."""

    first: SentRequest
    again: SentRequest
    answered: SentRequest
    """A record with the reply that `first` was due. For the faulted request, it is from the normal run."""


class Undelivered(NamedTuple):
    """An element of the key `source` that only the lost reply had. It is in the key `holder` now, or gone."""

    source: bytes
    holder: bytes | None


def find_retries(evidence: Evidence) -> list[Retry]:
    """Return the requests that the client has repeated because of the fault. A pipeline may have several."""
    faulted_request = evidence.faulted_request
    counterpart = evidence.counterpart or faulted_request
    if evidence.operation is None:
        return [Retry(faulted_request, again, counterpart) for again in evidence.client_repeats]
    requests = evidence.operation.requests
    resent = {
        sent.digest: sent
        for sent in requests
        if sent.connection != faulted_request.connection and sent.number > faulted_request.number
    }
    return [
        Retry(sent, resent[sent.digest], counterpart if sent is faulted_request else sent)
        for sent in requests
        if sent.connection == faulted_request.connection and sent.digest in resent
    ]


def find_repeated_writes(evidence: Evidence) -> list[Retry]:
    """Return the retries whose first attempt has changed data for good."""
    if evidence.fault is Fault.LOST_WRITE:
        return []
    return [retry for retry in find_retries(evidence) if retry.first.has_written]


def find_undelivered(retry: Retry) -> Undelivered | None:
    """Find an element that the first attempt took out of a key, and that the retry does not hand over."""
    first, answered = retry.first, retry.answered
    if first.command == "xreadgroup" and not answered.reply:
        return None  # It has only created its consumer.
    if first.command in CONSUMING or first.command == "getdel":
        return _find_consumed(first)
    # The keys may have other names in the normal run, but they have the same order.
    for key, answered_key in zip(first.before, answered.before, strict=False):
        is_handed_over = _list_removed(answered, answered_key).intersection(_iter_strings(answered.reply))
        missing = _list_removed(first, key).difference(_iter_strings(retry.again.reply))
        if is_handed_over and missing:
            return Undelivered(key, _find_holder(first, min(missing)))
    return None


def _list_removed(request: SentRequest, key: bytes) -> set[bytes]:
    old_state = request.before[key]
    return set() if old_state is None else list_removed_elements(old_state, request.after.get(key))


def _find_consumed(request: SentRequest) -> Undelivered | None:
    """Find what a command such as LPOP has taken. This also works for keys that are too large to record."""
    if request.command in MOVES:
        source, destination = request.arguments[:2]
        return None if source == destination else Undelivered(source, destination)
    changed_keys = (key for key in request.keys if request.before.get(key) != request.after.get(key))
    source = next(changed_keys, request.keys[0])
    return Undelivered(source, source if request.command == "xreadgroup" else None)


def is_fetched_later(evidence: Evidence, retry: Retry, holder: bytes) -> bool:
    """Return whether the call reads the element back from the key to which the first attempt has moved it."""
    first = retry.first
    moved = list_elements(first.after.get(holder)) - list_elements(first.before.get(holder))
    later = [sent for sent in evidence.call.requests if sent.number > retry.again.number]
    return any(holder in sent.keys and moved.intersection(_iter_strings(sent.reply)) for sent in later)


def _iter_strings(reply: Value) -> Iterator[bytes]:
    if isinstance(reply, bytes):
        yield reply
    elif isinstance(reply, tuple):
        for part in reply:
            yield from _iter_strings(part)


def _find_holder(request: SentRequest, element: bytes) -> bytes | None:
    """Return a key that has an element after the request, if any."""
    return next((key for key, state in request.after.items() if element in list_elements(state)), None)


def has_locked_itself_out(evidence: Evidence, retry: Retry) -> bool:
    """Return whether a retried SET NX has left the call waiting for its own lock, or never releasing it."""
    if not retry.first.is_claim or retry.again.has_written:
        return False
    (lock,) = retry.first.keys
    call = evidence.call
    refusals = [sent for sent in call.requests if sent.digest == retry.first.digest and not sent.has_written]
    if evidence.is_cut_short or (evidence.knows_calls and len(refusals) > 1):
        return True
    is_normally_released = evidence.normal_call.after.get(evidence.counterpart_key(lock)) is None
    return is_normally_released and call.after.get(lock) is not None


def find_new_error(evidence: Evidence) -> Failure | None:
    """Return the exception that the call raises only after the retry. A connection error does not count."""
    call, normal_call = evidence.call, evidence.normal_call
    error = call.error or call.view_error
    if error is None or error.is_connection_error or error.is_timeout or call.is_abandoned:
        return None
    normal_error = normal_call.error or normal_call.view_error
    return error if normal_error is None or normal_error.kind != error.kind else None


def find_skipped_write(evidence: Evidence, retry: Retry) -> SentRequest | None:
    """Return a write of the normal call that is left out, because the retry has found nothing to do."""
    if not evidence.knows_calls or retry.again.has_written or retry.again.reply == retry.answered.reply:
        return None
    if evidence.run.connection_failures or evidence.is_cut_short:
        return None  # The call may have stopped for that reason.
    assert evidence.counterpart is not None
    sent_shapes = {sent.shape for sent in evidence.call.requests if sent.number > retry.first.number}
    for sent in evidence.normal_call.requests:
        if sent.number > evidence.counterpart.number and sent.has_written and sent.shape not in sent_shapes:
            return sent
    return None
