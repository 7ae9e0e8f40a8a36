"""Reads from the traceback of a connection error what the application has done with it."""

from __future__ import annotations

import ast
import builtins
import linecache
import traceback
from functools import lru_cache
from types import FrameType

from pyredis_cluster.finders.project import PROJECT, Place, Role


def handlers_of(error: BaseException, role: Role) -> tuple[Place | None, Place | None]:
    """The `handler` and `missed_handler` of a `Break`. The traceback begins where the error was caught."""
    steps = [each for each in traceback.walk_tb(error.__traceback__) if PROJECT.role_of(each[0]) is role]
    if not steps or role is Role.CLIENT:
        return None, None
    users = [each for each in steps if PROJECT.file_of(each[0]).is_users]
    missed = [(frame, line) for frame, at in users or steps if (line := _missed_handler(frame, at, error))]
    return Place.of(*steps[0]), Place.of(*missed[-1]) if missed else None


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
