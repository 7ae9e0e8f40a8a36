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


def find_sender_stacks(address: str) -> list[Stack]:
    """Return the stacks that may be waiting for a reply to the client at `address`. Usually there is one."""
    _, _, port = address.rpartition(":")
    # With a direct connection, the sender is this very thread. The frames that keep these lists must be in
    # none of them: that cycle would keep the user's client and its socket until a garbage collection.
    this_thread = frames_from(sys._getframe(2))
    if port == _find_local_port(this_thread) and _has_caller(this_thread):
        return [this_thread]
    threads = [this_thread, *_other_threads()]
    is_unique_port = port != _UNIX_PORT
    clients = []
    for stack in chain(threads, _task_stacks(_find_event_loops(threads))):
        if not any(map(_is_client_frame, stack)):
            continue
        used_port = _find_local_port(stack)
        if used_port == port and is_unique_port and _has_caller(stack):
            return [stack]
        clients.append((stack, used_port))
    return _likely_senders(clients, port)


def _likely_senders(clients: list[tuple[Stack, str]], port: str) -> list[Stack]:
    """Guess which stacks have sent a request, when no stack has both its connection and the user's code.

    `clients` has each stack that is inside a client library, with the local port of its connection or "".
    `port` is that of the request's connection.
    """
    senders = [stack for stack, used_port in clients if used_port == port]
    if not senders:
        senders = [stack for stack, _ in clients if not _DETACHED.isdisjoint(map(package_of, stack))]
    if not senders:
        return []
    # The library's own tasks, such as the one that reads replies, must not compete with the user's.
    if with_caller := [stack for stack in senders if _has_caller(stack)]:
        return with_caller
    # A library may send in a task of its own, for which the user's task waits without holding a connection.
    without_connection = [stack for stack, used_port in clients if not used_port]
    waiting = [stack for stack in without_connection if not any(map(_is_finalizer, stack))]
    if not waiting:
        return senders
    library_task = senders[0]
    return [library_task + stack for stack in waiting]


def find_connections(stack: Stack) -> Iterator[tuple[Any, Any]]:
    """Yield each connection object that a client library uses in these frames, with its socket or stream."""
    for frame in filter(_is_client_frame, stack):
        variables = frame.f_locals
        for name in ("self", "conn"):
            owner = variables.get(name)
            if owner is None:
                continue
            for holder in _find_sockets(owner):
                yield owner, holder


def _find_sockets(owner: object) -> Iterator[Any]:
    """Yield the sockets, streams and transports in the attributes of a client library's object."""
    for name in _HOLDERS:
        try:
            # Leave out `__getattr__`, which in a client may stand for any command.
            holder = object.__getattribute__(owner, name)
        except AttributeError:
            continue
        if _is_socket(holder) or hasattr(holder, "get_extra_info"):
            yield holder


def frames_from(frame: FrameType | None) -> Stack:
    """Return the stack of a running frame, up to the event loop if it runs in one."""
    stack: Stack = []
    while frame is not None:
        stack.append(frame)
        # The frames outside an event loop only run that loop, and are not the callers of its tasks.
        if frame.f_code.co_name in _LOOP_METHODS and _find_loop_or_runner(frame):
            break
        frame = frame.f_back
    return stack


def _find_local_port(stack: Stack) -> str:
    """Return the local port of the innermost open connection, or "" if there is none."""
    for _, holder in find_connections(stack):
        with contextlib.suppress(OSError):  # The connection is closed.
            name = holder.getsockname() if _is_socket(holder) else holder.get_extra_info("sockname")
            if isinstance(name, tuple):
                _host, port, *_ = name
                return str(port)
            if name is not None:
                return _UNIX_PORT
    return ""


def _is_socket(holder: object) -> bool:
    return hasattr(type(holder), "getsockname")


def _other_threads() -> list[Stack]:
    """Return the stacks of all other threads."""
    frames = list(sys._current_frames().values())
    frames.remove(sys._getframe())
    return list(map(frames_from, frames))


def _task_stacks(loops: set[asyncio.AbstractEventLoop]) -> Iterator[Stack]:
    """Yield the stack of each task in these event loops.

    If a client library has created the task, append the stack that awaits it, which has the user's code.
    """
    for loop in loops:
        for task in asyncio.all_tasks(loop):
            stack = _task_frames(task)
            if stack and _is_client_frame(stack[-1]):
                stack += stack_awaiting(task)
            yield stack


def stack_awaiting(task: asyncio.Task[Any]) -> Stack:
    """Return the stack that awaits a task through `gather` or `wait_for`, or an empty list."""
    for other in asyncio.all_tasks(task.get_loop()):
        stack = _task_frames(other)
        future = getattr(other, "_fut_waiter", None)
        awaited = getattr(future, "_children", [future])  # The future of `gather` has children.
        if _is_in_wait_for(stack, task) or task in awaited:
            return stack
    return []


def _is_in_wait_for(stack: Stack, task: asyncio.Task[Any]) -> bool:
    """Return whether a stack is suspended in `asyncio.wait_for(task)`."""
    if not stack:
        return False
    innermost = stack[0]
    return innermost.f_code.co_name == "wait_for" and innermost.f_locals.get("fut") is task


def _task_frames(task: asyncio.Task[Any]) -> Stack:
    """Return the stack of a suspended task, by following the objects that it awaits."""
    stack: Stack = []
    awaited: Any = task.get_coro()
    while awaited is not None:
        if hasattr(awaited, "cr_frame"):
            frame = awaited.cr_frame
            awaited = awaited.cr_await
        elif (generator := _generator_behind(awaited)) is not None:
            frame = generator.ag_frame
            awaited = generator.ag_await
        else:
            break
        if frame is not None:  # A coroutine that has ended has no frame.
            stack.append(frame)
    stack.reverse()
    return stack


def _generator_behind(awaited: object) -> Any:
    """Return the asynchronous generator that an `anext` awaitable belongs to, or None."""
    if not type(awaited).__name__.startswith(("async_generator_", "anext_")):
        return None
    inner = gc.get_referents(awaited)[0]
    return inner if inspect.isasyncgen(inner) else _generator_behind(inner)


def _find_event_loops(threads: list[Stack]) -> set[asyncio.AbstractEventLoop]:
    """Return the event loops that these threads run."""
    candidates = [_find_loop_or_runner(stack[-1]) for stack in threads if stack]
    if "uvloop" in sys.modules:
        for frame in chain.from_iterable(threads):
            candidates += _find_uvloop_candidates(frame)
    loops = set()
    for candidate in candidates:
        if isinstance(candidate, asyncio.Runner):
            candidate = vars(candidate).get("_loop")
        if isinstance(candidate, asyncio.AbstractEventLoop):
            loops.add(candidate)
    return loops


def _find_uvloop_candidates(frame: FrameType) -> list[object]:
    """Return the event loops and runners among a frame's variables, if the frame may be running one.

    This finds uvloop, which is compiled, and so has no frame of its own.
    """
    if _RUNNING_METHODS.isdisjoint(frame.f_code.co_names):
        return []
    variables = dict(frame.f_locals)
    attributes = getattr(variables.get("self"), "__dict__", {})
    values = [*variables.values(), *attributes.values()]
    return [value for value in values if issubclass(type(value), asyncio.AbstractEventLoop | asyncio.Runner)]


def _find_loop_or_runner(frame: FrameType) -> object:
    """Return the event loop or runner whose `run` method this frame is, or None."""
    if frame.f_code.co_name in _LOOP_METHODS and package_of(frame) == "asyncio":
        return frame.f_locals.get("self")
    return None


def _is_client_frame(frame: FrameType) -> bool:
    return PROJECT.file_of(frame).role is Role.CLIENT


def _has_caller(stack: Stack) -> bool:
    """Return whether a stack has a frame of a test, a helper or the application."""
    return any(Role.MACHINERY < PROJECT.file_of(frame).role < Role.CLIENT for frame in stack)


def _is_finalizer(frame: FrameType) -> bool:
    return frame.f_code.co_name == "__del__"
