"""The rules for mistakes in the code that handles a connection error."""

from __future__ import annotations

from collections import Counter

from pyredis_cluster.finders.command_sets import PRODUCING, PUBLISHES
from pyredis_cluster.finders.faults import BROKEN, IDEMPOTENT, Trait
from pyredis_cluster.finders.judge.advice import POPPED
from pyredis_cluster.finders.judge.connection_errors import swallowed_errors
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.lasting_writes import lasting_writes
from pyredis_cluster.finders.judge.rules.rule import Level, Match, rule
from pyredis_cluster.finders.record.failures import Verdict
from pyredis_cluster.finders.record.runs import Call, ConnectionFailure, SentRequest


@rule(
    Level.ERROR,
    "the handler misses the client's error",
    advice="Catch redis.ConnectionError. It is not a subclass of Python's built-in ConnectionError.",
    outcome="error",
)
def wrong_except(evidence: Evidence) -> Match | None:
    """`except ConnectionError` misses the client's error, because it names Python's built-in class."""
    for connection_failure in evidence.run.connection_failures:
        if connection_failure.missed_handler is not None:
            return Match(
                "`except ConnectionError` did not catch the error", location=connection_failure.missed_handler
            )
    return None


@rule(
    Level.ERROR, "the error handling crashes", advice="Fix the code that runs after the error, and test it."
)
def broken_handler(evidence: Evidence) -> Match | None:
    """After a connection error, the application crashes with an error such as AttributeError or TypeError."""
    if evidence.run.is_allowed:
        return None
    for connection_failure in evidence.run.connection_failures:
        if crash := connection_failure.call.crash:
            return Match("the call raised {}", (crash,), location=crash.crash_location)
    return None


@rule(Level.ERROR, "a write is applied twice", advice=IDEMPOTENT, outcome="applied_twice")
def applied_twice(evidence: Evidence) -> Match | None:
    """The application repeats a write whose reply was lost, and both attempts change the data."""
    if not evidence.has_unanswered_write or not evidence.is_applied_twice(evidence.application_repeats):
        return None
    handler_functions = (
        error.handler.function for error in evidence.run.connection_failures if error.handler
    )
    return Match(
        "the application sent the request again, and it changed the data again",
        cause=next(handler_functions, ""),  # One retry loop may serve many call sites.
        advice=POPPED if evidence.has_lost_element else "",
    )


@rule(Level.ERROR, "an error is swallowed and work is lost", advice=BROKEN, outcome="wrong_result")
def swallowed_error(evidence: Evidence) -> Match | None:
    """A call returns normally after a connection error, although a write or a popped element is lost.

    The test must notice the loss. Logging the error does not tell the caller. Writes to a cache do not count.
    It is an error if a queue loses an element and the call returns its usual result, and otherwise a warning.
    """
    for connection_failure in swallowed_errors(evidence):
        if match := _match_lost_work(evidence, connection_failure):
            return match._replace(location=connection_failure.handler or connection_failure.call.location)
    return None


def _match_lost_work(evidence: Evidence, connection_failure: ConnectionFailure) -> Match | None:
    """Return a match if a call hid a connection error, and lost a popped element or skipped a write."""
    call = connection_failure.call
    normal_call = evidence.find_counterpart(call)
    if normal_call is None:
        return None
    if not call.has_ended and not evidence.ends_with(Verdict.NO_END):
        return None  # The test has not waited for the call, which may still do its work.
    hides_error = not evidence.has_unusual_result(call) and not connection_failure.may_yet_be_raised
    if call is evidence.call and evidence.has_lost_element:
        return Match(
            "the element of {} is lost", (evidence.faulted_request,), advice=POPPED, is_proven=hides_error
        )
    if write := _find_missing_write(evidence, call, normal_call):
        is_proven = hides_error and _queues_work(write, normal_call)
        return Match("no error reached the caller, but {} did not run", (write,), is_proven=is_proven)
    return None


def _find_missing_write(evidence: Evidence, call: Call, normal_call: Call) -> SentRequest | None:
    """Return the first write that `normal_call` makes without a fault, but `call` does not make with it.

    Writes to caches do not count. Writes are compared only by command, because their keys and values may be
    random.
    """
    # Each write of the normal call uses up one write of the faulted call with the same command.
    unmatched_writes = Counter(sent.command for sent in call.requests if _has_taken_effect(evidence, sent))
    writes_that_matter = lasting_writes(normal_call, evidence.caches)
    for sent in normal_call.requests:
        if sent.has_written or sent.command in PUBLISHES:
            unmatched_writes[sent.command] -= 1
        if sent in writes_that_matter and unmatched_writes[sent.command] < 0:
            return sent
    return None


def _has_taken_effect(evidence: Evidence, sent: SentRequest) -> bool:
    """Return whether a request has changed data or published a message."""
    if sent.command not in PUBLISHES:
        return sent.has_written
    return sent is not evidence.faulted_request or evidence.fault.has(Trait.UNANSWERED)


def _queues_work(write: SentRequest, call: Call) -> bool:
    """Return whether a write adds a job to a queue, that is, to a list or stream without a TTL.

    With a TTL, the key is more likely a log.
    """
    if not write.commands & PRODUCING:
        return False
    final_states = [call.after[key] for key in write.after]
    return any(state is not None and not state.has_ttl for state in final_states)
