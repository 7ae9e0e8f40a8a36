"""Finds out whether the application has sent a request, and which line of it, if it runs in this process.

While a server works on a request, its sender waits for the reply, in a thread or in a task of asyncio. So the
sender is the stack in which a client library holds the other end of the connection.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import re
import site
import socket
import sys
import sysconfig
from collections.abc import Iterable, Iterator
from functools import cache
from types import FrameType
from typing import TYPE_CHECKING, Any, Final

import pyredis_cluster
from pyredis_cluster.deployment.local_client import LocalClient

if TYPE_CHECKING:
    from pyredis_cluster.execution.session import Session

Stack = list[FrameType]
"""The frames of a thread or task, innermost first."""

CLIENT_LIBRARIES: Final = frozenset({"redis", "valkey", "coredis", "aioredis", "glide", "glide_shared"})
_LOOP_METHODS: Final = ("run", "run_forever")
_HOLDERS: Final = ("_sock", "_writer", "_transport")
"""The attributes in which the connection objects of client libraries keep their sockets."""
_is_sentinel_name = re.compile(rb"sentinel-\w{8}-(cmd|pubsub)").fullmatch


def is_application(session: Session) -> bool:
    """Whether the client is neither a sentinel, a primary, nor a method of a test such as `node.run`."""
    return not (
        session.obeys
        or type(session.connection) is LocalClient
        or (session.name and _is_sentinel_name(session.name))
    )


def caller_of(address: str) -> str:
    """The line that waits for a reply to the client at `address`, such as `shop.py:31`; empty if unknown."""
    port = address.rpartition(":")[2]
    # With a direct connection, the sender is this very thread.
    here = _frames_from(sys._getframe())
    if any(port in _ports_in([frame]) for frame in filter(_is_of_client, here)) and (
        lines := _lines_of([here])
    ):
        return lines.pop()
    threads = [_frames_from(frame) for frame in sys._current_frames().values()]
    tasks = [_frames_of(task) for loop in _loops_in(threads) for task in asyncio.all_tasks(loop)]
    clients = [(stack, _ports_in(stack)) for stack in threads + tasks if any(map(_is_of_client, stack))]
    senders = [stack for stack, ports in clients if port in ports]
    if not senders:
        return ""
    # A library may send in a task of its own, for which the user's task waits without holding a connection.
    lines = _lines_of(senders) or _lines_of([stack for stack, ports in clients if not ports])
    return lines.pop() if len(lines) == 1 else ""


def _frames_from(frame: FrameType | None) -> Stack:
    stack: Stack = []
    # The frames outside an event loop only run that loop, and are not the callers of its tasks.
    while frame is not None:
        stack.append(frame)
        frame = None if frame.f_code.co_name in _LOOP_METHODS and _self_of(frame) else frame.f_back
    return stack


def _frames_of(task: asyncio.Task[Any]) -> Stack:
    stack: Stack = []
    awaited: object = task.get_coro()
    while (frame := getattr(awaited, "cr_frame", None)) is not None:
        stack.append(frame)
        awaited = getattr(awaited, "cr_await", None)
    return stack[::-1]


def _loops_in(threads: list[Stack]) -> set[asyncio.AbstractEventLoop]:
    found = [_self_of(frame) for stack in threads for frame in stack[-1:]]
    loops = [vars(each).get("_loop") if isinstance(each, asyncio.Runner) else each for each in found]
    return {each for each in loops if isinstance(each, asyncio.AbstractEventLoop)}


def _self_of(frame: FrameType) -> object:
    """The object whose method runs in a frame of asyncio that runs a loop; None for any other frame."""
    runs_loop = frame.f_code.co_name in _LOOP_METHODS and _package_of(frame) == "asyncio"
    return frame.f_locals.get("self") if runs_loop else None


def _package_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def _is_of_client(frame: FrameType) -> bool:
    return _package_of(frame) in CLIENT_LIBRARIES


def _ports_in(stack: Stack) -> set[str]:
    """The local ports of the connections that the client library uses in these frames."""
    ports = set()
    for holder in _holders_in(stack):
        with contextlib.suppress(OSError, TypeError, IndexError):  # The connection is closed, or is not TCP.
            is_socket = isinstance(holder, socket.socket)
            ports.add(str((holder.getsockname() if is_socket else holder.get_extra_info("sockname"))[1]))
    return ports


def _holders_in(stack: Stack) -> Iterator[Any]:
    for frame in filter(_is_of_client, stack):
        owner = frame.f_locals.get("self")
        for name in _HOLDERS:
            # Leave out `__getattr__`, which in a client may stand for any command.
            with contextlib.suppress(AttributeError):
                holder = object.__getattribute__(owner, name)
                if isinstance(holder, socket.socket) or hasattr(holder, "get_extra_info"):
                    yield holder


def _lines_of(stacks: list[Stack]) -> set[str]:
    return {line_of((frame, frame.f_lineno) for frame in stack) for stack in stacks} - {""}


def line_of(places: Iterable[tuple[FrameType, int]]) -> str:
    """The first of these frames and line numbers that belongs to no library; empty if there is none."""
    libraries = ("<", *_library_folders())
    for frame, number in places:
        path = frame.f_code.co_filename
        if not path.startswith(libraries) and not _is_of_client(frame):
            return f"{from_here(path)}:{number}"
    return ""


def from_here(path: str) -> str:
    """The path from the present directory, if it leads to a file below that; else the whole path."""
    return path.removeprefix(os.path.join(os.getcwd(), ""))


@cache
def _library_folders() -> tuple[str, ...]:
    paths = sysconfig.get_paths()
    folders = [paths["stdlib"], paths["scripts"], *site.getsitepackages(), site.getusersitepackages()]
    # On Windows, `getsitepackages` also names the folder of the environment, which may be the project's.
    folders = [folder for folder in folders if folder != sys.prefix]
    return tuple(os.path.join(folder, "") for folder in (*folders, *pyredis_cluster.__path__))
