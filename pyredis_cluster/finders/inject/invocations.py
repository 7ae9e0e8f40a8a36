"""Makes a call repeatable, from the frame with which it begins."""

from __future__ import annotations

import contextlib
import inspect
import sys
import threading
from collections.abc import Callable, Collection, Iterable, Iterator
from functools import partial
from types import CellType, CodeType, FrameType, FunctionType, ModuleType
from typing import Any, Final

from pyredis_cluster.finders import frameworks
from pyredis_cluster.finders.project import CLIENT_LIBRARIES, PROJECT
from pyredis_cluster.finders.values import Composite, Value, attributes_of, value_of

_CONTAINERS: Final = (dict, list, set)
_STATELESS_BASES: Final = frozenset({"builtins", "abc", "collections", "contextlib", "types", "typing"})
"""The packages whose classes keep nothing in the `__dict__` of an instance that could not be restored."""
_DECORATOR_FUNCTIONS: Final = frozenset(
    f"{kind.__name__}.__call__.<locals>.inner"
    for kind in (contextlib.ContextDecorator, contextlib.AsyncContextDecorator)
)


def invocation_of(frame: FrameType) -> partial[Any]:
    """The function of a frame that has not run yet, with its arguments."""
    code, (names, star, stars, values) = frame.f_code, inspect.getargvalues(frame)
    cells = tuple(CellType(values[name]) if name in values else CellType() for name in code.co_freevars)
    by_position = [values[name] for name in names[: code.co_argcount]] + [*(values[star] if star else ())]
    by_name = {name: values[name] for name in names[code.co_argcount :]} | (values[stars] if stars else {})
    return partial(FunctionType(code, frame.f_globals, closure=cells), *by_position, **by_name)


def arguments_of(invocation: partial[Any]) -> list[object]:
    """The positional and keyword arguments."""
    return [*invocation.args, *invocation.keywords.values()]


def is_decorator(frame: FrameType) -> bool:
    """Whether a frame is that of a context manager which decorates a function, like `@transaction.atomic`.

    Other decorators are code of the application, so that a call begins with them anyway.
    """
    return frame.f_code.co_qualname in _DECORATOR_FUNCTIONS


def decorated_code(frame: FrameType) -> CodeType | None:
    """The code that a frame for which `is_decorator` holds will run, within any further such decorators."""
    function = inspect.unwrap(frame.f_locals["func"], stop=lambda each: not _is_decorator_function(each))
    return getattr(function, "__code__", None)


def _is_decorator_function(function: object) -> bool:
    return isinstance(function, FunctionType) and function.__code__.co_qualname in _DECORATOR_FUNCTIONS


def with_own_clients(invocation: partial[Any], *, blocks_loop: bool) -> partial[Any]:
    """The same call with a copy of each test client, so that it shares no cookies with other calls."""
    arguments = [frameworks.own_copy(each, blocks_loop=blocks_loop) for each in invocation.args]
    return partial(invocation.func, *arguments, **invocation.keywords)


def shared_state(one: partial[Any], other: partial[Any]) -> dict[str, Value]:
    """The plain attributes of the object whose methods both calls are, if there is one."""
    if not (one.args and other.args and one.args[0] is other.args[0]) or is_of_client(one.args[0]):
        return {}
    values = {name: value_of(each, 0) for name, each in attributes_of(one.args[0]).copy().items()}
    return {name: value for name, value in values.items() if not isinstance(value, Composite)}


def rewinder_of(invocations: Iterable[partial[Any]], packages: Collection[str]) -> Callable[[], None]:
    """A function that gives the arguments, and their plain containers, their present content again.

    Only the application's own objects are rewound: those of the project, and of the `packages` under test.
    The state of another library's object may stand for something that cannot be rewound, like a transaction.
    """
    arguments = [value for each in invocations for value in arguments_of(each)]
    attributes = [attributes_of(each) for each in arguments if _is_of_application(each, packages)]
    values = [*arguments, *attributes, *(value for each in attributes for value in each.values())]
    containers: list[Any] = [each for each in values if type(each) in _CONTAINERS]
    copies = [(each, each.copy()) for each in containers]

    def rewind() -> None:
        for container, content in copies:
            container.clear()
            (container.extend if type(container) is list else container.update)(content)

    return rewind


def thread_settings() -> Callable[[], None]:
    """A function that gives another thread the settings and mocks in the project's `threading.local` objects.

    Other values, such as connections, belong to their thread.
    """
    settings = [
        (local, name, value)
        for local in _thread_locals()
        for name, value in vars(local).items()
        if callable(value) or type(value) in (bool, int, float, str, bytes)
    ]

    def apply() -> None:
        for local, name, value in settings:
            vars(local)[name] = value

    return apply


def _thread_locals() -> Iterator[threading.local]:
    for module in filter(is_users_module, list(sys.modules.values())):
        yield from [value for value in vars(module).values() if issubclass(type(value), threading.local)]


def is_users_module(module: object) -> bool:
    """Whether this is a module of the project, and not an installed one."""
    path = vars(module).get("__file__") if type(module) is ModuleType else None
    return isinstance(path, str) and PROJECT.is_users_file(path)


def _is_of_application(value: object, packages: Collection[str]) -> bool:
    for kind in type(value).__mro__:
        package = kind.__module__.partition(".")[0]
        is_known = package in _STATELESS_BASES or package in packages
        if not (is_known or is_users_module(sys.modules.get(kind.__module__))):
            return False
    return not is_of_client(value)


def is_of_client(value: object) -> bool:
    """Whether an object belongs to a Redis client library."""
    return any(str(kind.__module__).partition(".")[0] in CLIENT_LIBRARIES for kind in type(value).__mro__)
