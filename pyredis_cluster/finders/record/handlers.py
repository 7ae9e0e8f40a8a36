"""Finds the `except` clauses that have caught or missed a connection error, using its traceback."""

from __future__ import annotations

import ast
import builtins
import linecache
import traceback
from collections.abc import Iterator
from functools import lru_cache
from types import CodeType, FrameType

from pyredis_cluster.finders.project import PROJECT, Role, SourceLocation
from pyredis_cluster.finders.syntax import parse_source


def find_handlers(error: BaseException, role: Role) -> tuple[SourceLocation | None, SourceLocation | None]:
    """Return the line that has caught a connection error, and the line of a mistaken `except` clause.

    A mistaken clause names Python's built-in ConnectionError in place of the client's, and so has missed the
    error. Either line may be None. Only frames with this `role`, such as the application's, are considered.
    """
    if role is Role.CLIENT:
        return None, None
    all_entries = traceback.walk_tb(error.__traceback__)
    entries = [(frame, line) for frame, line in all_entries if PROJECT.role_of(frame) is role]
    if not entries:
        return None, None
    handler = SourceLocation.from_frame(*entries[0])  # A traceback begins where the error was caught.
    project_entries = [(frame, line) for frame, line in entries if PROJECT.file_of(frame).is_project_code]
    if project_entries:  # Otherwise an installed package is under test.
        entries = project_entries
    for frame, line in reversed(entries):
        missed_line = _find_missed_handler(frame, line, error)
        if missed_line is not None:
            return handler, SourceLocation.from_frame(frame, missed_line)
    return handler, None


def _find_missed_handler(frame: FrameType, line: int, error: BaseException) -> int | None:
    """Return the line of an `except ConnectionError` around `line` that names Python's built-in class.

    Return None if there is no such clause, or if another clause around `line` may catch the client's error.
    """
    if type(error).__name__ != "ConnectionError":
        return None
    missed_line = None
    for handler in _handlers_around(frame.f_code, line):
        caught = handler.type.elts if isinstance(handler.type, ast.Tuple) else [handler.type]
        for expression in caught:
            # A bare `except`, or one with `redis.RedisError`, may be the clause for the client's errors.
            if not isinstance(expression, ast.Name) or _may_catch(expression.id, frame, error):
                return None
            if expression.id == "ConnectionError":
                missed_line = handler.lineno
    return missed_line


def _may_catch(name: str, frame: FrameType, error: BaseException) -> bool:
    """Return whether `except name` in this frame may catch the error.

    Only the name of a built-in class is checked. Any other name is assumed to catch it.
    """
    code = frame.f_code
    if name in frame.f_globals or name in code.co_varnames or name in code.co_freevars:
        return True
    return isinstance(error, getattr(builtins, name, BaseException))


def _handlers_around(code: CodeType, line: int) -> Iterator[ast.ExceptHandler]:
    """Yield the `except` clauses of a function's `try` blocks that contain a line, outermost first."""
    source = "".join(linecache.getlines(code.co_filename))
    for statement in _try_statements(source):
        last_line = statement.body[-1].end_lineno
        assert last_line is not None
        is_in_function = statement.lineno >= code.co_firstlineno
        if is_in_function and statement.lineno <= line <= last_line:
            yield from statement.handlers


@lru_cache(maxsize=64)
def _try_statements(source: str) -> list[ast.Try]:
    """Return all `try` statements in a file's source.

    To save time, return an empty list if the source does not mention ConnectionError.
    """
    if "ConnectionError" not in source:
        return []
    try:
        tree = parse_source(source)
    except SyntaxError:  # The file is a template, or has been edited meanwhile.
        return []
    return [node for node in ast.walk(tree) if isinstance(node, ast.Try)]
