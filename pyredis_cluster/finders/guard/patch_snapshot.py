"""Detects whether the mocks or settings differ between two lines of a test.

If they differ, the search must not repeat a call from the first line at the second. Tests patch in many ways,
so this module compares only the result: which object each name refers to.
"""

from __future__ import annotations

import ast
import linecache
import logging
import operator
import os
import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextvars import ContextVar
from functools import lru_cache
from types import FrameType, ModuleType, SimpleNamespace
from typing import Any, Final, NamedTuple

from pyredis_cluster.finders.inject.invocations import is_client_object, is_project_module
from pyredis_cluster.finders.syntax import parse_source
from pyredis_cluster.finders.values import instance_dict

_DEPTH: Final = 3
"""How many attributes or items are followed from a name, as in `app.config["MAIL"]["HOST"]`."""
_MAX_ENTRIES: Final = 2000
"""A dictionary with more entries is assumed to hold data, not settings, and is skipped."""
_OBSERVING_PREFIXES: Final = (
    "raises",
    "warns",
    "assert",
    "subTest",
    "at_level",
    "deprecated_call",
    "catch_warnings",
)
"""Context managers whose names start like this only assert, or capture logs or warnings."""
_WARNINGS_MODULES: Final = ("warnings", "_py_warnings")
"""Capturing warnings, as `pytest.warns` does, replaces functions in these modules."""
_DATA_TYPES: Final = (type(None), int, float, str, bytes, tuple, list, dict, set, frozenset)

_ChangeFilter = Callable[[object, object], bool]
"""Gets the old and new value of a name, and returns whether the change counts. A missing value is None."""


class _Namespace(NamedTuple):
    """The attributes or items of one object: the `live` mapping, and a `copy` from the time of the snapshot.

    `counts_as_patch` decides whether a changed value counts as a patch.
    """

    live: Mapping[Any, object]
    copy: dict[Any, object]
    counts_as_patch: _ChangeFilter


class PatchSnapshot:
    """Records the mocks and settings that are active at one line of a test, to compare them later.

    The search repeats an earlier call at a later line only if they are still the same. The snapshot also
    covers the working directory, the environment and the open `with` blocks. `frames` are the running frames
    of the test, and `arguments` those of the call. O(imported names).
    """

    def __init__(self, frames: Iterable[FrameType], arguments: Iterable[object]) -> None:
        self._context = _current_context(frames)
        self._namespaces: dict[int, _Namespace] = {}
        self._context_variables: dict[ContextVar[Any], object] = {}
        modules = [module for module in list(sys.modules.values()) if type(module) is ModuleType]
        for module in filter(is_project_module, modules):
            self._snapshot_namespace(module, vars(module), _is_reconfigured, _DEPTH)
        for argument in arguments:
            self._snapshot_value(argument, _is_replaced, _DEPTH)
        for module in modules:
            if vars(module).get("__name__") in _WARNINGS_MODULES:
                continue
            self._snapshot_namespace(module, vars(module), _is_patched, depth=0)
            for value in list(vars(module).values()):
                if issubclass(type(value), type):
                    self._snapshot_namespace(value, vars(value), _is_patched, depth=0)

    def is_unchanged(self, frames: Iterable[FrameType]) -> bool:
        """Return whether the test's patches and settings still match the snapshot."""
        if _current_context(frames) != self._context:
            return False
        if any(variable.get(None) is not value for variable, value in self._context_variables.items()):
            return False
        return not any(map(_has_changed, self._namespaces.values()))

    def _snapshot_namespace(
        self, owner: object, names: Mapping[Any, object], counts_as_patch: _ChangeFilter, depth: int
    ) -> None:
        """Save a copy of `names`, the attributes or items of `owner`, if that has not been done yet.

        Also save the content of its values, for `depth` more levels.
        """
        if id(owner) in self._namespaces:
            return
        copy = _shallow_copy(names)
        self._namespaces[id(owner)] = _Namespace(names, copy, counts_as_patch)
        if depth == 0:
            return
        for name, value in copy.items():
            is_dunder = type(name) is str and name.startswith("__")
            if not is_dunder:
                self._snapshot_value(value, counts_as_patch, depth - 1)

    def _snapshot_value(self, value: Any, counts_as_patch: _ChangeFilter, depth: int) -> None:
        """Remember the content of a value that may hold settings. Skip plain data, modules and mocks."""
        value_type = type(value)
        if value_type is ContextVar:
            self._context_variables[value] = value.get(None)
        elif issubclass(value_type, (threading.local, SimpleNamespace)):
            self._snapshot_namespace(value, vars(value), counts_as_patch, depth)
        elif issubclass(value_type, logging.Logger):
            # `assertLogs` and `caplog` change its level and handlers. The guard checks the handlers itself.
            self._snapshot_namespace(value, instance_dict(value), _is_patched, depth=0)
        elif issubclass(value_type, dict):
            if dict.__len__(value) <= _MAX_ENTRIES:
                self._snapshot_namespace(value, value, counts_as_patch, depth)
        elif issubclass(value_type, type):
            if is_project_module(sys.modules.get(str(vars(value).get("__module__")))):
                self._snapshot_namespace(value, vars(value), counts_as_patch, depth)
        elif not (
            value_type in _DATA_TYPES or issubclass(value_type, ModuleType) or _changes_with_use(value)
        ):
            self._snapshot_namespace(value, instance_dict(value), counts_as_patch, depth)


def _changes_with_use(value: object) -> bool:
    """Return whether an object changes with each use: a mock, a Redis client, or a part of the test run."""
    packages = {str(base.__module__).partition(".")[0] for base in type(value).__mro__}
    return is_client_object(value) or not packages.isdisjoint(("unittest", "_pytest", "pyredis_cluster"))


def _shallow_copy(names: Mapping[Any, object]) -> dict[Any, object]:
    """Copy a mapping without running any method of a `dict` subclass."""
    if isinstance(names, dict):
        return dict(dict.items(names))
    return dict(names)


def _has_changed(namespace: _Namespace) -> bool:
    """Return whether any name in the namespace has been patched since the snapshot."""
    before = namespace.copy
    now = _shallow_copy(namespace.live)
    if len(now) == len(before) and all(map(operator.is_, now.values(), before.values())):
        return False  # This is the usual case, and much faster than the loop.
    for name in before.keys() | now.keys():
        old = before.get(name)
        new = now.get(name)
        if old is not new and namespace.counts_as_patch(old, new):
            return True
    return False


def _is_patched(old: object, new: object) -> bool:
    """Return whether a change from `old` to `new` replaces a function, class, property or mock.

    This is the only kind of change that counts in the modules of libraries.
    """
    if old is None:  # This is no patch: libraries often set a global on first use.
        return False
    return callable(old) or callable(new) or isinstance(old, property)


def _is_replaced(old: object, new: object) -> bool:
    """Return whether a change from `old` to `new` looks like reconfiguration, and not like changing data.

    That is a replaced function, a changed boolean, or an object replaced by one of another class.
    """
    if _is_patched(old, new) or type(old) is bool:
        return True
    return type(old) not in _DATA_TYPES and type(old) is not type(new)


def _is_reconfigured(old: object, new: object) -> bool:
    """Return whether a change to one of the project's globals looks like a changed setting.

    In addition to the cases of `_is_replaced`, any changed string counts, such as a URL.
    """
    if type(old) is str and type(new) is str:
        return old != new
    return _is_replaced(old, new) or type(old) is str


def _current_context(frames: Iterable[FrameType]) -> object:
    """Return the working directory, the environment, and the `with` blocks that these frames are in."""
    blocks = set()
    for frame in frames:
        path = frame.f_code.co_filename
        source = "".join(linecache.getlines(path))
        blocks |= {(path, lines) for lines in _with_blocks(source) if frame.f_lineno in lines}
    return os.getcwd(), dict(os.environ), blocks


@lru_cache(maxsize=16)
def _with_blocks(source: str) -> list[range]:
    """Return the line range of each `with` body, skipping assertions such as `pytest.raises`."""
    try:
        tree = parse_source(source)
    except SyntaxError:  # The file was edited meanwhile.
        return []
    blocks = []
    for node in ast.walk(tree):
        if not isinstance(node, ast.With | ast.AsyncWith):
            continue
        if all(name.startswith(_OBSERVING_PREFIXES) for name in _context_manager_names(node)):
            continue
        assert node.end_lineno is not None
        blocks.append(range(node.body[0].lineno, node.end_lineno + 1))
    return blocks


def _context_manager_names(statement: ast.With | ast.AsyncWith) -> Iterator[str]:
    """Yield the name of each context manager, such as `raises` for `pytest.raises(KeyError)`."""
    for item in statement.items:
        expression = item.context_expr
        if isinstance(expression, ast.Call):
            expression = expression.func
        _, _, name = ast.unparse(expression).rpartition(".")
        yield name
