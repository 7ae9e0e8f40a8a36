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
    constant.co_qualname
    for kind in (contextlib.ContextDecorator, contextlib.AsyncContextDecorator)
    for constant in kind.__call__.__code__.co_consts
    if isinstance(constant, CodeType)
)
"""The wrappers that contextlib puts around a decorated function. Their names depend on Python's version."""


def invocation_of(frame: FrameType) -> partial[Any]:
    """The function of a frame that has not run yet, with its arguments."""
    code = frame.f_code
    parameters = inspect.getargvalues(frame)
    values = parameters.locals
    positional = [values[name] for name in parameters.args[: code.co_argcount]]
    if parameters.varargs:
        positional.extend(values[parameters.varargs])
    keywords = {name: values[name] for name in parameters.args[code.co_argcount :]}
    if parameters.keywords:
        keywords.update(values[parameters.keywords])
    # A variable of the enclosing function that is not assigned yet gets an empty cell.
    cells = tuple(CellType(values[name]) if name in values else CellType() for name in code.co_freevars)
    function = FunctionType(code, frame.f_globals, closure=cells)
    return partial(function, *positional, **keywords)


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
    function = inspect.unwrap(frame.f_locals["func"], stop=lambda inner: not _is_decorator_function(inner))
    return getattr(function, "__code__", None)


def _is_decorator_function(function: object) -> bool:
    return isinstance(function, FunctionType) and function.__code__.co_qualname in _DECORATOR_FUNCTIONS


def with_own_clients(invocation: partial[Any], *, blocks_loop: bool) -> partial[Any]:
    """The same call with a copy of each test client, so that it shares no cookies with other calls."""
    arguments = [frameworks.own_copy(argument, blocks_loop=blocks_loop) for argument in invocation.args]
    return partial(invocation.func, *arguments, **invocation.keywords)


def shared_state(one: partial[Any], other: partial[Any]) -> dict[str, Value]:
    """If both calls are methods of one object of the application, its attributes that have simple values."""
    if not one.args or not other.args:
        return {}
    instance = one.args[0]
    if instance is not other.args[0] or is_of_client(instance):
        return {}
    state: dict[str, Value] = {}
    for name, attribute in attributes_of(instance).copy().items():
        value = value_of(attribute, depth=0)
        if not isinstance(value, Composite):
            state[name] = value
    return state


def rewinder_of(invocations: Iterable[partial[Any]], packages: Collection[str]) -> Callable[[], None]:
    """A function that gives the arguments, and their plain containers, their present content again.

    Only the application's own objects are rewound: those of the project, and of the `packages` under test.
    The state of another library's object may stand for something that cannot be rewound, like a transaction.
    """
    arguments = [argument for invocation in invocations for argument in arguments_of(invocation)]
    own_objects = [argument for argument in arguments if _is_of_application(argument, packages)]
    attribute_dicts = [attributes_of(instance) for instance in own_objects]
    values: list[Any] = [*arguments, *attribute_dicts]
    for attributes in attribute_dicts:
        values.extend(attributes.values())
    copies = [(value, value.copy()) for value in values if type(value) in _CONTAINERS]

    def rewind() -> None:
        for container, content in copies:
            container.clear()
            if type(container) is list:
                container.extend(content)
            else:
                container.update(content)

    return rewind


def thread_settings() -> Callable[[], None]:
    """A function that gives another thread the settings and mocks in the project's `threading.local` objects.

    Other values, such as connections, belong to their thread.
    """
    settings = []
    for local in _thread_locals():
        for name, value in vars(local).items():
            if callable(value) or type(value) in (bool, int, float, str, bytes):
                settings.append((local, name, value))

    def apply() -> None:
        for local, name, value in settings:
            vars(local)[name] = value

    return apply


def _thread_locals() -> Iterator[threading.local]:
    """Yield the `threading.local` objects among the globals of the project's modules."""
    for module in filter(is_users_module, list(sys.modules.values())):
        yield from [value for value in vars(module).values() if issubclass(type(value), threading.local)]


def is_users_module(module: object) -> bool:
    """Whether this is a module of the project, and not an installed one."""
    if type(module) is not ModuleType:
        return False
    path = vars(module).get("__file__")
    return isinstance(path, str) and PROJECT.is_users_file(path)


def _is_of_application(value: object, packages: Collection[str]) -> bool:
    """Whether all classes of an object that keep state come from the project or the `packages` under test."""
    for base in type(value).__mro__:
        package = _package_of(base)
        if package in _STATELESS_BASES or package in packages:
            continue
        if not is_users_module(sys.modules.get(base.__module__)):
            return False
    return not is_of_client(value)


def is_of_client(value: object) -> bool:
    """Whether an object belongs to a Redis client library."""
    return any(_package_of(base) in CLIENT_LIBRARIES for base in type(value).__mro__)


def _package_of(cls: type) -> str:
    package, _, _ = str(cls.__module__).partition(".")
    return package
