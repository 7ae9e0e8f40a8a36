"""Reads the uncaught error from the output of a command. It orders and groups findings, and drops none."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from typing import Final

_OF_TRACE: Final = re.compile(r"\s|$|[}\]]|Node\.js v")
"""Matches the lines that Node and Java print after an error."""
_ERROR: Final = re.compile(r"(?:Error|Exception)\b.*: \S")
_MESSAGE: Final = re.compile(r"(?i)\b(?:message|error|err|panic):\s+\S")
_OF_CONNECTION: Final = re.compile(r"(?i)connect|econn|time(?:d ?)?out|socket|e?pipe\b|loading")
_CLASS: Final = re.compile(r"\w+(?:Error|Exception)\b")
_BASES: Final = {"MovedError": "AskError", "LockNotOwnedError": "LockError"}
"""The base classes in redis-py for which there is advice."""
_BY_CODE: Final = {
    "NOSCRIPT": "NoScriptError",
    "READONLY": "ReadOnlyError",
    "MOVED": "MovedError",
    "ASK": "AskError",
}
"""redis-py's classes for the codes that other clients leave in the text of an error."""


def last_error(lines: Sequence[str]) -> str:
    """Return the error line that ends the output, ignoring a stack trace, or "" if there is none.

    An error that other output follows was only logged.
    """
    last = next((line for line in reversed(lines) if not _OF_TRACE.match(line)), "")
    return last if _ERROR.search(last) else ""


def last_exception(lines: Sequence[str], codes: Collection[str]) -> str:
    """Return the last line that has one of the error `codes`, or else any error. Return "" if none has."""
    quoting = [line for line in lines if any(f"{code} " in line for code in codes)]
    if quoting:
        return quoting[-1]
    for pattern in (_ERROR, _MESSAGE):
        for line in reversed(lines):
            if pattern.search(line):
                return line
    return ""


def exception_class_names(error: str) -> frozenset[str]:
    """Return the exception classes that an error line names, with their known base classes."""
    names = set(_CLASS.findall(error))
    names.update(_BY_CODE[word] for word in error.split() if word in _BY_CODE)
    bases = {_BASES[name] for name in names if name in _BASES}
    return frozenset(names | bases)


def mentions_connection_error(error: str) -> bool:
    """Return whether an error line mentions a lost connection or a timeout."""
    return "Assertion" not in error and bool(_OF_CONNECTION.search(error))
