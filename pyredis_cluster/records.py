"""Dataclasses that are quick to define, for the modules that every server imports at its start.

`dataclass` compiles new source code for each method of each class, which would take a sixth of the time until
a server answers. `record` compiles only `__init__`, when the first instance is made, and gives all its
classes the same other methods. It calls `dataclass` only if `dataclasses.replace` or the like needs it.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import MISSING, Field, FrozenInstanceError, dataclass, field
from functools import cache
from inspect import get_annotations
from typing import Any, TypeVar, cast, dataclass_transform

_T = TypeVar("_T")


@dataclass_transform(field_specifiers=(field,))
def record(*, frozen: bool = False) -> Callable[[type[_T]], type[_T]]:
    """A class decorator with the effect of `dataclass(slots=True, frozen=frozen)`.

    All fields must be positional. They are all shown and compared, which is slower than in a dataclass.
    `field` only takes `default_factory`. `__post_init__`, `ClassVar` and subclasses that are dataclasses are
    not supported.
    """

    def define(declared: type[_T]) -> type[_T]:
        assert not hasattr(declared, "__post_init__")
        name, bases = declared.__name__, declared.__bases__
        body = {key: value for key, value in vars(declared).items() if key not in ("__dict__", "__weakref__")}
        # Without a docstring, `dataclass` would generate one from the class's signature, which is slow.
        body |= {"__qualname__": declared.__qualname__, "__doc__": declared.__doc__ or name}

        @cache
        def model() -> Any:
            return dataclass(frozen=frozen, eq=False, repr=False)(type(name, bases, body))

        def first_init(self: _T, /, *args: object, **kwargs: object) -> None:
            init = made.__init__ = _compiled_init(made, frozen=frozen)
            init(self, *args, **kwargs)

        own = get_annotations(declared)
        inherited = getattr(declared, "__record_defaults__", {})
        defaults = inherited | {each: body.get(each, MISSING) for each in own}
        assert all(each.default_factory is not MISSING for each in body.values() if isinstance(each, Field))
        members = {key: value for key, value in body.items() if key not in own} | {
            "__slots__": tuple(each for each in own if each not in inherited),
            "__match_args__": tuple(defaults),
            "__record_defaults__": defaults,
            "__dataclass_fields__": _Borrowed(model),
            "__dataclass_params__": _Borrowed(model),
            "__init__": first_init,
            "__repr__": _repr,
            "__eq__": _eq,
            "__hash__": None,
        }
        if frozen:
            members |= {
                "__hash__": _hash,
                "__setattr__": _refuse,
                "__delattr__": _refuse,
                "__reduce__": _reduce,
            }
        made: Any = type(name, bases, members)
        return cast("type[_T]", made)

    return define


def _compiled_init(made: Any, *, frozen: bool) -> Callable[..., None]:
    """An `__init__` with a parameter for each field."""
    scope: dict[str, Any] = {}
    parameters, lines = ["self"], ["pass"]
    for name, default in made.__record_defaults__.items():
        scope |= {f"set_{name}": getattr(made, name).__set__, f"default_{name}": default}
        parameters.append(name if default is MISSING else f"{name}=default_{name}")
        if isinstance(default, Field):
            lines.append(f"if {name} is default_{name}: {name} = {name}.default_factory()")
        lines.append(f"set_{name}(self, {name})" if frozen else f"self.{name} = {name}")
    exec(f"def __init__({', '.join(parameters)}):\n " + "\n ".join(lines), scope)
    scope["__init__"].__qualname__ = f"{made.__qualname__}.__init__"
    return cast("Callable[..., None]", scope["__init__"])


class _Borrowed:
    """A class attribute with the value that it has in the class which `model` returns."""

    def __init__(self, model: Callable[[], type]) -> None:
        self._model = model

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, instance: object, owner: type) -> object:
        return getattr(self._model(), self._name)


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
