"""The result of one run of a test, and the classification of its failure."""

from __future__ import annotations

import re
import traceback
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import Enum
from typing import Final

from pyredis_cluster.finders.callers import CLIENT_LIBRARIES, line_of
from pyredis_cluster.finders.fault_runs.kinds import When
from pyredis_cluster.finders.fault_runs.points import Point, Sent
from pyredis_cluster.finders.fault_runs.waiters import Waiter

AllowedErrors = bool | type[BaseException] | tuple[type[BaseException], ...]
"""The exceptions that do not count as failures: True for all errors of client libraries, or their classes."""

_MOST_LINES: Final = 12
_VARYING: Final = re.compile(r"0x[0-9a-f]+|[0-9a-f-]{8,}|(?<=:)\d{4,5}\b|\d+\.\d+m?s\b")
"""Addresses of objects, ids, ports and durations, which differ between equal failures."""


class Verdict(Enum):
    """The kinds of failures, worst first. The value is the heading in a report."""

    WRONG_RESULT = "wrong result"
    NO_END = "no end"
    EXIT_CODE = "the command failed"
    CLIENT_ERROR = "an error of the client reached the application"


class TookTooLong(BaseException):
    """Aborts a run that exceeds its time limit. A retry loop with `except Exception` does not catch it."""


@dataclass(frozen=True, slots=True)
class Failure:
    """Why a run has failed. `line` is the place in the user's code, if there is one."""

    verdict: Verdict
    text: str
    line: str = ""

    @property
    def likeness(self) -> object:
        """The key by which the report groups failures. Client errors are grouped by exception class."""
        if self.verdict is Verdict.CLIENT_ERROR:
            return self.text.partition(":")[0]
        return self.line, _VARYING.sub("", self.text)


@dataclass(slots=True)
class Run:
    """The record of one run of a test, with the fault at `point`, or without a fault if that is None.

    `hit` is the request that got the fault, and `line` the place in the user's code that sent it. If the
    fault was not injected, `hit` is None, and `obstacle` may give the reason. `story` has the servers' events
    as lines. `failure` is None if the test passed; `is_allowed` is true if the user accepts that failure.
    With `is_void`, the run was only delayed by a fault that did not come about, and no failure counts.
    `when` is the moment at which the fault struck, and `waiters` are the clients that only waited then.
    """

    point: Point | None
    requests: list[Sent] = field(default_factory=list)
    hit: Sent | None = None
    line: str = ""
    obstacle: str = ""
    story: list[str] = field(default_factory=list)
    failure: Failure | None = None
    is_allowed: bool = False
    is_void: bool = False
    when: When = When.BEFORE
    waiters: list[Waiter] = field(default_factory=list)

    @property
    def likeness(self) -> object:
        """The key by which the report groups failed runs. Those in which a client stays away stand apart."""
        return self.failure and self.failure.likeness, any(each.missing for each in self.waiters)

    def fail_with(self, error: BaseException, allowed: AllowedErrors) -> None:
        """Record the exception that ended the run, and whether `allowed` accepts it."""
        verdict = _verdict_of(error)
        if self.failure is not None and verdict is not Verdict.NO_END:
            return  # The time limit has ended the fault, which has caused this exception.
        lines = "".join(traceback.format_exception_only(error)).strip().splitlines()
        frames = list(traceback.walk_tb(error.__traceback__))
        self.failure = Failure(verdict, "\n".join(lines[:_MOST_LINES]), line_of(reversed(frames)))
        if isinstance(allowed, bool):
            self.is_allowed = allowed and verdict is Verdict.CLIENT_ERROR
        else:
            self.is_allowed = isinstance(error, allowed)


def _verdict_of(error: BaseException) -> Verdict:
    if isinstance(error, TookTooLong):
        return Verdict.NO_END
    is_assertion = isinstance(error, AssertionError) or not isinstance(error, Exception)
    if not is_assertion and any(map(_is_of_client, _with_causes(error))):
        return Verdict.CLIENT_ERROR
    return Verdict.WRONG_RESULT


def _with_causes(error: BaseException) -> Iterator[BaseException]:
    """Yield the exception, its chain of causes, and the members of exception groups."""
    waiting, seen = [error], set()
    while waiting:
        each = waiting.pop()
        if id(each) not in seen:
            seen.add(id(each))
            yield each
            waiting += each.exceptions if isinstance(each, BaseExceptionGroup) else []
            waiting += [each.__cause__] if each.__cause__ else []


def _is_of_client(error: BaseException) -> bool:
    packages = {kind.__module__.partition(".")[0] for kind in type(error).__mro__}
    return isinstance(error, ConnectionError) or not packages.isdisjoint(CLIENT_LIBRARIES)
