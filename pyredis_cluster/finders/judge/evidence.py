"""The records of a test's runs with and without a fault, and the facts that several rules read from them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from pyredis_cluster.finders.command_sets import POPS
from pyredis_cluster.finders.faults import Fault, Trait, When
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.comparison import matches_samples
from pyredis_cluster.finders.points import Point
from pyredis_cluster.finders.record.failures import Failure, Verdict
from pyredis_cluster.finders.record.runs import Call, Listener, Run, SentRequest, keys_of

_COMPILED_CLIENTS: Final = ("glide/", "glide_shared/")
"""The packages of clients that send, retry and reconnect in compiled code."""


@dataclass(frozen=True)
class Evidence:
    """The input of the rules: a `run` with a fault, and the `normal` run of the same test without it.

    The *faulted request* is the one that got the fault. The *counterpart* of a request, call or key is the
    same one in the normal run.
    """

    normal: Run
    run: Run
    follow_up: Run | None = None
    """An additional run of the test that a rule has asked for, to rule out a harmless cause."""
    repetition: Run = Run()  # noqa: RUF009 - immutable
    """A second run without a fault. It shows which parts of the results vary by themselves."""
    caches: Caches = Caches()  # noqa: RUF009
    is_of_command: bool = False
    """Whether the test is the user's command under `pyredis-cluster run`, whose calls are never traced."""

    @property
    def point(self) -> Point:
        """The injection point of `run`."""
        assert self.run.injection.point is not None
        return self.run.injection.point

    @property
    def fault(self) -> Fault:
        """The fault of `run`."""
        return self.point.fault

    @property
    def faulted_request(self) -> SentRequest:
        """The request that got the fault."""
        assert self.run.faulted_request is not None
        return self.run.faulted_request

    @property
    def later(self) -> Sequence[SentRequest]:
        """The faulted request and all requests after it."""
        return [sent for sent in self.run.requests if sent.number >= self.faulted_request.number]

    @property
    def failure(self) -> Failure | None:
        """The test's failure; None if it has passed, or if the user allows this failure."""
        return None if self.run.is_allowed else self.run.failure

    def ends_with(self, *verdicts: Verdict) -> bool:
        """Return whether the test has failed in one of these ways."""
        return self.failure is not None and self.failure.verdict in verdicts

    @cached_property
    def counterpart(self) -> SentRequest | None:
        """The request of the normal run that corresponds to the faulted one, or None if there is none."""
        return self.normal.request_at(self.point)

    @cached_property
    def _calls(self) -> tuple[Call, Call]:
        """The call that sent the faulted request, and the same call in the normal run.

        If either is unknown, all requests of each run stand in for its call.
        """
        call = self.run.call_of(self.faulted_request)
        normal_call = self.normal.call_of(self.counterpart)
        if call is None or normal_call is None:
            return self.run.whole, self.normal.whole
        return call, normal_call

    @property
    def call(self) -> Call:
        """The call from the test into the application that has sent the faulted request.

        If it is unknown, all requests of the run stand in for it.
        """
        return self._calls[0]

    @property
    def normal_call(self) -> Call:
        """The same call as `call`, but in the run without a fault."""
        return self._calls[1]

    @property
    def knows_calls(self) -> bool:
        """Whether `call` and `normal_call` were traced. Otherwise, a range of requests stands in for each."""
        return self.normal_call.location is not None

    @property
    def is_client_traced(self) -> bool:
        """Whether the Redis client is Python code that the tracer has followed, so that its errors are known.

        This refers to the client that sent the faulted request or, if that request's call is unknown, to all
        clients of the test.
        """
        calls = [self.normal_call] if self.knows_calls else self.normal.calls
        operations = [operation for call in calls for operation in call.operations or [call]]
        functions = [operation.location.function for operation in operations if operation.location]
        return bool(functions) and not any(name.startswith(_COMPILED_CLIENTS) for name in functions)

    @property
    def operation(self) -> Call | None:
        """The call of the Redis client's method that has sent the faulted request, if it is known."""
        return self.run.operation_of(self.faulted_request)

    @property
    def has_restarted_between_requests(self) -> bool:
        """Whether the server has restarted between two requests, so that none of them was lost."""
        return self.fault is Fault.RESTART and self.run.injection.when is When.AFTER

    @property
    def has_unanswered_write(self) -> bool:
        """Whether the faulted request has changed data, but its reply was lost or late."""
        return self.fault.has(Trait.UNANSWERED) and self.faulted_request.has_written

    @property
    def has_lost_element(self) -> bool:
        """Whether a command such as LPOP has removed an element, and its reply was lost or late."""
        return self.has_unanswered_write and self.faulted_request.command in POPS

    @property
    def has_lock_expired(self) -> bool:
        """Whether a key that was set with NX, as locks are, has expired while the fault lasted."""
        locks = keys_of(sent for sent in self.run.requests if sent.is_claim)
        return bool(locks & self.run.injection.expired)

    @property
    def is_cut_short(self) -> bool:
        """Whether the test or the time limit stopped `call` before it finished."""
        return self.call.is_abandoned or self.ends_with(Verdict.NO_END)

    @property
    def absent_listeners(self) -> list[Listener]:
        """The subscribers and blocked clients that have not gone back to waiting after the fault."""
        return find_absent_listeners(self.run)

    def find_counterpart(self, call: Call) -> Call | None:
        """Return the call of the normal run that corresponds to `call`, or None.

        Among the normal run's calls of the same function, that is the first one after the injection point, or
        else the last one before it.
        """
        if call is self.call:
            return self.normal_call
        start = self.counterpart.number if self.counterpart is not None else 0
        later_then_earlier = [*self.normal.requests[start:], *reversed(self.normal.requests[:start])]
        for sent in later_then_earlier:
            candidate = self.normal.call_of(sent)
            if candidate is not None and candidate.location == call.location:
                return candidate
        return None

    def counterpart_key(self, key: bytes) -> bytes:
        """Return the name that a key of `self.call` has in the normal run. Only random names differ."""
        if key in self.normal_call.after:
            return key
        for sent, counterpart in zip(self.call.requests, self.normal_call.requests, strict=False):
            names = dict(zip(sent.after, counterpart.after, strict=False))
            if sent.command == counterpart.command and key in names:
                return names[key]
        return key

    def has_unusual_result(self, call: Call) -> bool:
        """Return whether a call has returned a different value than in the runs without a fault."""
        counterpart = self.find_counterpart(call)
        if counterpart is None or not call.has_ended:
            return False
        normal_results = [counterpart.result]
        for other in self.repetition.calls:
            if (other.location, other.occurrence) == (counterpart.location, counterpart.occurrence):
                normal_results.append(other.result)
        return not matches_samples(call.result, normal_results)

    @cached_property
    def client_repeats(self) -> list[SentRequest]:
        """The retries of the faulted request that the Redis client library has made by itself.

        If calls were not traced, the first retry is attributed to the client.
        """
        if self.operation is not None:
            return self._find_retries(self.operation)
        if is_resent(self.run, self.normal):
            return self._find_retries(self.run.whole)[:1]
        return []

    @cached_property
    def application_repeats(self) -> list[SentRequest]:
        """The application's own retries of the faulted request, after the client raised an error."""
        if not self.knows_calls:
            return []
        assert self.operation is not None
        assert self.counterpart is not None
        if self.operation.error is None:
            return []
        repeats = self._find_retries(self.call)
        # The call may send the same request several times even without a fault.
        extra_count = len(repeats) - len(_later_copies(self.counterpart, self.normal_call))
        return repeats[: max(extra_count, 0)]

    def _find_retries(self, call: Call) -> list[SentRequest]:
        """Return the requests of a call that repeat the faulted request on another connection."""
        return [
            sent
            for sent in _later_copies(self.faulted_request, call)
            if sent.connection != self.faulted_request.connection
        ]

    @property
    def is_resent(self) -> bool:
        """Whether the client or the application has sent the faulted request again."""
        return bool(self.client_repeats or self.application_repeats)

    def is_applied_twice(self, repeats: Sequence[SentRequest]) -> bool:
        """Return whether the faulted request has changed data, and its last retry has changed it again.

        `repeats` are the retries to consider: `client_repeats` or `application_repeats`.
        """
        if not repeats or not self.faulted_request.has_written:
            return False
        last_retry = repeats[-1]
        return last_retry.after not in (last_retry.before, self.faulted_request.after)


def find_absent_listeners(run: Run) -> list[Listener]:
    """Return the subscribers and blocked clients that have stopped waiting since the fault.

    These are the clients that did not reconnect. If a thread or task has died of a connection error, all
    subscribers count, too.
    """
    # redis-py subscribes again before it raises the error, so the server sees such a listener come back.
    has_fatal_error = any(failure.is_fatal for failure in run.connection_failures)
    return [
        listener
        for listener in run.injection.listeners
        if listener.is_absent or (has_fatal_error and listener.is_subscriber)
    ]


def is_resent(run: Run, normal: Run) -> bool:
    """Return whether the faulted request was retried, judging only by the list of requests.

    A retry is assumed if more identical requests follow it than in the normal run. It is also assumed if the
    very next request is identical in this run, but not in the normal run.
    """
    if run.injection.was_only_slow:
        return False  # The client has got its reply, so a copy is a new request.
    assert run.injection.point is not None
    distances = _distances_to_copies(run.faulted_request, run)
    normal_distances = _distances_to_copies(normal.request_at(run.injection.point), normal)
    if len(distances) > len(normal_distances):
        return True
    # A test that fails after the retry stops early, so it may send no more copies than the normal run.
    return 1 in distances and 1 not in normal_distances


def _distances_to_copies(request: SentRequest | None, run: Run) -> list[int]:
    """Return the distance from a request to each later copy of it: 1 if the copy follows directly."""
    if request is None:
        return []
    return [copy.number - request.number for copy in _later_copies(request, run.whole)]


def _later_copies(request: SentRequest, call: Call) -> list[SentRequest]:
    """Return the later requests of a call that are identical to `request`."""
    return [sent for sent in call.requests if sent.digest == request.digest and sent.number > request.number]
