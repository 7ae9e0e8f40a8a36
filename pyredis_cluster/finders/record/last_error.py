"""Finds the uncaught error in the output of a command.

The result is only used to order, group and describe findings. It never hides one.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Sequence
from typing import Final

from pyredis_cluster.finders.record.runner_output import failed_assertion

_STACK_TRACE_LINE: Final = re.compile(r"\s|$|[}\]]|Node\.js v")
"""Matches the lines that Node and Java print after an error."""
_SOURCE_COMMENT: Final = re.compile(r"\s+# ")
"""Matches a comment in the source code that pytest prints with a traceback."""
_EXCEPTION_LINE: Final = re.compile(r"(?:Error|Exception)\b.*: \S")
_ERROR_MESSAGE_LINE: Final = re.compile(r"(?i)\b(?:message|error|err|panic):\s+\S")
_CONNECTION_WORDS: Final = re.compile(r"(?i)connect|econn|time(?:d ?)?out|socket|e?pipe\b|loading")
_EXCEPTION_CLASS: Final = re.compile(r"\w+(?:Error|Exception)\b")
_BASE_CLASSES: Final = {"MovedError": "AskError", "LockNotOwnedError": "LockError"}
"""Maps exceptions of redis-py to their base classes, where the report has advice for the base class."""
_CLASS_BY_ERROR_CODE: Final = {
    "NOSCRIPT": "NoScriptError",
    "READONLY": "ReadOnlyError",
    "MOVED": "MovedError",
    "ASK": "AskError",
}
"""Maps an error code, which other clients leave in their message, to redis-py's exception for it."""


def last_error(lines: Sequence[str]) -> str:
    """Return the error line that ends the output, ignoring a stack trace, or "" if there is none.

    If other output follows an error, the command has only logged that error and has gone on.
    """
    last = next((line for line in reversed(lines) if not _STACK_TRACE_LINE.match(line)), "")
    return last if _EXCEPTION_LINE.search(last) else ""


def last_exception(lines: Sequence[str], codes: Collection[str], is_new: Callable[[str], bool]) -> str:
    """Return the line of the output that best explains a failure, or "" if no line looks like an error.

    That is the last line with one of the error `codes` that the server has sent, such as NOSCRIPT. Without
    one, it is the failed assertion of a test runner, the last line that names an exception, or else the last
    error message. `is_new` says whether a line is absent from the output of the run without a fault.
    """
    new_lines = [line for line in lines if is_new(line) and not _SOURCE_COMMENT.match(line)]
    lines_with_code = [line for line in new_lines if any(f"{code} " in line for code in codes)]
    if lines_with_code:
        return lines_with_code[-1]
    if assertion := failed_assertion(lines, is_new):
        return assertion
    for pattern in (_EXCEPTION_LINE, _ERROR_MESSAGE_LINE):
        for line in reversed(new_lines):
            if pattern.search(line):
                return line
    return ""


def exception_class_names(error: str) -> frozenset[str]:
    """Return the exception classes that an error line names, with their known base classes."""
    names = set(_EXCEPTION_CLASS.findall(error))
    names.update(_CLASS_BY_ERROR_CODE[word] for word in error.split() if word in _CLASS_BY_ERROR_CODE)
    bases = {_BASE_CLASSES[name] for name in names if name in _BASE_CLASSES}
    return frozenset(names | bases)


def mentions_connection_error(error: str) -> bool:
    """Return whether an error line mentions a lost connection or a timeout."""
    return "Assertion" not in error and bool(_CONNECTION_WORDS.search(error))
