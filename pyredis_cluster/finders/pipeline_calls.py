"""Finds the calls of a pipeline's methods in the source of running functions.

A pipeline does not record whether `mget()` or `execute_command("MGET")` has queued a request, and that call
has returned when the request is sent. So this reads the source, and looks up its names in the frame's
variables. It runs no code of the application, not even a property.
"""

from __future__ import annotations

import ast
import inspect
import linecache
from collections.abc import Iterator, Mapping
from functools import lru_cache
from types import CodeType, FrameType, FunctionType, MemberDescriptorType, MethodType
from typing import Any, Final

from pyredis_cluster.finders.syntax import parse_source

_MAX_HELPER_DEPTH: Final = 3
_PLAIN_DESCRIPTORS: Final = (FunctionType, staticmethod, classmethod, MemberDescriptorType)


def find_method_calls(frame: FrameType, pipeline: object) -> Iterator[tuple[str, ast.Call]]:
    """Yield each call of a method of `pipeline` in a frame's function, with the method's name.

    This includes the calls in helpers, which are the functions that get the pipeline as an argument.
    """
    return _Scope({**frame.f_globals, **frame.f_locals}, pipeline).method_calls(frame.f_code, depth=0)


class _Scope:
    """The known variables of one function."""

    def __init__(self, variables: Mapping[str, object], pipeline: object) -> None:
        self._variables = variables
        self._pipeline = pipeline

    def method_calls(self, code: CodeType, depth: int) -> Iterator[tuple[str, ast.Call]]:
        for call in _calls_in_function(code.co_filename, code):
            arguments = [*call.args, *(keyword.value for keyword in call.keywords)]
            if isinstance(call.func, ast.Attribute) and self._is_pipeline(call.func.value):
                yield call.func.attr, call
            elif depth < _MAX_HELPER_DEPTH and any(map(self._is_pipeline, arguments)):
                yield from self._calls_in_helper(call, depth + 1)

    def _calls_in_helper(self, call: ast.Call, depth: int) -> Iterator[tuple[str, ast.Call]]:
        helper = self._value_of(call.func)
        values = [self._value_of(argument) for argument in call.args]
        if type(helper) is MethodType:
            values.insert(0, helper.__self__)
            helper = helper.__func__
        while type(helper) is FunctionType and hasattr(helper, "__wrapped__"):
            helper = helper.__wrapped__
        if type(helper) is not FunctionType:
            return
        code = helper.__code__
        variables = helper.__globals__ | dict.fromkeys(code.co_varnames)
        variables.update(zip(code.co_varnames[: code.co_argcount], values, strict=False))
        variables.update({each.arg: self._value_of(each.value) for each in call.keywords if each.arg})
        yield from _Scope(variables, self._pipeline).method_calls(code, depth)

    def _is_pipeline(self, node: ast.expr) -> bool:
        return self._value_of(node) is self._pipeline

    def _value_of(self, node: ast.expr) -> Any:
        """Return the value of an expression, or None if it is unknown."""
        match node:
            case ast.Name(name):
                return self._variables.get(name)
            case ast.Attribute(owner_node, name):
                owner = self._value_of(owner_node)
                value = inspect.getattr_static(owner, name, None)
                return getattr(owner, name, None) if type(value) in _PLAIN_DESCRIPTORS else value
            # A chain, such as `client.pipeline().set(...).publish(...)`.
            case ast.Call(ast.Attribute(owner_node, name)):
                if name == "pipeline" or (name != "execute" and self._is_pipeline(owner_node)):
                    return self._pipeline
        return None


@lru_cache(maxsize=1024)
def _calls_in_function(path: str, code: CodeType) -> list[ast.Call]:
    """Return the calls in a function. The cache needs `path`, because code of two files can be equal."""
    last_line = max((end for _, end, _, _ in code.co_positions() if end), default=0)
    return [call for call in _calls_in_file(path) if code.co_firstlineno <= call.lineno <= last_line]


@lru_cache(maxsize=32)
def _calls_in_file(path: str) -> list[ast.Call]:
    try:
        tree = parse_source("".join(linecache.getlines(path)))
    except (SyntaxError, ValueError):  # The file has changed since its import, or is a template.
        return []
    return [node for node in ast.walk(tree) if isinstance(node, ast.Call)]
