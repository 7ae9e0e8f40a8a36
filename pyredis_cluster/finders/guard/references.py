"""Finds the objects that a function or a process can reach, without running any of their code."""

from __future__ import annotations

import contextlib
import gc
import sys
from collections.abc import Iterable, Iterator
from functools import partial
from types import (
    BuiltinMethodType,
    FrameType,
    FunctionType,
    GetSetDescriptorType,
    MemberDescriptorType,
    MethodType,
)
from typing import Any, Final

_DEPTH: Final = 3
"""How many attributes or items are followed from a name, as in `self.clients["mail"].send`."""
_MAX_ITEMS: Final = 32
_PLAIN: Final = frozenset({type(None), bool, int, float, str, bytes, FunctionType})


def _is_plain(value: object) -> bool:
    """Return whether a value has a simple built-in type, and so cannot lead to compiled code."""
    value_type = type(value)
    # Check the metaclass first, because a custom one may make the class unhashable.
    return type(value_type) is type and value_type in _PLAIN


def reachable_from(frame: FrameType, *, with_items: bool) -> Iterator[object]:
    """Yield the objects that a frame can reach: its variables, and the globals that its code mentions.

    Attributes whose names occur in the code are followed, up to `_DEPTH` levels deep. With `with_items`, so
    are the items of small containers. Plain values such as numbers are skipped.
    """
    names = frame.f_code.co_names
    candidates = list(frame.f_locals.values()) if frame.f_locals is not frame.f_globals else []
    candidates += [frame.f_globals.get(name, sys.modules.get(name)) for name in names]
    visited: dict[int, object] = {}
    for depth in range(_DEPTH + 1):
        unvisited = {
            id(value): value for value in candidates if not _is_plain(value) and id(value) not in visited
        }
        visited |= unvisited
        yield from unvisited.values()
        if depth == _DEPTH:
            return
        candidates = []
        for value in unvisited.values():
            candidates += _named_attributes(value, names)
            if with_items:
                candidates += _small_container_items(value)


def _named_attributes(value: Any, names: tuple[str, ...]) -> Iterator[object]:
    """Yield the attributes of an object and its classes that have one of these names.

    The values are read from `__dict__` and slots, so that no property or `__getattr__` runs.
    """
    value_type = type(value)
    cls = value if issubclass(value_type, type) else value_type
    for base in cls.__mro__[:-1]:  # The last one is `object`.
        members = vars(base)
        for name in members.keys() & names:
            member = members[name]
            if type(member) is MemberDescriptorType:  # a slot
                with contextlib.suppress(AttributeError, TypeError):
                    yield member.__get__(value)
            elif type(member) is staticmethod:
                yield member.__func__
            else:
                yield member
        dict_descriptor: Any = members.get("__dict__")
        if type(dict_descriptor) in (GetSetDescriptorType, MemberDescriptorType):
            with contextlib.suppress(Exception):  # The value is the class itself, or an empty proxy.
                instance_attributes = dict_descriptor.__get__(value)
                yield from [instance_attributes[name] for name in names if name in instance_attributes]


def _small_container_items(value: Any) -> list[object]:
    """Return the items of a small dictionary, list or tuple, and nothing for other values."""
    if type(value) is dict and len(value) <= _MAX_ITEMS:
        return list(value.values())
    if (type(value) is list or type(value) is tuple) and len(value) <= _MAX_ITEMS:
        return list(value)
    return []


def methods_among(values: Iterable[Any], depth: int = _DEPTH) -> Iterator[Any]:
    """Yield the bound methods and built-in functions among values, also inside partials and containers."""
    for value in values:
        if type(value) in (BuiltinMethodType, MethodType):
            yield value
        elif depth > 0:
            parts = [value.func, *value.args] if type(value) is partial else _small_container_items(value)
            yield from methods_among(parts, depth - 1)


def _list_subclasses(*classes: type) -> list[type]:
    """Return these classes, and all that inherit from them."""
    found = {}
    unvisited = list(classes)
    while unvisited:
        cls = unvisited.pop()
        if id(cls) not in found:
            found[id(cls)] = cls
            unvisited += type.__subclasses__(cls)
    return list(found.values())


def find_instances(*classes: type) -> list[Any]:
    """Return all instances of these classes and their subclasses. O(objects of the process)."""
    wanted = set(_list_subclasses(*classes))
    metaclasses = set(map(type, wanted))  # Another metaclass may make its classes unhashable.
    return [value for value in gc.get_objects() if type(cls := type(value)) in metaclasses and cls in wanted]
