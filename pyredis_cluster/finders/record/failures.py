"""The record of an exception, or of another reason why a run has failed."""

from __future__ import annotations

import asyncio
import dis
import re
import traceback
from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum
from types import FrameType
from typing import Final

from pyredis_cluster.finders.callers import first_project_line
from pyredis_cluster.finders.project import CLIENT_LIBRARIES, PROJECT, Role, SourceLocation

AllowedErrors = bool | type[BaseException] | tuple[type[BaseException], ...]
"""The exception classes that do not count as failures. True stands for all errors of client libraries."""

_CRASH_ERRORS: Final = (TypeError, AttributeError, LookupError, NameError)
"""The exceptions that usually come from a programming mistake."""
_STOPPING_CLASSES: Final = (KeyboardInterrupt, SystemExit, GeneratorExit, asyncio.CancelledError)
_STOPPING_PACKAGES: Final = frozenset({"_pytest", "pyredis_cluster", "gevent", "greenlet", "trio"})
"""The packages that use a BaseException to end a test, a call or a task."""
_MAX_LINES: Final = 12
_CONNECTION_ERRORS: Final = frozenset({"ConnectionError", "TimeoutError", "ClusterDownError", "ClosingError"})
"""The names of the base classes of connection errors, in Python and in the client libraries."""
_VARYING_PARTS: Final = re.compile(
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

    It is a SystemExit so that a retry loop with `except Exception` does not catch it, and so that it stops
    the event loop if it is raised in a task.
    """


@dataclass(frozen=True, slots=True)
class Failure:
    """The record of an exception, or of another reason why a run has failed.

    `line` is the innermost line of the project in the traceback, if there is one. `classes` has the names of
    the exception's class and its bases. `is_connection_error` is true for a connection error or a timeout,
    and for an exception that one of these has caused. Under `pyredis-cluster run`, `last_error` is the line
    of the command's output that names its uncaught error.
    """

    verdict: Verdict
    text: str
    line: str = ""
    classes: frozenset[str] = frozenset()
    is_connection_error: bool = False
    last_error: str = ""
    location: SourceLocation | None = None
    """The innermost line of the application that the exception has passed."""
    crash_location: SourceLocation | None = None
    """The same as `location` if the exception looks like an accident, such as a TypeError; otherwise None."""
    kind: str = ""
    """The name of the exception's class."""
    module: str = ""
    """The module of that class."""
    is_deliberate: bool = False
    """Whether a `raise` statement has raised it."""

    @classmethod
    def from_exception(cls, error: BaseException) -> Failure:
        """Return the record of an exception, with its text, classes and location."""
        innermost_first = list(traceback.walk_tb(error.__traceback__))[::-1]
        location = _first_calling_location(innermost_first)
        raiser, is_deliberate = _find_raiser(error)
        is_crash = isinstance(error, _CRASH_ERRORS) and _is_unintended(raiser, is_deliberate=is_deliberate)
        return cls(
            verdict=_classify_error(error),
            text=_format_error(error),
            line=first_project_line(innermost_first),
            classes=_class_names(error),
            is_connection_error=is_connection_error(error),
            location=location,
            crash_location=location if is_crash else None,
            kind=type(error).__name__,
            module=type(error).__module__,
            is_deliberate=is_deliberate,
        )

    @property
    def headline(self) -> str:
        """The error in one line."""
        if self.last_error:
            return self.last_error
        first_line, _, _ = self.text.partition("\n")
        return first_line

    @property
    def is_timeout(self) -> bool:
        """Whether the run was aborted because it exceeded its time limit."""
        return self.verdict is Verdict.NO_END

    @property
    def group_key(self) -> object:
        """The key by which the report groups failures. Client errors are grouped by exception class."""
        if self.verdict is Verdict.CLIENT_ERROR:
            return self.module, self.kind
        return self.line, strip_varying_parts(self.text)


def is_ordinary_error(error: BaseException) -> bool:
    """Return whether an exception is a result of the code that raised it, and no request to stop.

    That is any Exception, and an application's own subclass of BaseException. KeyboardInterrupt, SystemExit,
    CancelledError, and the exceptions of `pytest.fail` and `pytest.skip` are not ordinary.
    """
    if isinstance(error, Exception):
        return True
    if isinstance(error, BaseExceptionGroup):
        return all(map(is_ordinary_error, error.exceptions))
    return not isinstance(error, _STOPPING_CLASSES) and _packages_of(error).isdisjoint(_STOPPING_PACKAGES)


def is_connection_error(error: BaseException) -> bool:
    """Return whether this is a connection error or timeout, or was raised because of one."""
    if _is_assertion(error):
        return False
    if "Cluster cannot be connected" in str(error):  # coredis gives this error no cause.
        return True
    causes = _walk_causes(error, also_context=True)
    return any(not _CONNECTION_ERRORS.isdisjoint(_class_names(cause)) for cause in causes)


def strip_varying_parts(text: str) -> str:
    """Remove times, durations, addresses, ids and ports from a text, so that equal failures read the same."""
    return _VARYING_PARTS.sub("", text)


def _format_error(error: BaseException) -> str:
    """Return the first lines of the exception's class and message. For our time limit, only the message."""
    if isinstance(error, TookTooLong):
        return str(error)
    lines = "".join(traceback.format_exception_only(error)).strip().splitlines()
    return "\n".join(lines[:_MAX_LINES])


def _first_calling_location(entries: list[tuple[FrameType, int]]) -> SourceLocation | None:
    """Return the first of these traceback entries that is in a test, a helper or the application."""
    for frame, line_number in entries:
        if Role.MACHINERY < PROJECT.role_of(frame) < Role.CLIENT:
            return SourceLocation.from_frame(frame, line_number)
    return None


def _is_unintended(raiser: Role, *, is_deliberate: bool) -> bool:
    """Return whether an exception looks like an accident, given the kind of code that has raised it.

    An exception is intended if it comes from the Redis client, or from a `raise` statement of the application
    or the test. `is_deliberate` says whether a `raise` statement has raised it.
    """
    if raiser is Role.MACHINERY:  # For example, `json.loads(None)` raises TypeError with a `raise`.
        return True
    return raiser is not Role.CLIENT and not is_deliberate


def _classify_error(error: BaseException) -> Verdict:
    """Return the kind of failure that an exception means: a timeout, a client error or a wrong result."""
    if isinstance(error, TookTooLong):
        return Verdict.NO_END
    if not _is_assertion(error) and any(map(_is_client_error, _walk_causes(error))):
        return Verdict.CLIENT_ERROR
    return Verdict.WRONG_RESULT


def _find_raiser(error: BaseException) -> tuple[Role, bool]:
    """Return the role of the code that raised an exception, and whether it used `raise`."""
    innermost = error.__traceback__
    if innermost is None:
        return Role.APPLICATION, True
    while innermost.tb_next is not None:
        innermost = innermost.tb_next
    frame = innermost.tb_frame
    instruction = dis.opname[frame.f_code.co_code[innermost.tb_lasti]]
    return PROJECT.role_of(frame), instruction == "RAISE_VARARGS"


def _is_assertion(error: BaseException) -> bool:
    """Return whether this is an AssertionError, or stops the test as `pytest.fail` does."""
    return isinstance(error, AssertionError) or not is_ordinary_error(error)


def _class_names(error: BaseException) -> frozenset[str]:
    """Return the names of the exception's class and its bases.

    "AssertionError" is added for exceptions such as that of `pytest.fail`.
    """
    names = {base.__name__ for base in type(error).__mro__}
    if _is_assertion(error):
        names.add("AssertionError")
    return frozenset(names)


def _walk_causes(error: BaseException, *, also_context: bool = False) -> Iterator[BaseException]:
    """Yield the exception, its chain of causes, and the members of exception groups.

    With `also_context`, follow `__context__` as well as `__cause__`.
    """
    pending = [error]
    seen = set()
    while pending:
        current = pending.pop()
        if id(current) in seen:
            continue
        seen.add(id(current))
        yield current
        if isinstance(current, BaseExceptionGroup):
            pending.extend(current.exceptions)
        if current.__cause__:
            pending.append(current.__cause__)
        if also_context and current.__context__:
            pending.append(current.__context__)


def _is_client_error(error: BaseException) -> bool:
    """Return whether this is Python's ConnectionError, or an exception of a Redis client library."""
    return isinstance(error, ConnectionError) or not _packages_of(error).isdisjoint(CLIENT_LIBRARIES)


def _packages_of(error: BaseException) -> set[str]:
    """Return the top-level packages that define the exception's class and its bases."""
    return {base.__module__.partition(".")[0] for base in type(error).__mro__}
