"""Compares the conditions at two places of a test, to tell whether a call can be moved between them.

Tests patch in many ways, so this looks at the result: which object each name refers to.
"""

from __future__ import annotations

import ast
import linecache
import operator
import os
import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextvars import ContextVar
from functools import lru_cache
from types import FrameType, ModuleType, SimpleNamespace
from typing import Any, Final, NamedTuple

from pyredis_cluster.finders.inject.invocations import is_of_client, is_users_module
from pyredis_cluster.finders.values import attributes_of

_DEPTH: Final = 3
"""How many attributes or items are followed from a name, as in `app.config["MAIL"]["HOST"]`."""
_MOST_ENTRIES: Final = 2000
"""A larger dictionary holds data, and not settings."""
_ONLY_ASSERT: Final = ("raises", "warns", "assert", "subTest")
"""The beginnings of the names of context managers that do not affect the code within them."""
_DATA: Final = (type(None), int, float, str, bytes, tuple, list, dict, set, frozenset)

_Matters = Callable[[object, object], bool]
"""Tells from the old and the new value of a name whether the change matters. A missing value is None."""


class _Namespace(NamedTuple):
    live: Mapping[Any, object]
    copy: dict[Any, object]
    matters: _Matters


class Surroundings:
    """The patches, settings, directory, environment and `with` blocks at the present place of a test.

    `frames` are the running frames of the test, and `arguments` those of the call. O(imported names).
    """

    def __init__(self, frames: Iterable[FrameType], arguments: Iterable[object]) -> None:
        self._place = _place_of(frames)
        self._namespaces: dict[int, _Namespace] = {}
        self._variables: dict[ContextVar[Any], object] = {}
        modules = [each for each in list(sys.modules.values()) if type(each) is ModuleType]
        for module in filter(is_users_module, modules):
            self._add(module, vars(module), _is_reconfigured, _DEPTH)
        for argument in arguments:
            self._follow(argument, _is_replaced, _DEPTH)
        for module in modules:
            self._add(module, vars(module), _is_patched, 0)
            for value in list(vars(module).values()):
                if issubclass(type(value), type):
                    self._add(value, vars(value), _is_patched, 0)

    def are_unchanged(self, frames: Iterable[FrameType]) -> bool:
        """Whether the test has the same surroundings at its present place."""
        if _place_of(frames) != self._place:
            return False
        if any(variable.get(None) is not value for variable, value in self._variables.items()):
            return False
        return not any(map(_has_changed, self._namespaces.values()))

    def _add(self, owner: object, names: Mapping[Any, object], matters: _Matters, depth: int) -> None:
        if id(owner) in self._namespaces:
            return
        copy = dict(dict.items(names)) if isinstance(names, dict) else dict(names)
        self._namespaces[id(owner)] = _Namespace(names, copy, matters)
        if depth == 0:
            return
        for name, value in copy.items():
            if not (type(name) is str and name.startswith("__")):
                self._follow(value, matters, depth - 1)

    def _follow(self, value: Any, matters: _Matters, depth: int) -> None:
        kind = type(value)
        if kind is ContextVar:
            self._variables[value] = value.get(None)
        elif issubclass(kind, (threading.local, SimpleNamespace)):
            self._add(value, vars(value), matters, depth)
        elif issubclass(kind, dict):
            if dict.__len__(value) <= _MOST_ENTRIES:
                self._add(value, value, matters, depth)
        elif issubclass(kind, type):
            if is_users_module(sys.modules.get(str(vars(value).get("__module__")))):
                self._add(value, vars(value), matters, depth)
        elif not (kind in _DATA or issubclass(kind, ModuleType) or _keeps_records(value)):
            self._add(value, attributes_of(value), matters, depth)


def _keeps_records(value: object) -> bool:
    """Whether an object changes with each use: a mock, a Redis client, or a part of the test run."""
    packages = {str(kind.__module__).partition(".")[0] for kind in type(value).__mro__}
    return is_of_client(value) or not packages.isdisjoint(("unittest", "_pytest", "pyredis_cluster"))


def _has_changed(namespace: _Namespace) -> bool:
    live, before, matters = namespace
    now = dict(dict.items(live)) if isinstance(live, dict) else dict(live)
    if len(now) == len(before) and all(map(operator.is_, now.values(), before.values())):
        return False
    pairs = ((before.get(name), now.get(name)) for name in before.keys() | now.keys())
    return any(old is not new and matters(old, new) for old, new in pairs)


def _is_patched(old: object, new: object) -> bool:
    """For libraries: a function, class or mock was replaced. They often set a missing one on first use."""
    return old is not None and (callable(old) or callable(new) or isinstance(old, property))


def _is_replaced(old: object, new: object) -> bool:
    """For a call's arguments, whose data may change: also a switch, or an object of another class."""
    if _is_patched(old, new) or type(old) is bool:
        return True
    return type(old) not in _DATA and type(old) is not type(new)


def _is_reconfigured(old: object, new: object) -> bool:
    """For the project's own names: also a text, such as a URL."""
    if type(old) is str and type(new) is str:
        return old != new
    return _is_replaced(old, new) or type(old) is str


def _place_of(frames: Iterable[FrameType]) -> object:
    blocks = set()
    for frame in frames:
        path = frame.f_code.co_filename
        source = "".join(linecache.getlines(path))
        blocks |= {(path, lines) for lines in _with_blocks(source) if frame.f_lineno in lines}
    return os.getcwd(), dict(os.environ), blocks


@lru_cache(maxsize=16)
def _with_blocks(source: str) -> list[range]:
    """The lines in the body of each `with` statement."""
    try:
        statements = [
            each for each in ast.walk(ast.parse(source)) if isinstance(each, ast.With | ast.AsyncWith)
        ]
    except SyntaxError:  # The file was edited meanwhile.
        return []
    return [
        range(each.body[0].lineno, (each.end_lineno or 0) + 1)
        for each in statements
        if not all(name.startswith(_ONLY_ASSERT) for name in _managers_of(each))
    ]


def _managers_of(statement: ast.With | ast.AsyncWith) -> Iterator[str]:
    """The name of each context manager, such as `raises` for `pytest.raises(KeyError)`."""
    for item in statement.items:
        function = ast.unparse(item.context_expr).partition("(")[0]
        yield function.rpartition(".")[2]
