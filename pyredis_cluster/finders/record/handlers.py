"""Reads from the traceback of a connection error what the application has done with it."""

from __future__ import annotations

import ast
import builtins
import linecache
import traceback
from functools import lru_cache
from types import FrameType
from typing import Final

from pyredis_cluster.finders.project import PROJECT, Role
from pyredis_cluster.finders.record.failures import Failure
from pyredis_cluster.finders.record.runs import Break, Call, Place

_AT_ONCE_S: Final = 0.1


def break_of(operation: Call, call: Call, error: BaseException) -> Break:
    """Describe an error after it has been caught: its traceback then begins with the frame that did so."""
    steps = [each for each in traceback.walk_tb(error.__traceback__) if PROJECT.role_of(each[0]) is call.role]
    has_raised = call.error is not None and call.error.is_of_connection
    has_quit = call.has_ended and call.ended_s < operation.ended_s + _AT_ONCE_S
    is_fatal = operation.is_root or (call.is_root and (has_raised or has_quit))
    if not steps or call.role is Role.CLIENT:
        return Break(call, Failure.of(error), is_fatal=is_fatal)
    users = [each for each in steps if PROJECT.file_of(each[0]).is_users]
    missed = [(frame, line) for frame, at in users or steps if (line := _missed_handler(frame, at, error))]
    return Break(
        call,
        Failure.of(error),
        handler=Place.of(*steps[0]),
        missed_handler=Place.of(*missed[-1]) if missed else None,
        is_fatal=is_fatal,
    )


def _missed_handler(frame: FrameType, line: int, error: BaseException) -> int:
    """The line of an `except ConnectionError` around `line` that means the built-in class; else 0."""
    if type(error).__name__ != "ConnectionError":
        return 0
    code, found = frame.f_code, 0
    for statement in _try_statements("".join(linecache.getlines(code.co_filename))):
        if code.co_firstlineno <= statement.lineno <= line <= (statement.body[-1].end_lineno or 0):
            for handler in statement.handlers:
                for node in getattr(handler.type, "elts", [handler.type]):
                    name = getattr(node, "id", "")
                    is_own = name in frame.f_globals or name in code.co_varnames + code.co_freevars
                    if is_own or isinstance(error, getattr(builtins, name, BaseException)):
                        return 0  # This clause may be the one for the client's errors.
                    found = handler.lineno if name == "ConnectionError" else found
    return found


@lru_cache(maxsize=64)
def _try_statements(source: str) -> list[ast.Try]:
    try:
        nodes = ast.walk(ast.parse(source)) if "ConnectionError" in source else ()
    except SyntaxError:  # The file is a template, or has been edited meanwhile.
        return []
    return [node for node in nodes if isinstance(node, ast.Try)]
