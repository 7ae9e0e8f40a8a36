"""The test failures that are the expected result of their fault."""

from __future__ import annotations

from pyredis_cluster.finders.faults import Fault, Trait
from pyredis_cluster.finders.judge.evidence import Evidence, lasting_writes
from pyredis_cluster.finders.judge.rules.rule import Level, rule
from pyredis_cluster.finders.project import Role
from pyredis_cluster.finders.record.failures import Verdict


@rule(Level.DISMISSED, "an option allows the error")
def allowed(evidence: Evidence) -> bool:
    """`--redis-fault-allow-errors` or `--fault-allow-exit` accepts the failure."""
    return evidence.run.is_allowed


@rule(Level.DISMISSED, "the caller was told of the connection error")
def error_reported(evidence: Evidence) -> bool:
    """The call raises an exception, or returns something else than usual, such as False or an HTTP error."""
    return evidence.failure is not None and evidence.is_told


@rule(Level.DISMISSED, "a listener missed a message while it reconnected")
def slow_listener(evidence: Evidence) -> bool:
    """A listener reconnects, but too late for the test. Redis does not keep published messages."""
    is_lossy = bool(evidence.absent) or any(each.is_subscriber for each in evidence.run.injection.listeners)
    return (
        is_lossy and evidence.ends_with(Verdict.WRONG_RESULT, Verdict.NO_END) and not _has_slipped(evidence)
    )


@rule(Level.DISMISSED, "the application did without its cache")
def degraded(evidence: Evidence) -> bool:
    """A call handles a connection error, and loses no data except cached values."""
    calls = [call for each in evidence.swallowed for call in (each.call, evidence.twin_of(each.call)) if call]
    # After a lost reply, the call may have stored everything without knowing it.
    is_stored = evidence.fault.has(Trait.UNANSWERED) and evidence.hit.has_written and not evidence.is_resent
    is_harmless = is_stored or not any(lasting_writes(call, evidence.caches) for call in calls)
    return bool(calls) and is_harmless and evidence.ends_with(Verdict.WRONG_RESULT)


@rule(Level.DISMISSED, "a key that the test needs has expired")
def key_expired(evidence: Evidence) -> bool:
    """A key that is used afterwards has expired, and the application does not crash because of that.

    A failure after a lock has expired during a failover is still reported.
    """
    run, failure = evidence.run, evidence.failure
    if failure is None or failure.verdict is Verdict.EXIT_CODE or _has_slipped(evidence):
        return False
    later = evidence.later
    lists_keys = any(sent.command in ("keys", "scan", "dbsize") for sent in later)
    is_missed = any(lists_keys or key in sent.before for key in run.injection.expired for sent in later)
    is_excused = is_missed and not evidence.has_lock_expired and failure.verdict is not Verdict.CLIENT_ERROR
    return evidence.fault is Fault.EXPIRY or is_excused


@rule(Level.DISMISSED, "the test fails only because of a delay")
def delay(evidence: Evidence) -> bool:
    """An assertion fails after a slow fault that the client has survived, or before the client gives up."""
    operation = evidence.operation
    is_abandoned = operation is not None and (
        not operation.has_ended
        or (operation.error is not None and "CancelledError" in operation.error.classes)
    )
    has_waited = evidence.run.injection.was_only_slow or evidence.is_resent or is_abandoned
    is_retrying = any(not each.call.has_ended for each in evidence.run.breaks)
    has_timed_out = evidence.fault is Fault.RACE and bool(evidence.run.breaks)
    is_slow = (
        is_retrying
        or has_timed_out
        or (evidence.fault.has(Trait.SLOW) and evidence.fault is not Fault.RACE and has_waited)
    )
    return is_slow and evidence.ends_with(Verdict.WRONG_RESULT) and not _has_slipped(evidence)


def _has_slipped(evidence: Evidence) -> bool:
    """Whether the application has crashed with an error such as TypeError. A test's own does not count."""
    slip = evidence.failure and evidence.failure.slip
    calls = [call for call in evidence.run.calls if call.role is not Role.CLIENT]
    # A framework turns the error into a response, so the test fails in another way.
    crashes = [each for each in calls if each.crash and (each.crash.slip == slip or each.returns_error)]
    return bool(crashes if calls else slip)
