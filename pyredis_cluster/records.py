"""Dataclasses that are quick to define, for the modules that every server imports at its start.

`dataclass` compiles new source code for each method of each class, which takes a sixth of the time until a
server answers. `record` gives all its classes the same `__repr__`, `__eq__` and `__hash__` instead.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, TypeVar, dataclass_transform

_T = TypeVar("_T")


@dataclass_transform(field_specifiers=(field,))
def record(*, frozen: bool = False) -> Callable[[type[_T]], type[_T]]:
    """A class decorator with the effect of `dataclass(slots=True, frozen=frozen)`.

    All fields must be positional. `repr` and `==` always use all fields, and are slower than those of a
    dataclass.
    """

    def define(declared: type[_T]) -> type[_T]:
        made = dataclass(slots=True, frozen=frozen, eq=False, repr=False)(declared)
        for name, method in (("__repr__", _repr), ("__eq__", _eq), ("__hash__", _hash if frozen else None)):
            setattr(made, name, method)
        return made

    return define


def _values(self: Any) -> tuple[object, ...]:
    return tuple([getattr(self, name) for name in self.__match_args__])


def _repr(self: Any) -> str:
    shown = ", ".join(f"{name}={getattr(self, name)!r}" for name in self.__match_args__)
    return f"{type(self).__qualname__}({shown})"


def _eq(self: object, other: object) -> object:
    return _values(self) == _values(other) if type(other) is type(self) else NotImplemented


def _hash(self: object) -> int:
    return hash(_values(self))
