"""Tells which code is about to have a side effect.

A trusted package is trusted only with its own work. It may run anyone's callback, so it is never enough that
the package is somewhere on the stack.
"""

from __future__ import annotations

import gc
import sys
import weakref
from collections.abc import Iterator
from types import FrameType
from typing import Any, Final

from pyredis_cluster.finders.inject.call_scheduler import ScheduledCall
from pyredis_cluster.finders.project import PROJECT, Role, package_of
from pyredis_cluster.finders.record import tracer
from pyredis_cluster.finders.record.gates import GATE
from pyredis_cluster.finders.stacks import frames_from

_TEST_RUNNER_PACKAGES: Final = frozenset(
    {"pyredis_cluster", "_pytest", "pluggy", "xdist", "execnet", "pytest_timeout"}
)


def calling_frames() -> Iterator[FrameType]:
    """Yield the current stack, innermost first, without the standard library and the test runner."""
    for frame in frames_from(sys._getframe(1)):
        if PROJECT.file_of(frame).role is not Role.MACHINERY:
            yield frame


def current_project_line() -> str:
    """Return the innermost source line on the current stack that is in the user's project, or ""."""
    for frame in calling_frames():
        if PROJECT.file_of(frame).is_project_code:
            return PROJECT.line_of(frame)
    return ""


def calling_package() -> str:
    """Return the name of the innermost package on the stack, skipping the stdlib and the test runner."""
    return next(map(package_of, calling_frames()), "the standard library")


def is_in_module(frame: FrameType, *modules: str) -> bool:
    """Return whether a frame runs the code of one of these modules, or of their submodules."""
    return f"{frame.f_globals.get('__name__')}.".startswith(tuple(f"{name}." for name in modules))


def is_called_by(*modules: str) -> bool:
    """Return whether one of these modules has called the current code, directly or via the stdlib."""
    for frame in frames_from(sys._getframe(1)):
        if is_in_module(frame, *modules):
            return True
        if PROJECT.file_of(frame).role is not Role.MACHINERY:
            break
    return False


def is_called_by_runner(frame: FrameType) -> bool:
    """Return whether pytest or pyredis-cluster called this frame, directly or via the stdlib."""
    for outer in frames_from(frame):
        if is_own_wrapper(outer):
            continue
        if package_of(outer) in _TEST_RUNNER_PACKAGES:
            return True
        if PROJECT.file_of(outer).role is not Role.MACHINERY:
            return False
    return False


def is_called_by_python(frame: FrameType) -> bool:
    """Return whether a frame runs inside a finalizer, an import hook, or a callback of `gc` or `weakref`.

    Python may call these at any moment, even for a library that the application does not use.
    """
    gc_callbacks = [getattr(callback, "__code__", None) for callback in getattr(gc, "callbacks", ())]
    return any(
        outer.f_code.co_name in ("__del__", "find_spec")
        or outer.f_code in gc_callbacks
        or _is_weakref_callback(outer)
        for outer in frames_from(frame)
    )


def _is_weakref_callback(frame: FrameType) -> bool:
    """Return whether a function has a dead weak reference as an argument, as such a callback does."""
    code = frame.f_code
    arguments: list[Any] = [frame.f_locals.get(name) for name in code.co_varnames[: code.co_argcount]]
    return any(issubclass(type(argument), weakref.ref) and argument() is None for argument in arguments)


def is_own_wrapper(frame: FrameType) -> bool:
    """Return whether a frame belongs to the tracer or the guard, which only wrap or watch other code."""
    return frame.f_globals is vars(tracer) or frame.f_globals.get("__package__") == __package__


def is_in_extra_call() -> bool:
    """Return whether the current thread or task works for a call that the search has repeated."""
    return isinstance(GATE.get(), ScheduledCall)
