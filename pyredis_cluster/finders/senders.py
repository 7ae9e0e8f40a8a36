"""Finds the stack that has sent a request, if it runs in this process.

While a server works on a request, its sender waits for the reply, in a thread or in a task of asyncio. So the
sender is the stack in which a client library holds the other end of the connection.
"""

from __future__ import annotations

import asyncio
import contextlib
import gc
import inspect
import sys
from collections.abc import Iterator
from itertools import chain
from types import FrameType
from typing import Any, Final

from pyredis_cluster.finders.project import PROJECT, Role, package_of

Stack = list[FrameType]
"""The frames of a thread or task, innermost first."""

_DETACHED: Final = frozenset({"coredis", "glide"})
"""The libraries in which a caller waits for a future, and does not hold its connection."""
_LOOP_METHODS: Final = ("run", "run_forever")
_RUNNING_METHODS: Final = frozenset({"run_until_complete", "run_forever"})
_HOLDERS: Final = ("_sock", "_writer", "_transport")
"""The attributes in which the connection objects of client libraries keep their sockets."""
_UNIX_PORT: Final = "0"
"""The port in the address of each client of a Unix socket."""


def senders_of(address: str) -> list[Stack]:
    """The stacks that may be waiting for a reply to the client at `address`. Usually there is one."""
    port = address.rpartition(":")[2]
    # With a direct connection, the sender is this very thread. The frames that keep these lists must be in
    # none of them: that cycle would keep the user's client and its socket until a garbage collection.
    here = frames_from(sys._getframe(2))
    if port == _port_in(here) and _has_caller(here):
        return [here]
    threads = [here, *_other_threads()]
    tasks = (_stack_of(task) for loop in _loops_in(threads) for task in asyncio.all_tasks(loop))
    clients = []
    for stack in filter(lambda each: any(map(_is_of_client, each)), chain(threads, tasks)):
        clients.append((stack, used := _port_in(stack)))
        if used == port != _UNIX_PORT and _has_caller(stack):
            return [stack]
    senders = [stack for stack, used in clients if used == port]
    senders = senders or [stack for stack, _ in clients if not _DETACHED.isdisjoint(map(package_of, stack))]
    if not senders or any(map(_has_caller, senders)):
        return senders
    # A library may send in a task of its own, for which the user's task waits without holding a connection.
    waiting = (stack for stack, used in clients if not (used or any(map(_is_finalizer, stack))))
    return [senders[0] + stack for stack in waiting] or senders


def connections_in(stack: Stack) -> Iterator[tuple[Any, Any]]:
    """Yield each connection object that a client library uses in these frames, with its socket or stream."""
    for frame in filter(_is_of_client, stack):
        for owner in filter(lambda each: each is not None, map(frame.f_locals.get, ("self", "conn"))):
            for name in _HOLDERS:
                # Leave out `__getattr__`, which in a client may stand for any command.
                with contextlib.suppress(AttributeError):
                    holder = object.__getattribute__(owner, name)
                    if _is_socket(holder) or hasattr(holder, "get_extra_info"):
                        yield owner, holder


def frames_from(frame: FrameType | None) -> Stack:
    """The stack of a running frame."""
    stack: Stack = []
    # The frames outside an event loop only run that loop, and are not the callers of its tasks.
    while frame is not None:
        stack.append(frame)
        frame = None if frame.f_code.co_name in _LOOP_METHODS and _self_of(frame) else frame.f_back
    return stack


def _port_in(stack: Stack) -> str:
    """The local port of the innermost open connection; empty if there is none."""
    for _, holder in connections_in(stack):
        with contextlib.suppress(OSError):  # The connection is closed.
            name = holder.getsockname() if _is_socket(holder) else holder.get_extra_info("sockname")
            if isinstance(name, tuple):
                return str(name[1])
            if name is not None:
                return _UNIX_PORT
    return ""


def _is_socket(holder: object) -> bool:
    return hasattr(type(holder), "getsockname")


def _other_threads() -> list[Stack]:
    frames = list(sys._current_frames().values())
    frames.remove(sys._getframe())
    return list(map(frames_from, frames))


def _stack_of(task: asyncio.Task[Any]) -> Stack:
    stack = _frames_of(task)
    return stack + stack_awaiting(task) if stack and _is_of_client(stack[-1]) else stack


def stack_awaiting(task: asyncio.Task[Any]) -> Stack:
    """The stack that has passed a task's coroutine to `gather` or `wait_for`; empty if there is none."""
    for other in asyncio.all_tasks(task.get_loop()):
        stack, awaited = _frames_of(other), getattr(other, "_fut_waiter", None)
        is_timed = stack and stack[0].f_code.co_name == "wait_for" and stack[0].f_locals.get("fut") is task
        if is_timed or task in getattr(awaited, "_children", [awaited]):
            return stack
    return []


def _frames_of(task: asyncio.Task[Any]) -> Stack:
    stack: Stack = []
    awaited: Any = task.get_coro()
    while awaited is not None:
        if hasattr(awaited, "cr_frame"):
            frame, awaited = awaited.cr_frame, awaited.cr_await
        elif (generator := _generator_behind(awaited)) is not None:
            frame, awaited = generator.ag_frame, generator.ag_await
        else:
            break
        stack += filter(None, [frame])
    return stack[::-1]


def _generator_behind(awaited: object) -> Any:
    """The asynchronous generator whose next step this is. Such a step has no attribute that leads to it."""
    if not type(awaited).__name__.startswith(("async_generator_", "anext_")):
        return None
    inner = gc.get_referents(awaited)[0]
    return inner if inspect.isasyncgen(inner) else _generator_behind(inner)


def _loops_in(threads: list[Stack]) -> set[asyncio.AbstractEventLoop]:
    found = [_self_of(frame) for stack in threads for frame in stack[-1:]]
    if "uvloop" in sys.modules:
        found += [each for stack in threads for frame in stack for each in _near_compiled_loop(frame)]
    loops = [vars(each).get("_loop") if isinstance(each, asyncio.Runner) else each for each in found]
    return {each for each in loops if isinstance(each, asyncio.AbstractEventLoop)}


def _near_compiled_loop(frame: FrameType) -> list[object]:
    """The loops and runners of a frame that may run uvloop, whose own methods have no frames."""
    if _RUNNING_METHODS.isdisjoint(frame.f_code.co_names):
        return []
    names = dict(frame.f_locals)
    values = [*names.values(), *getattr(names.get("self"), "__dict__", {}).values()]
    return [each for each in values if issubclass(type(each), asyncio.AbstractEventLoop | asyncio.Runner)]


def _self_of(frame: FrameType) -> object:
    """The object whose method runs in a frame of asyncio that runs a loop; None for any other frame."""
    runs_loop = frame.f_code.co_name in _LOOP_METHODS and package_of(frame) == "asyncio"
    return frame.f_locals.get("self") if runs_loop else None


def _is_of_client(frame: FrameType) -> bool:
    return PROJECT.file_of(frame).role is Role.CLIENT


def _has_caller(stack: Stack) -> bool:
    return any(Role.MACHINERY < PROJECT.file_of(frame).role < Role.CLIENT for frame in stack)


def _is_finalizer(frame: FrameType) -> bool:
    return frame.f_code.co_name == "__del__"
