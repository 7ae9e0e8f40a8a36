"""Captures a call's function and arguments from its first frame, so that the call can be repeated."""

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
from pyredis_cluster.finders.values import Composite, Value, freeze_value, instance_dict

_CONTAINERS: Final = (dict, list, set)
_STATELESS_BASES: Final = frozenset({"builtins", "abc", "collections", "contextlib", "types", "typing"})
"""The packages whose classes are safe as bases: they add no attributes that we could not restore."""
_DECORATOR_FUNCTIONS: Final = frozenset(
    constant.co_qualname
    for decorator_class in (contextlib.ContextDecorator, contextlib.AsyncContextDecorator)
    for constant in decorator_class.__call__.__code__.co_consts
    if isinstance(constant, CodeType)
)
"""The wrappers that contextlib puts around a decorated function. Their names depend on Python's version."""


def capture_invocation(frame: FrameType) -> partial[Any]:
    """Return a `partial` that repeats the call of a frame, with the same function and arguments.

    The frame must not have started yet, because its variables are taken as the arguments.
    """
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


def all_arguments(invocation: partial[Any]) -> list[object]:
    """Return the values of a call's positional and keyword arguments, in one list."""
    return [*invocation.args, *invocation.keywords.values()]


def is_decorator(frame: FrameType) -> bool:
    """Return whether a frame runs a context manager as a decorator, like `@transaction.atomic`.

    Only these wrappers need special handling, because they are in the standard library. Other decorators
    count as application code, and so are already a part of the traced call.
    """
    return frame.f_code.co_qualname in _DECORATOR_FUNCTIONS


def decorated_code(frame: FrameType) -> CodeType | None:
    """Return the code of the function that a contextlib decorator's frame is about to call."""
    function = inspect.unwrap(frame.f_locals["func"], stop=lambda inner: not _is_decorator_function(inner))
    return getattr(function, "__code__", None)


def _is_decorator_function(function: object) -> bool:
    return isinstance(function, FunctionType) and function.__code__.co_qualname in _DECORATOR_FUNCTIONS


def copy_test_clients(invocation: partial[Any], *, blocks_loop: bool) -> partial[Any]:
    """Return the same call, with a copy of each test client among its positional arguments.

    Concurrent calls then share no cookies. `blocks_loop` says that the application uses a blocking Redis
    client inside its event loop.
    """
    arguments = [
        frameworks.copy_if_test_client(argument, blocks_loop=blocks_loop) for argument in invocation.args
    ]
    return partial(invocation.func, *arguments, **invocation.keywords)


def shared_state(one: partial[Any], other: partial[Any]) -> dict[str, Value]:
    """Return the attributes of `self`, if both calls are methods of the same object, or else an empty dict.

    Only simple values, such as numbers and strings, are included. Comparing them before and after the calls
    shows whether the calls share state in memory.
    """
    if not one.args or not other.args:
        return {}
    instance = one.args[0]
    if instance is not other.args[0] or is_client_object(instance):
        return {}
    if _package_of(type(instance)) == "sqlalchemy":  # In production, each call has its own connection.
        return {}
    state: dict[str, Value] = {}
    for name, attribute in instance_dict(instance).copy().items():
        value = freeze_value(attribute, depth=0)
        if not isinstance(value, Composite):
            state[name] = value
    return state


def snapshot_arguments(invocations: Iterable[partial[Any]], packages: Collection[str]) -> Callable[[], None]:
    """Save the content of the calls' arguments, and return a function that restores it.

    This covers dicts, lists, sets, and the attributes of objects from the project or the `packages` under
    test. Objects of other libraries are left alone, because their state may mirror something that cannot be
    restored, such as a transaction.
    """
    arguments = [argument for invocation in invocations for argument in all_arguments(invocation)]
    own_objects = [argument for argument in arguments if is_application_object(argument, packages)]
    attribute_dicts = [instance_dict(instance) for instance in own_objects]
    values: list[Any] = [*arguments, *attribute_dicts]
    for attributes in attribute_dicts:
        values.extend(attributes.values())
    copies = [(value, value.copy()) for value in values if type(value) in _CONTAINERS]

    def restore() -> None:
        for container, content in copies:
            container.clear()
            if type(container) is list:
                container.extend(content)
            else:
                container.update(content)

    return restore


def capture_thread_settings() -> Callable[[], None]:
    """Save this thread's values in the project's `threading.local` objects.

    Return a function that sets them in the thread that calls it. Only simple values and callables, such as
    mocks, are copied; connections and the like belong to their thread.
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
    for module in filter(is_project_module, list(sys.modules.values())):
        yield from [value for value in vars(module).values() if issubclass(type(value), threading.local)]


def is_project_module(module: object) -> bool:
    """Return whether this is a module of the project, and not an installed one."""
    if type(module) is not ModuleType:
        return False
    path = vars(module).get("__file__")
    return isinstance(path, str) and PROJECT.is_project_file(path)


def is_application_object(value: object, packages: Collection[str]) -> bool:
    """Return whether an object's class is the application's, so that its attributes may be restored.

    The class and its bases must come from the project or `packages`, apart from basic ones such as `object`
    and `ABC`. Redis clients are excluded.
    """
    for base in type(value).__mro__:
        package = _package_of(base)
        if package in _STATELESS_BASES or package in packages:
            continue
        if not is_project_module(sys.modules.get(base.__module__)):
            return False
    return not is_client_object(value)


def is_client_object(value: object) -> bool:
    """Return whether an object belongs to a Redis client library."""
    return any(_package_of(base) in CLIENT_LIBRARIES for base in type(value).__mro__)


def _package_of(cls: type) -> str:
    package, _, _ = str(cls.__module__).partition(".")
    return package
