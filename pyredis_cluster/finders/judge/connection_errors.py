"""Decides whether the application reported a connection error to its caller, or swallowed it."""

from __future__ import annotations

from collections.abc import Sequence

from pyredis_cluster.finders.command_sets import CONSUMING
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.project import Role
from pyredis_cluster.finders.record.failures import Verdict
from pyredis_cluster.finders.record.runs import Call, ConnectionFailure


def swallowed_errors(evidence: Evidence) -> Sequence[ConnectionFailure]:
    """Return the connection errors of a failed test that the application has hidden from the test.

    The result is empty if the test has passed, or if any connection error has reached it.
    """
    if evidence.failure is None or has_error_reached_test(evidence):
        return []
    return evidence.run.connection_failures


def has_error_reached_test(evidence: Evidence) -> bool:
    """Return whether a connection error has reached the test, which may have caught it."""
    if _fails_with_connection_error(evidence):
        return True
    return any(_has_error_reached_caller(evidence, error) for error in evidence.run.connection_failures)


def _fails_with_connection_error(evidence: Evidence) -> bool:
    """Return whether the test itself failed with a connection error."""
    failure = evidence.run.failure
    if failure is None or not failure.is_connection_error:
        return False
    if failure.is_timeout:
        return False  # The time limit stopped the test while it was handling a connection error.
    if evidence.absent_listeners:
        # A test that gives up waiting for a listener raises TimeoutError, too.
        return evidence.ends_with(Verdict.CLIENT_ERROR)
    return True


def _has_error_reached_caller(evidence: Evidence, connection_failure: ConnectionFailure) -> bool:
    """Return whether the call in which a connection error occurred has told its caller of the failure.

    It can do so with an exception, an error response, or a return value that differs from the normal one.
    """
    call = connection_failure.call
    if call.returns_error:
        return True
    if call.view_error is not None and call.view_error.is_connection_error:
        return True
    normal_call = evidence.find_counterpart(call) or Call()
    if call.error is None:
        return not _is_result_ambiguous(connection_failure, normal_call) and evidence.has_unusual_result(call)
    if "AssertionError" in call.error.classes:
        return False  # A check has failed, which says nothing about the connection.
    return _is_exception_received(evidence, call, normal_call)


def _is_result_ambiguous(connection_failure: ConnectionFailure, normal_call: Call) -> bool:
    """Return whether a changed return value could mean "nothing to do", and not "the connection failed".

    Examples are None, and the False of a worker whose queue is empty.
    """
    if connection_failure.call.result is None:
        return True
    if "WatchError" in connection_failure.error.classes:
        return True  # The call mistakes the lost connection for a conflict with another client.
    # A worker returns False or 0 if its queue is empty, too.
    return any(sent.command in CONSUMING for sent in normal_call.requests)


def _is_exception_received(evidence: Evidence, call: Call, normal_call: Call) -> bool:
    """Return whether any code sees the exception that a call has raised.

    An ordinary call always has a caller that sees it. For the outermost function of a thread or task, the
    test must wait for the result. Nothing waits for a subscriber, a blocked consumer or a polling worker.
    """
    if not call.is_root:
        return True
    if call.is_detached:
        return False
    if call.role is Role.CLIENT or normal_call.result is not None:
        return True  # The test has started this thread or task for its result.
    if evidence.absent_listeners:
        return False
    if call.is_async:
        return True
    polls_empty_queue = any(
        sent.command in CONSUMING and not sent.has_written for sent in normal_call.requests
    )
    return not polls_empty_queue
