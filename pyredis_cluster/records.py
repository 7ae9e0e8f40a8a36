"""Dataclasses that are quick to define, for the modules that every server imports at its start.

`dataclass` compiles new source code for each method of each class, which takes a sixth of the time until a
server answers. `record` compiles `__init__` only when the first instance is made, and gives all its classes
the same other methods.
"""

from __future__ import annotations

from collections.abc import Callable
from copy import copy
from dataclasses import FrozenInstanceError, dataclass, field, fields, make_dataclass
from typing import Any, TypeVar, cast, dataclass_transform

_T = TypeVar("_T")


@dataclass_transform(field_specifiers=(field,))
def record(*, frozen: bool = False) -> Callable[[type[_T]], type[_T]]:
    """A class decorator with the effect of `dataclass(slots=True, frozen=frozen)`.

    All fields must be positional. They are all shown and compared, which is slower than in a dataclass.
    `__post_init__`, `field(init=False)` and subclasses that are dataclasses are not supported.
    """

    def define(declared: type[_T]) -> type[_T]:
        assert not hasattr(declared, "__post_init__")
        # Without a docstring, `dataclass` would generate one from the class's signature, which is slow.
        declared.__doc__ = declared.__doc__ or declared.__name__
        made = dataclass(slots=True, init=False, eq=False, repr=False)(declared)

        def first_init(self: _T, /, *args: object, **kwargs: object) -> None:
            init = _compiled_init(made, frozen=frozen)
            made.__init__ = init  # type: ignore[method-assign]
            init(self, *args, **kwargs)

        methods: dict[str, object] = {
            "__init__": first_init,
            "__repr__": _repr,
            "__eq__": _eq,
            "__hash__": None,
        }
        if frozen:
            methods |= {
                "__hash__": _hash,
                "__setattr__": _refuse,
                "__delattr__": _refuse,
                "__reduce__": _reduce,
            }
        for name, method in methods.items():
            setattr(made, name, method)
        return made

    return define


def _compiled_init(made: Any, *, frozen: bool) -> Callable[..., None]:
    """The `__init__` that `dataclass` makes for a class with the fields of `made`."""
    same_fields = [(each.name, each.type, copy(each)) for each in fields(made)]
    namespace = {"__doc__": made.__doc__}
    model: Any = make_dataclass(
        made.__name__, same_fields, namespace=namespace, frozen=frozen, eq=False, repr=False
    )
    return cast("Callable[..., None]", model.__init__)


def _refuse(self: object, name: str, *value: object) -> None:
    raise FrozenInstanceError(f"cannot change field {name!r}")


def _reduce(self: object) -> tuple[type, tuple[object, ...]]:
    return type(self), _values(self)


def _values(self: Any) -> tuple[object, ...]:
    return tuple([getattr(self, name) for name in self.__match_args__])


def _repr(self: Any) -> str:
    shown = ", ".join(f"{name}={getattr(self, name)!r}" for name in self.__match_args__)
    return f"{type(self).__qualname__}({shown})"


def _eq(self: object, other: object) -> object:
    return _values(self) == _values(other) if type(other) is type(self) else NotImplemented


def _hash(self: object) -> int:
    return hash(_values(self))
