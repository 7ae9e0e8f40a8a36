"""The records of a normal and a faulted run, and the facts that the rules read from them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from pyredis_cluster.finders.faults import Fault, When
from pyredis_cluster.finders.judge.caches import Caches
from pyredis_cluster.finders.judge.comparison import is_like
from pyredis_cluster.finders.project import Role
from pyredis_cluster.finders.record.failures import Failure, Verdict
from pyredis_cluster.finders.record.runs import Break, Call, Listener, Run, Sent

POPS: Final = ("pop", "popmin", "popmax")
"""The endings of the commands that remove what they return."""
_CONSUMING: Final = (*POPS, "lmove", "lmovem", "poplpush", "xreadgroup")
_QUEUE: Final = (*_CONSUMING, "push")


@dataclass(frozen=True)
class Evidence:
    """`run` has reached its point. `follow_up` is a further run that some failures need; see `RunSpec`."""

    normal: Run
    run: Run
    follow_up: Run | None = None
    repetition: Run = Run()  # noqa: RUF009 - immutable
    """A later normal run, which shows what varies."""
    caches: Caches = Caches()  # noqa: RUF009

    @property
    def fault(self) -> Fault:
        """The fault of `run`."""
        assert self.run.injection.point is not None
        return self.run.injection.point.fault

    @property
    def hit(self) -> Sent:
        """The request that got the fault."""
        assert self.run.hit is not None
        return self.run.hit

    @property
    def failure(self) -> Failure | None:
        """Why the test has failed, unless the user allows that."""
        return None if self.run.is_allowed else self.run.failure

    def ends_with(self, *verdicts: Verdict) -> bool:
        """Whether the test has failed in one of these ways."""
        return self.failure is not None and self.failure.verdict in verdicts

    @cached_property
    def twin(self) -> Sent | None:
        """The request of the normal run that corresponds to `hit`."""
        assert self.run.injection.point is not None
        return self.normal.request_at(self.run.injection.point)

    @property
    def knows_calls(self) -> bool:
        """Whether `call` and `normal_call` are recorded. In another process, the whole run is one call."""
        return bool(self.run.call_of(self.hit) and self.twin and self.normal.call_of(self.twin))

    @cached_property
    def call(self) -> Call:
        """The test's call during which the fault has happened."""
        return (self.knows_calls and self.run.call_of(self.hit)) or self.run.whole

    @cached_property
    def normal_call(self) -> Call:
        """The same call in the normal run."""
        return (self.knows_calls and self.twin and self.normal.call_of(self.twin)) or self.normal.whole

    @property
    def is_traced(self) -> bool:
        """Whether the calls are real. For a crash in another process, nearby requests stand in for one."""
        return self.normal_call.place is not None

    @property
    def later(self) -> Sequence[Sent]:
        """The requests from the fault on."""
        return [sent for sent in self.run.requests if sent.number >= self.hit.number]

    @property
    def operation(self) -> Call | None:
        """The call of the client that has met the fault."""
        return self.run.operation_of(self.hit)

    @property
    def has_restarted_unseen(self) -> bool:
        """Whether the server has restarted between two requests, so that none of them was lost."""
        return self.fault is Fault.RESTART and self.run.injection.when is When.AFTER

    @property
    def has_lock_expired(self) -> bool:
        """Whether a key that was taken like a lock has expired while the fault lasted."""
        return any(x.is_claim and self.run.injection.expired.intersection(x.keys) for x in self.run.requests)

    @property
    def is_cut_short(self) -> bool:
        """Whether `call` could not finish, because the test or the time limit has stopped it."""
        is_cancelled = self.call.error is not None and "CancelledError" in self.call.error.classes
        return (
            is_cancelled or self.ends_with(Verdict.NO_END) or (self.knows_calls and not self.call.has_ended)
        )

    def twin_of(self, call: Call) -> Call | None:
        """The normal run's call for one that has met the fault, possibly before its first request."""
        if call is self.call:
            return self.normal_call
        at = self.twin.number if self.twin is not None else 0
        nearest_first = [*self.normal.requests[at:], *reversed(self.normal.requests[:at])]
        return next((x for x in map(self.normal.call_of, nearest_first) if x and x.place == call.place), None)

    @cached_property
    def twin_keys(self) -> dict[bytes, bytes]:
        """The names that the keys of `call` have in the normal run. They differ if they are random."""
        pairs = zip(self.call.requests, self.normal_call.requests, strict=False)
        alike = [(one, other) for one, other in pairs if one.command == other.command]
        names = {key: twin for a, b in alike[::-1] for key, twin in zip(a.after, b.after, strict=False)}
        usual = self.normal_call.after
        return {key: key if key in usual else names.get(key, key) for key in self.call.after}

    def _repeats_in(self, requests: Sequence[Sent]) -> list[Sent]:
        hit = self.hit
        equal = [each for each in requests if each.digest == hit.digest and each.number > hit.number]
        return [each for each in equal if each.connection != hit.connection]

    @cached_property
    def client_repeats(self) -> list[Sent]:
        """The client's own repetitions of `hit`. Without calls, any repetition is taken for the client's."""
        if self.operation is not None:
            return self._repeats_in(self.operation.requests)
        return self._repeats_in(self.run.requests)[:1] * is_resent(self.run, self.normal)

    @cached_property
    def own_repeats(self) -> list[Sent]:
        """The repetitions of `hit` that the application has made after an error."""
        operation, twin = self.operation, self.twin
        if not (self.knows_calls and twin and operation and operation.error):
            return []
        later = [each for each in self.normal_call.requests if each.number > twin.number]
        repeats = self._repeats_in(self.call.requests)
        return repeats[: max(len(repeats) - sum(each.digest == twin.digest for each in later), 0)]

    @property
    def is_resent(self) -> bool:
        """Whether the client or the application has sent `hit` again."""
        return bool(self.client_repeats or self.own_repeats)

    def changes_again(self, repeats: Sequence[Sent]) -> bool:
        """Whether `hit` has written, and these repetitions have taken the data further."""
        last = repeats[-1] if repeats and self.hit.has_written else None
        return last is not None and last.after not in (last.before, self.hit.after)

    def is_reported(self, broken: Break) -> bool:
        """Whether the application's caller has learned of a connection error."""
        call, usual = broken.call, self.twin_of(broken.call)
        if call.returns_error or (call.view_error is not None and call.view_error.is_of_connection):
            return True
        usual = usual or Call()
        takes = [each for each in usual.requests if each.command.endswith(_CONSUMING)]
        if call.error is not None:
            # Nobody waits for a thread or task that the application has started, or that only listens.
            is_polling = not call.is_async and not all(each.has_written for each in takes)
            is_listener = (
                (self.absent or is_polling) and call.role is not Role.CLIENT and usual.result is None
            )
            is_unrelated = "AssertionError" in call.error.classes
            return not (is_unrelated or (call.is_root and (call.is_detached or is_listener)))
        # For a worker, False only says that it has done no job. So it does after an error of another meaning.
        is_ambiguous = call.result is None or takes or "WatchError" in broken.error.classes
        return not is_ambiguous and self.has_other_result(call)

    def has_other_result(self, call: Call) -> bool:
        """Whether a call has returned something else than it does in normal runs."""
        if (usual := self.twin_of(call)) is None or not call.has_ended:
            return False
        again = [
            x for x in self.repetition.calls if (x.place, x.occurrence) == (usual.place, usual.occurrence)
        ]
        return not is_like(call.result, [each.result for each in (usual, *again)])

    @cached_property
    def is_told(self) -> bool:
        """Whether a connection error has reached the test, which may have dropped it."""
        failure = self.run.failure
        is_raised = failure is not None and failure.is_of_connection and not failure.is_endless
        # A test that gives up waiting for a listener raises TimeoutError, too.
        has_given_up = bool(self.absent) and not self.ends_with(Verdict.CLIENT_ERROR)
        return (is_raised and not has_given_up) or any(map(self.is_reported, self.run.breaks))

    @property
    def swallowed(self) -> Sequence[Break]:
        """The connection errors of a failed test, if none of them has reached it."""
        return self.run.breaks if self.failure is not None and not self.is_told else []

    @property
    def absent(self) -> list[Listener]:
        """The clients that waited for messages or elements before the fault, and have not done so again."""
        return absent_in(self.run)


def absent_in(run: Run) -> list[Listener]:
    """The listeners of a run that have not come back, or whose thread or task has quit over an error."""
    # redis-py subscribes again before it raises the error, so the server sees such a listener come back.
    has_quit = any(each.is_fatal for each in run.breaks)
    return [each for each in run.injection.listeners if each.is_absent or (has_quit and each.is_subscriber)]


def is_resent(run: Run, normal: Run) -> bool:
    """Whether identical requests follow the one with the fault sooner or more often than without a fault."""
    if run.hit is None or run.injection.point is None or run.injection.was_only_slow:
        return False  # A client that has got its reply makes a new request.
    now, usual = (
        [at for at, x in enumerate(each.requests[sent.number :]) if x.digest == sent.digest] if sent else []
        for each, sent in ((run, run.hit), (normal, normal.request_at(run.injection.point)))
    )
    return len(now) > len(usual) or now[:1] == [0] != usual[:1]


def lasting_writes(call: Call, caches: Caches) -> list[Sent]:
    """The requests of a call that publish a message, or change data which is not just a cache."""
    before, after = call.before, call.after
    missed = {key for sent in call.requests if sent.command in ("get", "mget") for key in sent.keys}
    lasting = {
        key
        for key in after
        if (state := after[key] or before[key]) is not None
        and not caches.include(key, state)
        and not (key in missed and before[key] is None)
    }
    return [
        sent
        for sent in call.requests
        if sent.command.endswith("publish")
        or (
            sent.has_written
            and (
                not lasting.isdisjoint(sent.after)
                or (sent.command.endswith(_QUEUE) and not all(map(caches.declare, sent.keys)))
            )
        )
    ]
