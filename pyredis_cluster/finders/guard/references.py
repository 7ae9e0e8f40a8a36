"""Finds the objects that a function can reach by its names, without running any of their code."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator
from types import FrameType, FunctionType, GetSetDescriptorType, MemberDescriptorType
from typing import Any, Final

_DEPTH: Final = 3
"""How many attributes or items are followed from a name, as in `self.clients["mail"].send`."""
_MAX_ITEMS: Final = 32
_PLAIN: Final = frozenset({type(None), bool, int, float, str, bytes, FunctionType})


def is_plain(value: object) -> bool:
    """Return whether a value has a simple built-in type, and so cannot lead to compiled code."""
    kind = type(value)
    return type(kind) is type and kind in _PLAIN  # Another metaclass may have made its class unhashable.


def reachable_from(frame: FrameType, *, with_items: bool) -> Iterator[object]:
    """Yield a frame's variables, and the globals and attributes that its code mentions.

    `with_items` adds the content of small containers.
    """
    names = frame.f_code.co_names
    level = list(frame.f_locals.values()) if frame.f_locals is not frame.f_globals else []
    level += [frame.f_globals.get(name, sys.modules.get(name)) for name in names]
    seen: dict[int, object] = {}
    for depth in range(_DEPTH + 1):
        new = {id(value): value for value in level if not is_plain(value) and id(value) not in seen}
        seen |= new
        yield from new.values()
        if depth == _DEPTH:
            return
        level = []
        for value in new.values():
            level += _named_attributes(value, names)
            if with_items:
                level += _small_container_items(value)


def _named_attributes(value: Any, names: tuple[str, ...]) -> Iterator[object]:
    """Yield the stored attributes with these names, of an object and of its classes."""
    kind = type(value)
    for base in (value if issubclass(kind, type) else kind).__mro__[:-1]:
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
        storage: Any = members.get("__dict__")
        if type(storage) in (GetSetDescriptorType, MemberDescriptorType):
            with contextlib.suppress(Exception):  # The value is the class itself, or an empty proxy.
                stored = storage.__get__(value)
                yield from [stored[name] for name in names if name in stored]


def _small_container_items(value: Any) -> list[object]:
    """Return the items of a small dictionary, list or tuple, and nothing for other values."""
    if type(value) is dict and len(value) <= _MAX_ITEMS:
        return list(value.values())
    if (type(value) is list or type(value) is tuple) and len(value) <= _MAX_ITEMS:
        return list(value)
    return []
