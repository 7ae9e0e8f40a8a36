"""Describes where an event loop's tasks are waiting, for the error message of a program that is stuck."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Iterator
from types import CodeType, CoroutineType
from typing import Any, Final

import pyredis_cluster

_SERVER_DIRECTORIES: Final = tuple(
    os.path.join(os.path.dirname(pyredis_cluster.__file__), *package)
    for package in (("server",), ("testing", "simulation"))
)
_MAX_LISTED_TASKS: Final = 20


def who_waits(loop: asyncio.AbstractEventLoop) -> str:
    """Return a line for each unfinished task, with its name and the chain of calls in which it waits.

    The tasks of the servers and of the simulation are left out.
    """
    waiting = []
    for task in sorted(asyncio.all_tasks(loop), key=lambda task: task.get_name()):
        frames = list(_await_chain(task.get_coro()))
        if not frames:
            continue
        outermost_code, _ = frames[0]
        if not outermost_code.co_filename.startswith(_SERVER_DIRECTORIES):
            chain = " > ".join(
                f"{code.co_name} ({_shorten_path(code.co_filename)}:{line})" for code, line in frames
            )
            waiting.append(f"  {task.get_name()}: {chain}")
    lines = waiting[:_MAX_LISTED_TASKS]
    if len(waiting) > _MAX_LISTED_TASKS:
        lines.append(f"  and {len(waiting) - _MAX_LISTED_TASKS} more")
    return "\n".join(lines)


def _await_chain(coroutine: Any) -> Iterator[tuple[CodeType, int]]:
    """Yield the code and line at which a coroutine waits, then those of the coroutines it awaits."""
    while isinstance(coroutine, CoroutineType) and coroutine.cr_frame is not None:
        yield coroutine.cr_code, coroutine.cr_frame.f_lineno
        coroutine = coroutine.cr_await


def _shorten_path(path: str) -> str:
    """Return the last directory and the file name of a path."""
    return "/".join(path.replace(os.sep, "/").split("/")[-2:])
