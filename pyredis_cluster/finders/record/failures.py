"""The result of one run of a test, and the classification of its failure."""

from __future__ import annotations

import dis
import re
import traceback
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import Enum
from typing import Final

from pyredis_cluster.finders.callers import line_of
from pyredis_cluster.finders.faults import Fault, When
from pyredis_cluster.finders.inject.waiters import Waiter
from pyredis_cluster.finders.plan.sampling import Point, Sent
from pyredis_cluster.finders.project import CLIENT_LIBRARIES, PROJECT, Role
from pyredis_cluster.finders.record.runs import Break, Place, RaceReport
from pyredis_cluster.finders.record.secrets import quotable

AllowedErrors = bool | type[BaseException] | tuple[type[BaseException], ...]
"""The exceptions that do not count as failures: True for all errors of client libraries, or their classes."""

WAITS_FOR_REPLICA: Final = "the client waits for the replica"
"""The one obstacle that shows a remedy at work."""
OUR_FAILURE: Final = "pyredis-cluster failed to cause the fault"

_SLIPS: Final = (TypeError, AttributeError, LookupError, NameError)
_MOST_LINES: Final = 12
_CONNECTION_ERRORS: Final = frozenset({"ConnectionError", "TimeoutError", "ClusterDownError", "ClosingError"})
"""The names of base classes, in Python and in the client libraries."""
_VARYING: Final = re.compile(
    r"\d\d:\d\d:\d\d(?:[.,]\d+)?|\d+(?:\.\d+)? ?[mµn]?s\b|\d+\.\d{3,}"
    r"|0x[0-9a-f]+|[0-9a-f-]{8,}|(?<=:)\d{4,5}\b"
)
"""Times, durations, addresses of objects, ids and ports, which differ between equal failures."""


class Verdict(Enum):
    """The kinds of failures, worst first. The value is the heading in a report."""

    WRONG_RESULT = "wrong result"
    NO_END = "timeout"
    EXIT_CODE = "the command failed"
    CLIENT_ERROR = "a client error reached the application"


class TookTooLong(SystemExit):
    """Aborts a run that exceeds its time limit.

    A retry loop with `except Exception` does not catch it, and it ends an event loop in whichever task it
    is raised.
    """


@dataclass(frozen=True, slots=True)
class Failure:
    """Why a run has failed. `line` is the place in the user's code, if there is one.

    `classes` has the names of the exception's class and its bases. `is_of_connection` tells that it is, or
    was raised because of, a connection error or a timeout. `last_error` is the line with which the output
    of a command names its uncaught error.
    """

    verdict: Verdict
    text: str
    line: str = ""
    classes: frozenset[str] = frozenset()
    is_of_connection: bool = False
    last_error: str = ""
    place: Place | None = None
    """The innermost line of the application that the exception has passed."""
    slip: Place | None = None
    """The same line, for an error such as TypeError that no code of the project has raised on purpose."""

    @classmethod
    def of(cls, error: BaseException) -> Failure:
        """The failure of a run that has ended with this exception."""
        lines = "".join(traceback.format_exception_only(error)).strip().splitlines()
        steps = list(traceback.walk_tb(error.__traceback__))[::-1]
        own = [each for each in steps if Role.MACHINERY < PROJECT.role_of(each[0]) < Role.CLIENT]
        place = Place.of(*own[0]) if own else None
        text = str(error) if isinstance(error, TookTooLong) else "\n".join(lines[:_MOST_LINES])
        facts = _verdict_of(error), text, line_of(steps), _classes_of(error), is_of_connection(error)
        return cls(*facts, place=place, slip=place if _is_slip(error) else None)

    @property
    def headline(self) -> str:
        """The error in one line."""
        return self.last_error or self.text.partition("\n")[0]

    @property
    def is_endless(self) -> bool:
        """Whether the time limit has ended the run."""
        return self.verdict is Verdict.NO_END

    @property
    def likeness(self) -> object:
        """The key by which the report groups failures. Client errors are grouped by exception class."""
        if self.verdict is Verdict.CLIENT_ERROR:
            return self.text.partition(":")[0]
        return self.line, without_varying(self.text)


@dataclass(slots=True)
class Run:
    """The record of one run of a test, with the fault at `point`, or without a fault if that is None.

    `hit` is the request that got the fault. If the fault was not injected, `hit` is None, and `obstacle` may
    give the reason. `story` has the servers' events as lines. `failure` is None if the test passed;
    `is_allowed` is true if the user accepts that failure.
    With `is_void`, the run was only delayed by a fault that did not come about, and no failure counts.
    `when` is the moment at which the fault struck, and `waiters` are the clients that only waited then.
    """

    point: Point | None
    requests: list[Sent] = field(default_factory=list)
    hit: Sent | None = None
    obstacle: str = ""
    story: list[str] = field(default_factory=list)
    failure: Failure | None = None
    is_allowed: bool = False
    is_void: bool = False
    when: When = When.BEFORE
    waiters: list[Waiter] = field(default_factory=list)
    duration_s: float = 0.0
    has_keys: bool = False
    """Whether the requests have copies of their keys."""
    is_traced: bool = False
    has_own_faults: bool = False
    """In a normal run, whether the test itself has injected a fault, caused a failover or moved a slot."""
    race: RaceReport | None = None
    breaks: list[Break] = field(default_factory=list)
    """In a traced run, the connection errors that the client has raised."""
    passwords: set[bytes] = field(default_factory=set)
    left: set[bytes] = field(default_factory=set)
    """The keys of the requests that exist at the end."""
    expired: set[bytes] = field(default_factory=set)
    """The keys that expired while the fault took its time."""
    was_only_slow: bool = False
    """Whether the client has simply waited for a late reply."""
    relapse: Failure | None = None
    """Why the test has failed when it was called again with the same fixtures, after the fault."""
    has_lost_waiter: bool = False
    """Whether one of `waiters` has not even come back during that call."""
    keeps_connections: bool = False
    """Whether that call has used a connection of the first."""
    own_error: Exception | None = None
    """The exception with which our own code has failed during the fault."""

    def quote(self, text: str) -> str:
        """A text of the user, as a report may show it."""
        return quotable(text, self.passwords)

    @property
    def has_restarted_unseen(self) -> bool:
        """Whether the server has restarted between two requests, so that none of them was lost."""
        return self.point is not None and self.point.fault is Fault.RESTART and self.when is When.AFTER

    @property
    def has_lock_expired(self) -> bool:
        """Whether a key that was taken like a lock has expired while the fault took its time."""
        return any(sent.is_claim and not self.expired.isdisjoint(sent.keys) for sent in self.requests)

    @property
    def likeness(self) -> object:
        """The key by which the report groups failed runs. Those in which a client stays away stand apart."""
        return self.failure and self.failure.likeness, any(each.missing for each in self.waiters)

    def fail_with(self, error: BaseException, allowed: AllowedErrors) -> None:
        """Record the exception that ended the run, and whether `allowed` accepts it."""
        if self.failure is not None and not isinstance(error, TookTooLong):
            return  # The time limit has ended the fault, which has caused this exception.
        self.failure = Failure.of(error)
        if isinstance(allowed, bool):
            self.is_allowed = allowed and self.failure.verdict is Verdict.CLIENT_ERROR
        else:
            self.is_allowed = isinstance(error, allowed)


def is_of_connection(error: BaseException) -> bool:
    """Whether this is a connection error or timeout, or was raised because of one."""
    if _is_assertion(error):
        return False
    if "Cluster cannot be connected" in str(error):  # coredis gives this error no cause.
        return True
    causes = _with_causes(error, also_context=True)
    return any(not _CONNECTION_ERRORS.isdisjoint(_classes_of(each)) for each in causes)


def without_varying(text: str) -> str:
    """The text without the parts that differ between equal runs."""
    return _VARYING.sub("", text)


def _verdict_of(error: BaseException) -> Verdict:
    if isinstance(error, TookTooLong):
        return Verdict.NO_END
    if not _is_assertion(error) and any(map(_is_of_client, _with_causes(error))):
        return Verdict.CLIENT_ERROR
    return Verdict.WRONG_RESULT


def _is_slip(error: BaseException) -> bool:
    last = error.__traceback__
    while last is not None and last.tb_next is not None:
        last = last.tb_next
    if last is None or not isinstance(error, _SLIPS):
        return False
    role = PROJECT.role_of(last.tb_frame)
    is_deliberate = dis.opname[last.tb_frame.f_code.co_code[last.tb_lasti]] == "RAISE_VARARGS"
    return role is Role.MACHINERY or not (is_deliberate or role is Role.CLIENT)


def _is_assertion(error: BaseException) -> bool:
    return isinstance(error, AssertionError) or not isinstance(error, Exception)


def _classes_of(error: BaseException) -> frozenset[str]:
    names = frozenset(kind.__name__ for kind in type(error).__mro__)
    return names | {"AssertionError"} if _is_assertion(error) else names


def _with_causes(error: BaseException, *, also_context: bool = False) -> Iterator[BaseException]:
    """Yield the exception, its chain of causes, and the members of exception groups."""
    waiting, seen = [error], set()
    while waiting:
        each = waiting.pop()
        if id(each) not in seen:
            seen.add(id(each))
            yield each
            waiting += each.exceptions if isinstance(each, BaseExceptionGroup) else []
            waiting += filter(None, [each.__cause__, each.__context__ if also_context else None])


def _is_of_client(error: BaseException) -> bool:
    packages = {kind.__module__.partition(".")[0] for kind in type(error).__mro__}
    return isinstance(error, ConnectionError) or not packages.isdisjoint(CLIENT_LIBRARIES)
