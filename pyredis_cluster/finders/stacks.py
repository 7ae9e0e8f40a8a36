"""Reads the stacks of the threads and asyncio tasks in this process."""

from __future__ import annotations

import asyncio
import dis
import gc
import inspect
import sys
from itertools import chain
from types import FrameType
from typing import Any, Final

from pyredis_cluster.finders.project import package_of
from pyredis_cluster.interpreter import real_time
from pyredis_cluster.interpreter.collector import current_frames

Stack = list[FrameType]
"""The frames of a thread or task, innermost first."""

ASYNC_CODE: Final = inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR
SUSPENSION_POINTS: Final = ("YIELD_VALUE", "RESUME")
"""The instructions at which a coroutine or generator is suspended and resumed."""
_LOOP_METHODS: Final = ("run", "run_forever")
_RUNNING_METHODS: Final = frozenset({"run_until_complete", "run_forever"})
_WAIT_S: Final = 0.001
_MAX_WAITS: Final = 100
"""A debugger can keep a thread in the middle of a task switch."""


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


def other_threads() -> list[Stack]:
    """Return the stacks of all other threads. Wait a moment if one of them is switching tasks."""
    for _ in range(_MAX_WAITS):
        frames = list(current_frames().values())
        frames.remove(sys._getframe())
        stacks = list(map(frames_from, frames))
        if not any(map(_is_switching_tasks, stacks)):
            break
        real_time.blocking_sleep(_WAIT_S)
    return stacks


def _is_switching_tasks(thread: Stack) -> bool:
    """Return whether a thread is suspending or resuming a task, so that its stack may have only a part of it.

    A task leaves and enters its thread frame by frame, and a trace function runs between these steps.
    """
    if thread[-1].f_code.co_flags & ASYNC_CODE:
        return True  # This frame was suspended while the stack was read, and so had no caller.
    for frame in thread:
        if frame.f_code.co_flags & ASYNC_CODE:
            return last_instruction(frame) in SUSPENSION_POINTS
    return False


def last_instruction(frame: FrameType) -> str:
    """Return the name of the bytecode instruction that a frame is running, or at which it has stopped."""
    return dis.opname[frame.f_code.co_code[frame.f_lasti]]


def stack_awaiting(task: asyncio.Task[Any]) -> Stack:
    """Return the stack of the task that awaits `task`, or an empty list if there is none.

    It may await the task directly, or through `gather` or `wait_for`.
    """
    for other_task in asyncio.all_tasks(task.get_loop()):
        stack = task_frames(other_task)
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


def task_frames(task: asyncio.Task[Any]) -> Stack:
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


def find_event_loops(threads: list[Stack]) -> set[asyncio.AbstractEventLoop]:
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
