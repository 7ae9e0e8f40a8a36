"""The rules for clients that do not get back to work after a fault.

A *listener* is a client that is subscribed, or blocked in a command such as BLPOP.
"""

from __future__ import annotations

from collections.abc import Sequence

from pyredis_cluster.finders.command_sets import PUBLISHES
from pyredis_cluster.finders.faults import Trait
from pyredis_cluster.finders.judge.connection_errors import has_error_reached_test
from pyredis_cluster.finders.judge.evidence import Evidence, find_absent_listeners
from pyredis_cluster.finders.judge.rules.rule import FollowUp, Level, Match, rule
from pyredis_cluster.finders.record.failures import Failure, Verdict
from pyredis_cluster.finders.record.runs import ConnectionFailure, Run, SentRequest, keys_written_by
from pyredis_cluster.protocol.glob import glob_match


def _request_reconnect_run(evidence: Evidence) -> FollowUp | None:
    """If a subscriber or blocked client seems to have stopped, request a run with more time to reconnect."""
    if match := _match_stopped_listeners(evidence, evidence.run):
        return FollowUp((evidence.fault, match.location), has_fault=True)
    return None


@rule(
    Level.ERROR,
    "a listener does not reconnect",
    advice="After a connection error, subscribe or wait again, with no limit on the attempts.",
    outcome="not_back",
    suits_any_client=True,
    follow_up=_request_reconnect_run,
)
def dead_listener(evidence: Evidence) -> Match | None:
    """A subscriber, or a consumer in a command such as BLPOP, stops listening, and its caller is not told.

    It is a warning if its thread or task survives the error, and so may still reconnect.
    """
    follow_up_run = evidence.follow_up
    if follow_up_run is None or follow_up_run.failure is None or not find_absent_listeners(follow_up_run):
        return None
    return _match_stopped_listeners(evidence, follow_up_run)


def _match_stopped_listeners(evidence: Evidence, latest_run: Run) -> Match | None:
    """Return a match if a subscriber or blocked consumer has stopped listening without reporting an error.

    `latest_run` is the run with the fault, or its repetition with more time to reconnect.
    """
    stopped_listeners = evidence.absent_listeners
    if not stopped_listeners or not _may_have_failed_because_of_listener(evidence):
        return None
    if not evidence.normal.calls and not _has_listener_missed_anything(latest_run):
        return None  # The listener may be gone only because its test has ended.
    # The same fault may have broken other connections, whose handlers are not to blame.
    connection_failure = max(
        evidence.run.connection_failures, key=lambda error: (error.is_fatal, error.call.is_root), default=None
    )
    template = "\n".join("the client that waited in {} has stopped listening" for _ in stopped_listeners)
    if connection_failure is None:
        command = stopped_listeners[0].request[0].decode().upper()
        # A forked process may have reported the error by exiting, which is not recorded.
        is_proven = not _is_partly_traced(evidence.normal)
        return Match(template, tuple(stopped_listeners), cause=command, is_proven=is_proven)
    location = connection_failure.handler or connection_failure.call.location
    is_proven = _has_given_up(connection_failure)
    return Match(template, tuple(stopped_listeners), location=location, is_proven=is_proven)


def _may_have_failed_because_of_listener(evidence: Evidence) -> bool:
    """Return whether the test has failed, and a listener that did not reconnect may be the cause.

    Failures with another explanation, such as a connection error that reached the test, do not count.
    """
    if (
        evidence.failure is None
        or evidence.ends_with(Verdict.CLIENT_ERROR)
        or has_error_reached_test(evidence)
    ):
        return False
    if evidence.fault.has(Trait.SILENT) and not evidence.run.connection_failures:
        return False  # The client has not noticed the fault, which `no_timeout` reports.
    return _second_call_failure(evidence) is None  # Otherwise, `no_recovery` decides.


def _has_listener_missed_anything(run: Run) -> bool:
    """Return whether a channel or key that a stopped listener had waited on got new data after the fault."""
    if run.faulted_request is None:
        return False
    later = run.requests[run.faulted_request.number :]
    for listener in find_absent_listeners(run):
        targets = _published_channels(later) if listener.is_subscriber else keys_written_by(later)
        for awaited in listener.request[1:]:
            if awaited in targets or any(glob_match(awaited, target) for target in targets):
                return True
    return False


def _published_channels(requests: Sequence[SentRequest]) -> set[bytes]:
    return {sent.arguments[0] for sent in requests if sent.command in PUBLISHES}


def _is_partly_traced(run: Run) -> bool:
    """Return whether the tracer has seen some calls, but missed the senders of other requests with keys."""
    return bool(run.calls) and any(run.call_of(sent) is None for sent in run.requests if sent.keys)


def _has_given_up(connection_failure: ConnectionFailure) -> bool:
    """Return whether a subscriber or blocked client will neither reconnect after this error nor report it."""
    if connection_failure.is_fatal:
        return True
    if connection_failure.call.is_root:
        return False  # A thread that survives the error may just pause for longer than the search waits.
    return not connection_failure.may_yet_be_raised


def _request_second_call_run(evidence: Evidence) -> FollowUp | None:
    """If the test failed when it was called again after the fault, request a run to compare that with.

    That run calls the test twice without a fault, to show whether it can pass twice at all.
    """
    if _second_call_failure(evidence) is None:
        return None
    return FollowUp("Does a second call pass?", has_fault=False)


@rule(
    Level.ERROR,
    "the application does not recover",
    advice="After an error, drop the connection and any cached address of the server.",
    outcome="no_recovery",
    shows_in_test=False,
    follow_up=_request_second_call_run,
)
def no_recovery(evidence: Evidence) -> Match | None:
    """The fault is over, but the test still fails or hangs when it is called again with the same clients."""
    second_failure = _second_call_failure(evidence)
    if second_failure is None:
        return None
    assert evidence.follow_up is not None
    # The follow-up run has called the test twice without a fault. If the second call fails there, too, or
    # uses new connections, the failure says nothing about the old clients.
    normal_second_call = evidence.follow_up.second_call
    if normal_second_call.failure is not None or not normal_second_call.keeps_connections:
        return None
    text = "after the fault, the test was called again with the same clients, and still failed"
    return Match(text, cause=second_failure.kind, failure=second_failure)


def _second_call_failure(evidence: Evidence) -> Failure | None:
    """Return how the test failed when it was called again after the fault, or None.

    The result is also None if the first call passed, or if the second failure does not suggest a broken
    client, as with a plain failed assertion.
    """
    second_call = evidence.run.second_call
    second_failure = second_call.failure
    if second_failure is None or evidence.failure is None:
        return None
    if "NoScriptError" in second_failure.classes:
        return None  # `lost_script` reports that cause.
    if second_call.has_lost_listener or second_failure.is_connection_error:
        return second_failure
    if second_failure.verdict is Verdict.WRONG_RESULT:
        return None  # The first call may only have used up part of a fixture.
    return second_failure
