"""Follows the calls of a test with Python's trace function, into any thread or task."""

from __future__ import annotations

import asyncio
import contextlib
import dis
import inspect
import itertools
import sys
import threading
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar
from functools import wraps
from threading import Thread
from types import FrameType
from typing import Any, Final
from unittest.mock import patch
from weakref import WeakKeyDictionary

from pyredis_cluster.finders import frameworks
from pyredis_cluster.finders.project import PROJECT, Place, Role
from pyredis_cluster.finders.record.failures import Failure, is_of_connection
from pyredis_cluster.finders.record.gates import gated
from pyredis_cluster.finders.record.runs import Break, Call, Sent
from pyredis_cluster.finders.record.spans import Span, assemble
from pyredis_cluster.finders.senders import Stack, frames_from
from pyredis_cluster.finders.values import value_of
from pyredis_cluster.server import real_time

_CURRENT: Final[ContextVar[_Watch | None]] = ContextVar("span", default=None)
"""The innermost watched frame. Tasks inherit it, and so do the threads of anyio and asgiref."""
_GENERATOR: Final = inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR
_MOST_YIELDS: Final = 200


class Tracer:
    """Records a `Span` for each frame at which control passes between test, application and client."""

    def __init__(self, on_swallowed: Callable[[], object] = lambda: None) -> None:
        """`on_swallowed` is called when a call returns normally after a connection error."""
        self.on_swallowed = on_swallowed
        self.is_on, self._thread = False, threading.get_ident()
        self.ticks = itertools.count(1)
        self.errors: list[tuple[Span, BaseException]] = []
        """The connection errors of operations, and the exceptions of views."""
        self.notes_errors = True
        self.senders: dict[int, Span] = {}
        """The sender of each request, by the request's number."""
        self.running: list[Span] = []
        """The test's calls that have not ended."""
        self._occurrences: Counter[Place] = Counter()
        self._starters: WeakKeyDictionary[Thread, _Watch | None] = WeakKeyDictionary()

    @contextlib.contextmanager
    def tracing(self) -> Iterator[None]:
        """A context that replaces any other trace function."""
        before, for_threads = sys.gettrace(), threading.gettrace()
        usual_start, usual_submit = Thread.start, ThreadPoolExecutor.submit

        @wraps(usual_start)
        def start(thread: Thread) -> None:
            if thread.ident is None:
                # A thread that a fault leaves behind must not block the exit, or print after the report.
                thread.daemon, vars(thread)["_invoke_excepthook"] = True, lambda thread: None
                self._starters[thread] = self._current()
            usual_start(thread)

        def submit(pool: ThreadPoolExecutor, /, *args: Any, **options: Any) -> Any:
            return usual_submit(pool, self._work_for, self._current(), *args, **options)

        with (
            gated(self),
            patch.object(ThreadPoolExecutor, "submit", submit),
            patch.object(Thread, "start", start),
        ):
            self.is_on = True
            threading.settrace(self._on_call)
            sys.settrace(self._on_call)
            try:
                yield
            finally:
                self.is_on = False
                sys.settrace(before)
                threading.settrace(for_threads)

    def note_sender(self, number: int, stacks: Iterable[Stack]) -> None:
        """Note which of the watched frames has sent a request, if these stacks agree on that."""
        watches: list[list[Any]] = [[frame.f_trace for frame in stack] for stack in stacks]
        spans = ([x.span for x in each if type(x) is _Watch and x.tracer is self] for each in watches)
        operations = {each[0].operation() for each in spans if each and each[0].role is not Role.TEST}
        if len(operations) == 1:
            self.senders[number] = operations.pop()

    def calls(self, requests: Sequence[Sent]) -> tuple[tuple[Call, ...], tuple[Break, ...]]:
        """The calls and connection errors of the run. Call this once, after `tracing`."""
        errors, self.errors = self.errors, []
        return assemble({x: self.senders[x.number] for x in requests if x.number in self.senders}, errors)

    def wait(self) -> None:
        """As a `Gate`, begin to trace a thread that is older than the test, with its running frames."""
        if self.is_on and sys.gettrace() != self._on_call and threading.get_ident() != self._thread:
            sys.settrace(None)
            for frame in reversed(frames_from(sys._getframe(1))):
                frame.f_trace = None
                frame.f_trace = self._on_call(frame)
            sys.settrace(self._on_call)

    async def wait_in_task(self) -> None:
        """The same in a task."""
        self.wait()

    def _work_for(self, submitter: _Watch | None, work: Any, /, *args: Any, **options: Any) -> Any:
        _CURRENT.set(submitter)
        if self.is_on:
            sys.settrace(self._on_call)
        return work(*args, **options)

    def _current(self) -> _Watch | None:
        watch = _CURRENT.get()
        return watch if watch and watch.tracer is self else self._starters.get(threading.current_thread())

    def _on_call(self, frame: FrameType, event: str = "", argument: object = None) -> Any:
        if frame.f_trace is not None:  # A coroutine or generator is resumed.
            return frame.f_trace.enter() if type(frame.f_trace) is _Watch else None
        file, outer = PROJECT.file_of(frame), frame.f_back
        if file.role is Role.MACHINERY:
            return None
        if not self.is_on:
            if threading.get_ident() != self._thread:
                sys.settrace(None)  # This thread has outlived its test.
        elif (
            file.role is Role.HELPER
            or outer is None
            or PROJECT.file_of(outer)[1:] != file[1:]
            or outer.f_code.co_qualname in frameworks.TRANSPARENT
        ):
            span = self._span_for(frame)
            return span and self.watch(span, frame)
        return None

    def _span_for(self, frame: FrameType) -> Span | None:
        role, is_users = PROJECT.role_of(frame), PROJECT.file_of(frame).is_users
        loop, watch = asyncio._get_running_loop(), self._current()
        runner, parent = (
            (threading.get_ident(), loop and id(asyncio.current_task(loop))),
            watch.span if watch else None,
        )
        if frame.f_code.co_qualname in frameworks.TRANSPARENT:
            return None
        if role is Role.TEST and self.running and PROJECT.file_of(frame).role is Role.TEST:
            role = Role.HELPER  # A view in conftest.py is a part of its call.
        elif role is Role.TEST and parent is not None and parent.parent is None:
            parent.role = Role.TEST  # It only runs the test, as Django's TestCase does.
        if parent is not None and Role.TEST < role <= parent.role:
            is_view = is_users and not parent.is_users and parent.role is Role.APPLICATION
            if runner == parent.runner and not (is_view or _is_wrapped_command(frame)):
                return None
            role = max(role, min(parent.role, Role.APPLICATION))
        self._occurrences[place := Place.of(frame)] += 1
        is_async = bool(frame.f_code.co_flags & (inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR))
        facts = {
            "occurrence": self._occurrences[place],
            "began": next(self.ticks),
            "is_async": is_async,
            "is_generator": bool(frame.f_code.co_flags & _GENERATOR),
            "blocks_loop": loop is not None and not is_async and frame.f_code.co_name != "__await__",
        }
        return Span(facts, role, place, is_users, runner, parent, next(iter(self.running[-1:]), None))

    def watch(self, span: Span, frame: FrameType) -> Any:
        """The local trace function for the frame of a new span."""
        frame.f_trace_lines = False
        if span.is_from_test and span.role is Role.APPLICATION and not span.facts["is_generator"]:
            self.running.append(span)
        return _Watch(self, span).enter()

    def note_end(self, span: Span, frame: FrameType) -> None:
        """Called when the frame of a span has returned or raised."""


def _is_wrapped_command(frame: FrameType) -> bool:
    """A project's wrapper of `execute_command` runs within an operation, but may handle its errors."""
    if frame.f_code.co_name != "execute_command" or PROJECT.role_of(frame) is not Role.CLIENT:
        return False
    outer = frame.f_back
    while outer is not None and PROJECT.role_of(outer) is Role.MACHINERY:
        outer = outer.f_back
    return outer is not None and PROJECT.role_of(outer) is not Role.CLIENT


class _Watch:
    """The local trace function of a span's frame, which records how the frame ends."""

    def __init__(self, tracer: Tracer, span: Span) -> None:
        self.tracer, self.span, self._outer = tracer, span, _CURRENT.get()
        self._began_s, self._first_activity = real_time.monotonic(), self._activity
        self._error: BaseException | None = None
        self._raised_at = -1
        self._has_yielded = False

    @property
    def _activity(self) -> int:
        return len(self.tracer.senders) + len(self.tracer.errors)

    def enter(self) -> _Watch:
        """Make this the current span, when its frame begins or is resumed."""
        if self._has_yielded:
            self._outer, self._has_yielded = _CURRENT.get(), False
        _CURRENT.set(self)
        return self

    def __call__(self, frame: FrameType, event: str, argument: Any) -> Any:
        if event == "exception" and not issubclass(argument[0], StopIteration | StopAsyncIteration):
            self._error, self._raised_at = argument[1], frame.f_lasti
            argument[1].__traceback__ = argument[2]  # Python 3.11 sets it only when the error is caught.
        elif event == "return":
            self._leave(frame, argument)
        return self

    def _leave(self, frame: FrameType, value: object) -> None:
        """Python reports a return, a yield and an exception alike. The last instruction tells them apart."""
        facts, instruction = self.span.facts, dis.opname[frame.f_code.co_code[frame.f_lasti]]
        is_thrown_in = value is None and frame.f_lasti == self._raised_at
        if instruction not in ("YIELD_VALUE", "RESUME") or is_thrown_in:
            _CURRENT.set(self._outer)
            error, self._error = None if instruction.startswith("RETURN") else self._error, None
            if self.tracer.is_on:
                self._end(value, error)
                self.tracer.note_end(self.span, frame)
        elif not facts["is_async"] or type(value).__name__ == "async_generator_wrapped_value":
            _CURRENT.set(self._outer)
            self._has_yielded = True
            if (
                self._is_result_needed
                and not facts["is_async"]
                and len(facts.get("result", ())) < _MOST_YIELDS
            ):
                facts["result"] = (*facts.get("result", ()), value_of(value))

    @property
    def _is_result_needed(self) -> bool:
        parent = self.span.parent
        is_outermost = parent is None or parent.role is Role.TEST or self.span.role is not Role.CLIENT
        return is_outermost and self._activity != self._first_activity

    def _end(self, value: object, error: BaseException | None) -> None:
        tracer, span = self.tracer, self.span
        span.ended, span.ended_s = next(tracer.ticks), real_time.monotonic()
        span.facts["duration_s"] = span.ended_s - self._began_s
        if span in tracer.running:
            tracer.running.remove(span)
        if value is not None and self._is_result_needed:
            span.facts["result"], error = frameworks.outcome_of(value)
        if error is None:
            if any(each.role is Role.CLIENT and each.call() is span for each, _ in tracer.errors):
                tracer.on_swallowed()
        elif span.role is not Role.TEST and not isinstance(error, GeneratorExit):
            span.facts["error"] = Failure.of(error)
            is_view = span.is_users and span.parent is not None and not span.parent.is_users
            if (
                tracer.notes_errors
                and isinstance(error, Exception)
                and (is_of_connection(error) if span.role is Role.CLIENT else is_view)
            ):
                tracer.errors.append((span, error))
