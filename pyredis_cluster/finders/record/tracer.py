"""Records calls with Python's trace function. Only the repeated runs of a bug search are traced."""

from __future__ import annotations

import asyncio
import contextlib
import dis
import inspect
import sys
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any, Final
from weakref import WeakKeyDictionary

from pyredis_cluster.finders.project import PROJECT, Role
from pyredis_cluster.finders.record.failures import Failure, is_of_connection
from pyredis_cluster.finders.record.handlers import break_of
from pyredis_cluster.finders.record.runs import Break, Call, Place
from pyredis_cluster.finders.record.values import describe, is_failure
from pyredis_cluster.finders.senders import Stack, frames_from
from pyredis_cluster.server import real_time

_STARTERS: Final = {"Thread.start": "self", "BaseEventLoop.create_task": "coro", "create_task": "coro"}
"""The functions that start a thread or task, each with the argument that stands for it."""
_MOST_CHARACTERS: Final = 5000


class Tracer:
    """Watches the frames in which a `Role` begins, in this thread and in those that start meanwhile."""

    def __init__(self, on_swallowed: Callable[[], object] = lambda: None) -> None:
        """`on_swallowed` is called when a call returns normally after a connection error."""
        self.on_swallowed = on_swallowed
        self.is_on, self._thread = False, threading.get_ident()
        self.errors: list[tuple[Call, Call, BaseException]] = []
        """The arguments of `break_of` for each connection error that an operation has raised."""
        self._occurrences: Counter[Place | None] = Counter()
        self._starters: WeakKeyDictionary[object, Call] = WeakKeyDictionary()

    @contextlib.contextmanager
    def tracing(self, breaks: list[Break]) -> Iterator[None]:
        """A context that replaces any other trace function. At its end, it fills `breaks`."""
        before, for_threads, self.is_on = sys.gettrace(), threading.gettrace(), True
        threading.settrace(self._on_call)
        sys.settrace(self._on_call)
        try:
            yield
        finally:
            self.is_on = False
            sys.settrace(before)
            threading.settrace(for_threads)
            breaks += [break_of(*each) for each in self.errors.copy()]
            self.errors.clear()

    def _on_call(self, frame: FrameType, event: str, argument: object) -> Any:
        if frame.f_trace is not None:  # A coroutine or generator is resumed.
            return frame.f_trace if type(frame.f_trace) is _Watch else None
        file, outer = PROJECT.file_of(frame), frame.f_back
        role = file.role
        if role is Role.MACHINERY:
            if frame.f_code.co_qualname in _STARTERS:
                self._note_start(frame)
        elif not self.is_on:
            if threading.get_ident() != self._thread:
                sys.settrace(None)  # This thread has outlived its test.
        elif role is Role.HELPER or outer is None or PROJECT.file_of(outer)[1:] != file[1:]:
            return self._begin(frame)
        return None

    def _begin(self, frame: FrameType) -> Any:
        if (call := self._call_for(frame)) is None:
            return None
        self._occurrences[call.place] += 1
        call.occurrence = self._occurrences[call.place]
        is_generator = frame.f_code.co_flags & (inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR)
        call.is_repeatable = not is_generator and threading.get_ident() == self._thread
        return self.watch(call, frame)

    def watch(self, call: Call, frame: FrameType) -> Any:
        """The local trace function for the frame of a new call."""
        frame.f_trace_lines, call.is_async = False, bool(frame.f_code.co_flags & inspect.CO_COROUTINE)
        return _Watch(self, call)

    def _call_for(self, frame: FrameType) -> Call | None:
        """The record for a frame with which a call begins; None for a frame within a call."""
        role, outer, parent = PROJECT.role_of(frame), frame.f_back, None
        if role is Role.TEST:
            return None
        is_wrapped = False
        while outer is not None and outer.f_code.co_qualname not in ("Handle._run", "Runner.run"):
            outer_role = PROJECT.role_of(outer)
            if outer_role is Role.TEST:
                return Call(role, Place.of(frame), parent)
            if outer_role >= role and not is_wrapped:
                return _part_for(frame)
            # A project's wrapper of `execute_command` runs within an operation, but may handle its errors.
            is_wrapped |= (
                bool(outer_role) and role is Role.CLIENT and frame.f_code.co_name == "execute_command"
            )
            parent, outer = parent or call_in([outer]), outer.f_back
        return Call(role, Place.of(frame), parent or self._starter(), is_root=parent is None)

    def _note_start(self, frame: FrameType) -> None:
        started = frame.f_locals.get(_STARTERS[frame.f_code.co_qualname])
        if isinstance(started, threading.Thread) and started.ident is None:
            # A thread that a fault leaves behind must not block the exit, or print after the report.
            started.daemon, vars(started)["_invoke_excepthook"] = True, lambda thread: None
        if call := call_in(frames_from(frame)) or self._starter():
            with contextlib.suppress(TypeError):  # There are no weak references to this kind of awaitable.
                self._starters[started] = call

    def _starter(self) -> Call | None:
        """The call that has started the current task, or else the current thread."""
        with contextlib.suppress(RuntimeError, TypeError):
            if task := asyncio.current_task():
                return self._starters.get(task.get_coro())
        return self._starters.get(threading.current_thread())


def _part_for(frame: FrameType) -> Call | None:
    """The record for the outermost frame of the project within the call of an installed package."""
    for outer in frames_from(frame.f_back) if PROJECT.file_of(frame).is_users else ():
        if PROJECT.file_of(outer).is_users:
            break
        if call := call_in([outer]):
            return Call(call.role, Place.of(frame), call, is_part=True) if call.role < Role.CLIENT else None
    return None


def call_in(stack: Stack) -> Call | None:
    """The innermost call that is recorded in a stack, below the frame of the test."""
    for frame in stack:
        watch: object = frame.f_trace
        if type(watch) is _Watch:
            return watch.call
        if PROJECT.role_of(frame) is Role.TEST:
            break
    return None


class _Watch:
    """The local trace function of a call's frame, which records how the call ends."""

    def __init__(self, tracer: Tracer, call: Call) -> None:
        self._tracer, self.call = tracer, call
        call.began_s = real_time.monotonic()
        self._error: BaseException | None = None
        self._raised_at = -1

    def __call__(self, frame: FrameType, event: str, argument: Any) -> Any:
        if not self._tracer.is_on:
            self._error = None
        elif event == "exception" and not issubclass(argument[0], StopIteration | StopAsyncIteration):
            self._error, self._raised_at = argument[1], frame.f_lasti
            argument[1].__traceback__ = argument[2]  # Python 3.11 sets it only when the error is caught.
        elif event == "return":
            self._leave(frame, argument)
        return self

    def _leave(self, frame: FrameType, value: object) -> None:
        """Python reports a return, a yield and an exception alike. The last instruction tells them apart."""
        call, instruction = self.call, dis.opname[frame.f_code.co_code[frame.f_lasti]]
        is_thrown_in = value is None and frame.f_lasti == self._raised_at
        call.has_ended = instruction not in ("YIELD_VALUE", "RESUME") or is_thrown_in
        call.ended_s = real_time.monotonic()
        if value is not None and (call.has_ended or frame.f_code.co_flags & inspect.CO_GENERATOR):
            (call.whole() if call.is_part else call).returns_failure |= is_failure(value)
            if (call.requests or type(value) is bool) and len(call.result) < _MOST_CHARACTERS:
                call.result += describe(value) + ("" if call.has_ended else ", ")
        if call.has_ended:
            error, self._error = self._error, None
            if error is not None and not instruction.startswith("RETURN"):
                self._fail(error)
            elif any(each is call for _, each, _ in self._tracer.errors):
                self._tracer.on_swallowed()

    def _fail(self, error: BaseException) -> None:
        call = self.call
        if not isinstance(error, GeneratorExit):
            call.error = Failure.of(error)
        if call.is_part:
            call.whole().part_error = call.error
        is_operation = call.role is Role.CLIENT and call.whole() is call
        if is_operation and isinstance(error, Exception) and is_of_connection(error):
            self._tracer.errors.append((call, call.of_application(), error))
