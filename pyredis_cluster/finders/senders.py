"""Finds the thread or asyncio task that has sent a request, if the client runs in this process.

While a server works on a request, the sender waits for the reply. The sender is therefore the stack in which
a client library holds the other end of the request's connection.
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

_LIBRARIES_WITH_FUTURES: Final = frozenset({"coredis", "glide"})
"""The client libraries in which a caller waits for a future, so its stack does not hold the connection."""
_LOOP_METHODS: Final = ("run", "run_forever")
_RUNNING_METHODS: Final = frozenset({"run_until_complete", "run_forever"})
_SOCKET_ATTRIBUTES: Final = ("_sock", "_writer", "_transport")
"""The attributes in which the connection objects of client libraries keep their sockets."""
_UNIX_PORT: Final = "0"
"""The port in the address of each client of a Unix socket."""


def find_sender_stacks(address: str) -> list[Stack]:
    """Return the stacks that may be waiting for a reply to the client at `address`. Usually there is one."""
    _, _, port = address.rpartition(":")
    # If the client calls the server directly, without a socket, the sender is the current thread.
    # Skip this frame and its caller, which hold the lists of frames. A list with such a frame would be a
    # reference cycle, and keep the user's client and its socket alive until the next garbage collection.
    this_thread = frames_from(sys._getframe(2))
    if port == _find_local_port(this_thread) and _has_user_code(this_thread):
        return [this_thread]
    threads = [this_thread, *_other_threads()]
    is_unique_port = port != _UNIX_PORT
    client_stacks = []
    for stack in chain(threads, _task_stacks(_find_event_loops(threads))):
        if not any(map(_is_client_frame, stack)):
            continue
        used_port = _find_local_port(stack)
        if used_port == port and is_unique_port and _has_user_code(stack):
            return [stack]
        client_stacks.append((stack, used_port))
    return _likely_senders(client_stacks, port)


def _likely_senders(client_stacks: list[tuple[Stack, str]], port: str) -> list[Stack]:
    """Guess which stacks have sent a request, when no stack has both its connection and the user's code.

    `client_stacks` has each stack that is inside a client library, paired with the local port of its
    connection, or with "" if it has none. `port` is the client's port on the connection of the request.
    """
    senders = [stack for stack, used_port in client_stacks if used_port == port]
    if not senders:
        senders = [stack for stack, _ in client_stacks if _uses_library_with_futures(stack)]
    if not senders:
        return []
    # Prefer the user's tasks to the library's own, such as the one that reads replies.
    if with_user_code := [stack for stack in senders if _has_user_code(stack)]:
        return with_user_code
    # A library may send in a task of its own, for which the user's task waits without holding a connection.
    without_connection = [stack for stack, used_port in client_stacks if not used_port]
    waiting = [stack for stack in without_connection if not any(map(_is_finalizer, stack))]
    if not waiting:
        return senders
    library_task = senders[0]
    return [library_task + stack for stack in waiting]


def _uses_library_with_futures(stack: Stack) -> bool:
    return any(package_of(frame) in _LIBRARIES_WITH_FUTURES for frame in stack)


def find_connections(stack: Stack) -> Iterator[tuple[Any, Any]]:
    """Yield each connection object that a client library uses in these frames, with its socket or stream."""
    for frame in filter(_is_client_frame, stack):
        variables = frame.f_locals
        for name in ("self", "conn"):
            owner = variables.get(name)
            if owner is None:
                continue
            for sock in _find_sockets(owner):
                yield owner, sock


def _find_sockets(owner: object) -> Iterator[Any]:
    """Yield the sockets, streams and transports in the attributes of a client library's object."""
    for name in _SOCKET_ATTRIBUTES:
        try:
            # Bypass `__getattr__`, because a client may treat any unknown attribute as a command.
            sock = object.__getattribute__(owner, name)
        except AttributeError:
            continue
        if _is_socket(sock) or hasattr(sock, "get_extra_info"):
            yield sock


def frames_from(frame: FrameType | None) -> Stack:
    """Return a frame and its callers, innermost first. Inside an event loop, stop at the loop's frame."""
    stack: Stack = []
    while frame is not None:
        stack.append(frame)
        # The frames outside an event loop only run that loop, and are not the callers of its tasks.
        if frame.f_code.co_name in _LOOP_METHODS and _find_loop_or_runner(frame):
            break
        frame = frame.f_back
    return stack


def _find_local_port(stack: Stack) -> str:
    """Return the local port of the innermost open Redis connection in a stack, or "" if there is none."""
    for _, sock in find_connections(stack):
        with contextlib.suppress(OSError):  # The connection is closed.
            name = sock.getsockname() if _is_socket(sock) else sock.get_extra_info("sockname")
            if isinstance(name, tuple):
                _host, port, *_ = name
                return str(port)
            if name is not None:
                return _UNIX_PORT
    return ""


def _is_socket(sock: object) -> bool:
    return hasattr(type(sock), "getsockname")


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
    """Return the stack of the task that awaits `task`, or an empty list if there is none.

    It may await the task directly, or through `gather` or `wait_for`.
    """
    for other_task in asyncio.all_tasks(task.get_loop()):
        stack = _task_frames(other_task)
        future = getattr(other_task, "_fut_waiter", None)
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
    """Return the event loops and runners among a frame's variables, if the frame may be running a loop.

    This is how uvloop is found. It is compiled, so it has no frame of its own in the stack.
    """
    if _RUNNING_METHODS.isdisjoint(frame.f_code.co_names):
        return []
    variables = dict(frame.f_locals)
    attributes = getattr(variables.get("self"), "__dict__", {})
    values = [*variables.values(), *attributes.values()]
    return [value for value in values if issubclass(type(value), asyncio.AbstractEventLoop | asyncio.Runner)]


def _find_loop_or_runner(frame: FrameType) -> object:
    """If a frame runs asyncio's `run` or `run_forever` method, return that loop or runner, or else None."""
    if frame.f_code.co_name in _LOOP_METHODS and package_of(frame) == "asyncio":
        return frame.f_locals.get("self")
    return None


def _is_client_frame(frame: FrameType) -> bool:
    return PROJECT.file_of(frame).role is Role.CLIENT


def _has_user_code(stack: Stack) -> bool:
    """Return whether a stack has a frame of a test, a helper or the application."""
    return any(Role.MACHINERY < PROJECT.file_of(frame).role < Role.CLIENT for frame in stack)


def _is_finalizer(frame: FrameType) -> bool:
    return frame.f_code.co_name == "__del__"
