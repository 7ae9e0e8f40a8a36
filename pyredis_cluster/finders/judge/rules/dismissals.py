"""The rules for test failures that the fault is expected to cause. These are counted, but not reported."""

from __future__ import annotations

from pyredis_cluster.finders.faults import Fault, Trait
from pyredis_cluster.finders.judge.connection_errors import has_error_reached_test, swallowed_errors
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.lasting_writes import lasting_writes
from pyredis_cluster.finders.judge.rules.rule import Level, rule
from pyredis_cluster.finders.project import Role
from pyredis_cluster.finders.record.failures import Verdict
from pyredis_cluster.finders.record.runs import SentRequest


@rule(Level.DISMISSED, "an option allows the error")
def allowed(evidence: Evidence) -> bool:
    """`--redis-fault-allow-errors` or `--fault-allow-exit` accepts the failure."""
    return evidence.run.is_allowed


@rule(Level.DISMISSED, "the caller was told of the connection error")
def error_reported(evidence: Evidence) -> bool:
    """The call raises an exception, or returns something else than usual, such as False or an HTTP error."""
    return evidence.failure is not None and has_error_reached_test(evidence)


@rule(Level.DISMISSED, "a listener missed a message while it reconnected")
def slow_listener(evidence: Evidence) -> bool:
    """A listener reconnects, but too late for the test. Redis does not keep published messages."""
    if not evidence.ends_with(Verdict.WRONG_RESULT, Verdict.NO_END) or _has_application_crashed(evidence):
        return False
    # A consumer that is back in time misses nothing, because its queue keeps the elements.
    return any(listener.is_subscriber or listener.is_absent for listener in evidence.run.injection.listeners)


@rule(Level.DISMISSED, "the application continued without its cache")
def degraded(evidence: Evidence) -> bool:
    """A call handles a connection error, and loses no data except cached values."""
    calls = [connection_failure.call for connection_failure in swallowed_errors(evidence)]
    if not calls or not evidence.ends_with(Verdict.WRONG_RESULT):
        return False
    if evidence.has_unanswered_write and not evidence.is_resent:
        return True  # The write has run, and only its reply was lost.
    counterparts = [
        counterpart for counterpart in map(evidence.find_counterpart, calls) if counterpart is not None
    ]
    return not any(lasting_writes(call, evidence.caches) for call in calls + counterparts)


@rule(Level.DISMISSED, "a key that the test needs has expired")
def key_expired(evidence: Evidence) -> bool:
    """A key that is used afterwards has expired, and the application does not crash because of that.

    A failure after a lock has expired during a failover is still reported.
    """
    if evidence.failure is None or _has_application_crashed(evidence):
        return False
    if evidence.ends_with(Verdict.EXIT_CODE):
        return False  # An exit code cannot rule out a crash.
    if evidence.fault is Fault.EXPIRY:
        return True
    if evidence.has_lock_expired or evidence.ends_with(Verdict.CLIENT_ERROR):
        return False
    return any(
        _depends_on_key(sent, key) for key in evidence.run.injection.expired for sent in evidence.later
    )


def _depends_on_key(sent: SentRequest, key: bytes) -> bool:
    """Return whether a request uses a key, or lists or counts all keys."""
    return key in sent.before or sent.command in ("keys", "scan", "dbsize")


@rule(Level.DISMISSED, "the test fails only because of a delay")
def delay(evidence: Evidence) -> bool:
    """An assertion fails after a slow fault that the client has survived, or before the client gives up."""
    if not evidence.ends_with(Verdict.WRONG_RESULT) or _has_application_crashed(evidence):
        return False
    connection_failures = evidence.run.connection_failures
    if any(not connection_failure.call.has_ended for connection_failure in connection_failures):
        return True  # The application was still retrying.
    if evidence.fault is Fault.RACE:
        # A connection error means that the delayed request has timed out. Without one, the test has failed
        # because of the new order of the requests.
        return bool(connection_failures)
    if not evidence.fault.has(Trait.SLOW):
        return False
    if evidence.run.injection.was_only_slow or evidence.is_resent:
        return True
    return evidence.operation is not None and evidence.operation.is_abandoned


def _has_application_crashed(evidence: Evidence) -> bool:
    """Return whether the test failed because of an error such as TypeError in the application."""
    assert evidence.failure is not None
    crash_location = evidence.failure.crash_location
    calls = [call for call in evidence.run.calls if call.role is not Role.CLIENT]
    if not calls:
        return crash_location is not None  # The test uses the client itself, and so is the application.
    # A framework turns the error into a response, so the test fails in another way.
    return any(
        call.crash.crash_location == crash_location or call.returns_error for call in calls if call.crash
    )
