"""The immutable record of one run of a test. Plans, rules and reports read nothing else."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from functools import cached_property
from typing import TYPE_CHECKING, NamedTuple

from pyredis_cluster.deployment.events.request_texts import shape_of
from pyredis_cluster.finders.callers import UNKNOWN, Caller
from pyredis_cluster.finders.command_sets import SUBSCRIBES
from pyredis_cluster.finders.faults import Fault, Trait, When
from pyredis_cluster.finders.points import Obstacle, Point, RequestPosition
from pyredis_cluster.finders.project import Role, SourceLocation
from pyredis_cluster.finders.record.failures import AllowedErrors, Failure, TookTooLong, Verdict
from pyredis_cluster.finders.record.key_states import States
from pyredis_cluster.finders.values import Response, Value

if TYPE_CHECKING:
    from pyredis_cluster.deployment.events.timeline import Event

Words = tuple[bytes, ...]
"""A request as its command and arguments, such as `(b"GET", b"cart:1")`."""


class Effect(Enum):
    """What a command has done to its keys.

    In a transaction, each queued command has its own effect, and EXEC has `NONE`.
    """

    NONE = auto()
    """The command got an error, only controls a transaction, or has no recorded reply."""
    READ = auto()
    NO_CHANGE = auto()
    """A write has found nothing to do, as SET NX does if the key exists."""
    CHANGE = auto()


@dataclass(frozen=True, eq=False, slots=True)
class SentRequest:
    """The record of one request of the application. `number` is its position in the run, from 1."""

    number: int
    position: RequestPosition
    """Its command and count, such as `incr:2` for the second INCR of the run."""
    words: tuple[Words, ...]
    """The request, cut off if it is long. For EXEC, all requests of the transaction, starting with MULTI."""
    digest: int
    """A hash of the whole request. A retry has the same hash."""
    keys: Sequence[bytes]
    faults: Collection[Fault] = ()
    """The faults that can be injected at this request, without regard to the other requests of the run."""
    has_written: bool = False
    """Whether data has changed while it ran. For a transaction, that happens at EXEC."""
    connection: object = None
    caller: Caller = UNKNOWN
    ending: When | None = None
    """The client's state afterwards: `WAITING` if blocked or subscribed, None within MULTI, else `AFTER`."""
    exact: RequestPosition | None = None
    """Like `position`, but counts only requests with the same script and key pattern: `eval@9f2c:1`."""
    is_claim: bool = False
    """Whether it is SET NX or SETNX, which is how locks are taken."""
    is_pipelined: bool = False
    """Whether the client has sent it without waiting for the previous reply."""
    effect: Effect = Effect.NONE
    reply: Value = None
    before: States = field(default_factory=dict)
    after: States = field(default_factory=dict)
    """The states of its keys afterwards. Only the bug search records key states, `reply` and `effect`."""

    @property
    def command(self) -> str:
        """The command in lower case, such as `script-load`."""
        return self.position.command

    @property
    def commands(self) -> set[str]:
        """The first word of the request in lower case, or for EXEC that of each in its transaction."""
        return {words[0].lower().decode(errors="replace") for words in self.words}

    @property
    def arguments(self) -> Words:
        """The arguments of the command, as far as they are recorded."""
        return self.words[0][1:]

    @property
    def shape(self) -> tuple[str, ...]:
        """The command and the pattern of its first key, such as `("get", "cart:*")`."""
        return self.command, *map(shape_of, self.keys[:1])

    @property
    def is_write(self) -> bool:
        """Whether it has changed data, or has tried to."""
        return self.effect in (Effect.CHANGE, Effect.NO_CHANGE)

    @property
    def overwrites(self) -> bool:
        """Whether it has changed data with SET, MSET or GETSET, which by default remove a key's TTL.

        A transaction that also contains PERSIST does not count, because it removes the TTL on purpose.
        """
        if not self.has_written or "persist" in self.commands:
            return False
        return bool(self.commands & {"set", "mset", "getset"})

    def is_at(self, point: Point) -> bool:
        """Return whether this is the request at which an injection point places its fault."""
        is_named = (point.exact or point.at) in (self.position, self.exact)
        return is_named and (point.fault in self.faults or point.fault.has(Trait.OF_CALL))


def keys_of(requests: Iterable[SentRequest]) -> set[bytes]:
    """Return the keys that these requests name."""
    return {key for sent in requests for key in sent.keys}


def keys_written_by(requests: Iterable[SentRequest]) -> set[bytes]:
    """Return the keys of the requests that have changed data, including the undeclared keys of scripts."""
    return {key for sent in requests if sent.has_written for key in sent.after}


def filter_reads(requests: Iterable[SentRequest]) -> list[SentRequest]:
    """Return the requests that have only read data."""
    return [sent for sent in requests if sent.effect is Effect.READ]


def filter_changes(requests: Iterable[SentRequest]) -> list[SentRequest]:
    """Return the requests that have changed data."""
    return [sent for sent in requests if sent.effect is Effect.CHANGE]


def filter_writes_to(keys: set[bytes], requests: Iterable[SentRequest]) -> list[SentRequest]:
    """Return the requests that have changed one of these keys, or have tried to."""
    return [sent for sent in requests if sent.is_write and keys.intersection(sent.keys)]


@dataclass(frozen=True, eq=False)
class Call:
    """The record of one call from the test into the application, such as a function call or HTTP request.

    It includes the work that the call does in other threads and tasks. Its `operations` are its calls into
    the Redis client, which are recorded as `Call`s, too. Background work, and a direct use of the client by
    the test, each count as a separate call.
    """

    requests: tuple[SentRequest, ...] = ()
    operations: tuple[Call, ...] = ()
    result: Value = None
    """The return value. For a generator, a tuple of the values that it has yielded."""
    error: Failure | None = None
    """The exception that the call has raised."""
    view_error: Failure | None = None
    """The exception of a function that a framework has called, such as a view of a web application."""
    role: Role = Role.APPLICATION
    location: SourceLocation | None = None
    occurrence: int = 0
    """Identifies the call across runs: 2 for the second call of its function."""
    began: float = 0
    ended: float = 0
    """With `began`, a counter that orders the starts and ends of all calls. Infinite if it has not ended."""
    duration_s: float = 0.0
    is_root: bool = False
    """Whether it is the outermost traced function of its thread or task."""
    is_detached: bool = False
    """Whether the application has started that thread or task, and has not waited for it."""
    is_async: bool = False
    is_generator: bool = False
    blocks_loop: bool = False
    """Whether it uses a blocking client inside an event loop."""

    @property
    def has_ended(self) -> bool:
        """Whether it has returned or raised."""
        return self.ended < math.inf

    @property
    def is_abandoned(self) -> bool:
        """Whether it was cancelled, or was still running at the end of the test."""
        if self.error is not None:
            return "CancelledError" in self.error.classes
        return not self.has_ended

    @cached_property
    def before(self) -> States:
        """The state of each key before the first request that used it."""
        return {key: state for sent in reversed(self.requests) for key, state in sent.before.items()}

    @cached_property
    def after(self) -> States:
        """The state of each key after the last request that used it."""
        return {key: state for sent in self.requests for key, state in sent.after.items()}

    @property
    def crash(self) -> Failure | None:
        """The exception of the call or its view, if that looks like an accident, as a TypeError does."""
        errors = (self.error, self.view_error)
        return next((error for error in errors if error and error.crash_location), None)

    @property
    def has_crashed(self) -> bool:
        """Whether it has raised an accidental exception, or a framework's response shows that a view has."""
        return self.crash is not None or (isinstance(self.result, Response) and self.result.is_crash)

    @property
    def returns_error(self) -> bool:
        """Whether a framework has answered with an error status."""
        return isinstance(self.result, Response) and self.result.is_error


class ConnectionFailure(NamedTuple):
    """The record of a connection error that the Redis client has raised during `call`.

    It also says where the application caught the error.
    """

    call: Call
    error: Failure
    handler: SourceLocation | None = None
    """The outermost line of the application that the error has reached, usually where it was caught."""
    missed_handler: SourceLocation | None = None
    """An `except ConnectionError` that the error has passed, because it names Python's built-in class."""
    is_fatal: bool = False
    """Whether a thread or task has stopped because of this error, or right after it."""

    @property
    def may_yet_be_raised(self) -> bool:
        """Whether the time limit stopped the call too early to tell if it would re-raise the error."""
        call = self.call
        last_operation = max(call.operations, key=lambda operation: operation.began, default=call)
        if last_operation.error is None:
            return False
        if call.error is not None:
            return call.error.is_timeout
        # If the time limit interrupts the trace function, the end of the call is not recorded.
        return not call.has_ended and not call.is_root


class Listener(NamedTuple):
    """A client that was subscribed, or blocked in a command such as BLPOP, when the fault came.

    `request` is that command. `is_absent` means that the client did not start to wait again afterwards.
    """

    request: Words
    is_absent: bool

    @property
    def is_subscriber(self) -> bool:
        """Whether it waited for messages, and not for an element."""
        return self.request[0].lower().decode(errors="replace") in SUBSCRIBES


class Timing(NamedTuple):
    """The real time that a fault has taken before the end of its test."""

    delay_s: float = 0.0
    """The time for changing the servers, as in a failover. On an infinitely fast machine, it would be 0."""
    planned_s: float = 0.0
    """The time for which the fault was left in place on purpose, as in an outage."""
    has_reply_come_alone: bool = False
    """Whether the client had time for another request before a fault that was to come with its reply."""


class Injection(NamedTuple):
    """The record of how the fault at `point` was injected.

    `faulted_request` is the request that got the fault. If there was none, `obstacle` may say why.
    """

    point: Point | None = None
    faulted_request: SentRequest | None = None
    obstacle: Obstacle | None = None
    is_void: bool = False
    """Whether a failed attempt to inject the fault has disturbed the run. A test failure is then ignored."""
    when: When = When.BEFORE
    events: tuple[Event, ...] = ()
    listeners: tuple[Listener, ...] = ()
    expired: frozenset[bytes] = frozenset()
    """The keys that expired while the fault lasted."""
    was_only_slow: bool = False
    """Whether the client has simply waited for a delayed reply, without giving up on it."""
    timing: Timing = Timing()


class SecondCall(NamedTuple):
    """The result of calling the test again with the same fixtures, to see whether its clients recover."""

    failure: Failure | None = None
    has_lost_listener: bool = False
    """Whether a subscriber or blocked client has still not reconnected."""
    keeps_connections: bool = False
    """Whether the second call has used a connection of the first call again."""


class PairEvidence(NamedTuple):
    """The runs of two calls that are needed to decide whether they race.

    The calls have the numbers 0 and 1. In each of `runs`, call number `paused` is paused once while the other
    call runs. `serial[n]` has the runs in which the calls ran one after the other, with call n first.
    """

    paused: int
    runs: Sequence[Run]
    serial: Sequence[Sequence[Run]]
    shares_state: bool = False
    """Whether both calls get the same object and change its attributes. It may not be meant for sharing."""
    string_arguments: frozenset[str] = frozenset()
    """The strings among the arguments of the paused call."""
    probe: Call | None = None
    """A repetition of the paused call, without overlap, on a record in which one field was edited."""

    @property
    def other(self) -> int:
        """The number of the call that is not paused. The two calls are 0 and 1."""
        return 1 - self.paused


@dataclass(frozen=True, eq=False)
class Run:
    """The record of one run of a test, or of a pair of its calls.

    Only a traced run has `calls` and `connection_failures`.
    """

    requests: tuple[SentRequest, ...] = ()
    calls: tuple[Call, ...] = ()
    connection_failures: tuple[ConnectionFailure, ...] = ()
    """The connection errors that the Redis client has raised."""
    injection: Injection = Injection()  # noqa: RUF009 - a tuple
    failure: Failure | None = None
    is_allowed: bool = False
    """Whether the user's options allow `failure`."""
    duration_s: float = 0.0
    overhead_s: float = 0.0
    """In a run without a fault, the part of `duration_s` that went into recording the requests."""
    passwords: frozenset[bytes] = frozenset()
    has_own_faults: bool = False
    """In a normal run, whether the test itself has injected a fault, caused a failover or moved a slot."""
    second_call: SecondCall = SecondCall()  # noqa: RUF009
    overlaps: tuple[PairEvidence, ...] = ()
    """For a race search, the records of the overlaps to judge. Each has the runs for one pause."""

    @property
    def faulted_request(self) -> SentRequest | None:
        """The request that got the fault, or None if no fault was injected."""
        return self.injection.faulted_request

    @classmethod
    def refused(cls, point: Point | None, obstacle: Obstacle) -> Run:
        """Return the record of a run that tried to reach another machine. It is empty, and proves nothing."""
        return cls(injection=Injection(point, obstacle=obstacle))

    @property
    def refusal(self) -> Obstacle | None:
        """If this run has tried to reach another machine, the description of that."""
        obstacle = self.injection.obstacle
        return obstacle if obstacle is not None and obstacle.is_outside else None

    @cached_property
    def whole(self) -> Call:
        """All requests, as if they were one call."""
        return Call(self.requests)

    @cached_property
    def writes(self) -> Call:
        """All requests that have changed data, as if they were one call."""
        return Call(tuple(sent for sent in self.requests if sent.has_written))

    @property
    def has_large_values(self) -> bool:
        """Whether the run has used a key with at least a million bytes or elements."""
        return any(
            state and state.size >= 1_000_000 for sent in self.requests for state in sent.after.values()
        )

    def request_at(self, point: Point) -> SentRequest | None:
        """Return the request at which an injection point places its fault, or None if it was not sent."""
        return next((sent for sent in self.requests if sent.is_at(point)), None)

    def call_of(self, sent: SentRequest | None) -> Call | None:
        """Return the call that has sent a request, if that is known."""
        return self._call_by_request.get(sent)

    def operation_of(self, sent: SentRequest) -> Call | None:
        """Return the call of a Redis client's method that has sent a request.

        If that was not traced, return the application's call, or None if that is unknown, too.
        """
        return self._operation_by_request.get(sent)

    @cached_property
    def _call_by_request(self) -> dict[SentRequest | None, Call]:
        return {sent: call for call, _, sent in self._sent_requests()}

    @cached_property
    def _operation_by_request(self) -> dict[SentRequest, Call]:
        return {sent: operation for _, operation, sent in self._sent_requests()}

    def _sent_requests(self) -> Iterator[tuple[Call, Call, SentRequest]]:
        """Yield (call, operation, request) for all requests.

        Each request is first yielded with the call in place of its operation, which serves as the default if
        no operation is known.
        """
        for call in self.calls:
            for operation in (call, *call.operations):
                for sent in operation.requests:
                    yield call, operation, sent

    def with_failure(self, error: BaseException, allowed: AllowedErrors) -> Run:
        """Return a copy of this run that failed with `error`, and note whether `allowed` accepts it."""
        if self.failure is not None and not isinstance(error, TookTooLong):
            return self  # The run has failed already. The time limit stopped the fault, causing `error`.
        failure = Failure.from_exception(error)
        if isinstance(allowed, bool):
            is_allowed = allowed and failure.verdict is Verdict.CLIENT_ERROR
        else:
            is_allowed = isinstance(error, allowed)
        return replace(self, failure=failure, is_allowed=is_allowed)
