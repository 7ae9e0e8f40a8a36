"""Makes a call repeatable, from the frame with which it begins."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterable
from functools import partial
from types import CellType, FrameType, FunctionType
from typing import Any, Final

from pyredis_cluster.finders import frameworks
from pyredis_cluster.finders.project import CLIENT_LIBRARIES
from pyredis_cluster.finders.values import Composite, Value, attributes_of, value_of

_CONTAINERS: Final = (dict, list, set)


def invocation_of(frame: FrameType) -> partial[Any]:
    """The function of a frame that has not run yet, with its arguments."""
    code, (names, star, stars, values) = frame.f_code, inspect.getargvalues(frame)
    cells = tuple(CellType(values[name]) if name in values else CellType() for name in code.co_freevars)
    by_position = [values[name] for name in names[: code.co_argcount]] + [*(values[star] if star else ())]
    by_name = {name: values[name] for name in names[code.co_argcount :]} | (values[stars] if stars else {})
    return partial(FunctionType(code, frame.f_globals, closure=cells), *by_position, **by_name)


def with_own_clients(invocation: partial[Any], *, blocks_loop: bool) -> partial[Any]:
    """The same call with a copy of each test client, so that it shares no cookies with other calls."""
    arguments = [frameworks.own_copy(each, blocks_loop=blocks_loop) for each in invocation.args]
    return partial(invocation.func, *arguments, **invocation.keywords)


def shared_state(one: partial[Any], other: partial[Any]) -> dict[str, Value]:
    """The plain attributes of the object whose methods both calls are, if there is one."""
    if not (one.args and other.args and one.args[0] is other.args[0]) or _is_of_client(one.args[0]):
        return {}
    values = {name: value_of(each, 0) for name, each in attributes_of(one.args[0]).copy().items()}
    return {name: value for name, value in values.items() if not isinstance(value, Composite)}


def rewinder_of(invocations: Iterable[partial[Any]]) -> Callable[[], None]:
    """A function that gives the arguments, and their plain containers, their present content again."""
    arguments = [value for each in invocations for value in (*each.args, *each.keywords.values())]
    attributes = [attributes_of(each) for each in arguments if not _is_of_client(each)]
    values = [*arguments, *attributes, *(value for each in attributes for value in each.values())]
    copies = [(each, each.copy()) for each in values if type(each) in _CONTAINERS]

    def rewind() -> None:
        for container, content in copies:
            container.clear()
            (container.extend if type(container) is list else container.update)(content)

    return rewind


def _is_of_client(value: object) -> bool:
    return any(kind.__module__.partition(".")[0] in CLIENT_LIBRARIES for kind in type(value).__mro__)
