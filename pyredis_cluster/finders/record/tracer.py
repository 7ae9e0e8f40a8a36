"""Follows the calls of a test with Python's trace function, into any thread or task."""

from __future__ import annotations

import asyncio
import contextlib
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

from pyredis_cluster.finders import frameworks, stale_hooks
from pyredis_cluster.finders.project import PROJECT, Role, SourceLocation
from pyredis_cluster.finders.record.failures import Failure, is_connection_error
from pyredis_cluster.finders.record.gates import install_gates
from pyredis_cluster.finders.record.runs import Call, ConnectionFailure, SentRequest
from pyredis_cluster.finders.record.spans import Span, assemble_calls
from pyredis_cluster.finders.stacks import (
    ASYNC_CODE,
    SUSPENSION_POINTS,
    Stack,
    frames_from,
    last_instruction,
)
from pyredis_cluster.finders.values import freeze_value
from pyredis_cluster.interpreter import real_time

_CURRENT: Final[ContextVar[_FrameTracer | None]] = ContextVar("span", default=None)
"""The tracer of the innermost traced frame. Tasks inherit it, and so do the threads of anyio and asgiref."""
_GENERATOR: Final = inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR
_MAX_YIELDS: Final = 200
"""At most this many of a generator's values are recorded."""


class Tracer:
    """Traces a test with `sys.settrace`, to learn which call sends each request, and how each call ends.

    It records a `Span` for each function call that passes control between the test, the application and the
    Redis client. A call of a Redis client's method is an *operation*.
    """

    def __init__(self, on_swallowed: Callable[[], object] = lambda: None) -> None:
        """Create a tracer. It calls `on_swallowed` when a call returns normally after a connection error."""
        self.on_swallowed = on_swallowed
        self.is_on = False
        self._thread = threading.get_ident()
        self._trace_function: Callable[..., Any] | None = None
        """`_on_call`, during `trace`. All threads get this one object; `stale_hooks` says why we hold it."""
        self.ticks = itertools.count(1)
        """A counter that orders the starts and ends of all spans."""
        self.errors: list[tuple[Span, BaseException]] = []
        """The connection errors that the Redis client has raised, and the exceptions of web views."""
        self.notes_errors = True
        """Whether new exceptions are added to `errors`."""
        self.senders: dict[int, Span] = {}
        """The span that has sent each request, by the request's number."""
        self.running: list[Span] = []
        """The calls from the test into the application that are still running."""
        self._occurrences: Counter[SourceLocation] = Counter()
        self._starters: WeakKeyDictionary[Thread, _FrameTracer | None] = WeakKeyDictionary()
        """For each thread, the tracer of the frame that has started it."""

    @contextlib.contextmanager
    def trace(self) -> Iterator[None]:
        """Trace this thread, new threads and executors during the block, replacing any other tracer."""
        original_trace = sys.gettrace()
        original_thread_trace = threading.gettrace()
        original_start = Thread.start
        original_submit = ThreadPoolExecutor.submit

        @wraps(original_start)
        def start(thread: Thread) -> None:
            if thread.ident is None:
                # A thread that a fault leaves behind must not block the exit, or print after the report.
                thread.daemon = True
                vars(thread)["_invoke_excepthook"] = lambda thread: None
                self._starters[thread] = self._current_frame_tracer()
            original_start(thread)

        def submit(pool: ThreadPoolExecutor, /, *args: Any, **options: Any) -> Any:
            submitter = self._current_frame_tracer()
            return original_submit(pool, self._run_submitted_work, submitter, *args, **options)

        with (
            install_gates(self),
            patch.object(ThreadPoolExecutor, "submit", submit),
            patch.object(Thread, "start", start),
        ):
            self.is_on = True
            self._trace_function = self._on_call
            threading.settrace(self._trace_function)
            sys.settrace(self._trace_function)
            try:
                yield
            finally:
                self.is_on = False
                sys.settrace(original_trace)
                threading.settrace(original_thread_trace)
                self._trace_function = None  # It is a reference cycle.

    def note_sender(self, number: int, stacks: Iterable[Stack]) -> None:
        """Record which traced client call has sent the request with this number.

        `stacks` are the stacks that may have sent it. Nothing is recorded if they point to different calls.
        """
        operations = set()
        for stack in stacks:
            span = self._innermost_span(stack)
            if span is not None and span.role is not Role.TEST:
                operations.add(span.operation())
        if len(operations) == 1:
            self.senders[number] = operations.pop()

    def _innermost_span(self, stack: Stack) -> Span | None:
        """Return the span of the innermost frame in `stack` that this tracer follows, or None."""
        for frame in stack:
            frame_tracer = frame.f_trace
            if type(frame_tracer) is _FrameTracer and frame_tracer.tracer is self:
                return frame_tracer.span
        return None

    def calls(
        self, requests: Sequence[SentRequest]
    ) -> tuple[tuple[Call, ...], tuple[ConnectionFailure, ...]]:
        """Return the calls and connection errors of the run. Call this once, after `trace`."""
        errors = self.errors
        self.errors = []  # Their tracebacks would keep the test's objects alive.
        senders = {sent: self.senders[sent.number] for sent in requests if sent.number in self.senders}
        return assemble_calls(senders, errors)

    def wait(self) -> None:
        """Start tracing the current thread, if it was started before the test and so is not traced yet.

        The Redis client calls this before each request, since the tracer is its `Gate`. It never blocks.
        """
        is_traced = sys.gettrace() == self._on_call
        if not self.is_on or is_traced or threading.get_ident() == self._thread:
            return
        sys.settrace(None)
        # Treat the running frames as if they began now, outermost first.
        for frame in reversed(frames_from(sys._getframe(1))):
            frame.f_trace = None  # Otherwise `_on_call` would take it for a resumed frame.
            frame.f_trace = self._on_call(frame)
        sys.settrace(self._trace_function)

    async def wait_in_task(self) -> None:
        """Like `wait`, for an asyncio client. It never suspends."""
        self.wait()

    def _run_submitted_work(
        self, submitter: _FrameTracer | None, work: Any, /, *args: Any, **options: Any
    ) -> Any:
        """Run `work` in an executor's thread, and trace it as part of the frame that submitted it."""
        _CURRENT.set(submitter)
        if self.is_on:
            sys.settrace(self._trace_function)
        return work(*args, **options)

    def _current_frame_tracer(self) -> _FrameTracer | None:
        """Return the `_FrameTracer` of the innermost traced function in this thread or task.

        If there is none, return the one of the function that has started this thread.
        """
        frame_tracer = _CURRENT.get()
        if frame_tracer is not None and frame_tracer.tracer is self:
            return frame_tracer
        return self._starters.get(threading.current_thread())

    def _on_call(self, frame: FrameType, event: str = "", argument: object = None) -> Any:
        """Decide whether to follow a frame that starts or resumes.

        This is the function for `sys.settrace`. Returns a `_FrameTracer` as the frame's local trace function,
        or None. Python calls this for every frame, so the common cases return first.
        """
        if frame.f_trace is not None:  # A coroutine or generator is resumed.
            return frame.f_trace.enter() if type(frame.f_trace) is _FrameTracer else None
        file = PROJECT.file_of(frame)
        if file.role is Role.MACHINERY:
            return None
        if not self.is_on:
            if threading.get_ident() != self._thread:  # This thread has outlived its test.
                stale_hooks.keep_trace_function()
                sys.settrace(None)
            return None
        outer = frame.f_back
        # Skip calls within one kind of code, but not in a test file, which has both tests and helpers.
        if outer is not None and file.role is not Role.HELPER:
            outer_file = PROJECT.file_of(outer)
            is_same_kind = outer_file.role is file.role and outer_file.is_project_code == file.is_project_code
            if is_same_kind and outer.f_code.co_qualname not in frameworks.TRANSPARENT:
                return None
        span = self._start_span(frame)
        if span is None:
            return None
        return self.watch(span, frame)

    def _start_span(self, frame: FrameType) -> Span | None:
        """Create a `Span` if a frame that starts is a boundary that the tracer records.

        That is a call from the test into the application, from there into the Redis client, or from a
        framework into a view, and the first function of a thread or task. Return None if the frame is just a
        part of the current span.
        """
        if frame.f_code.co_qualname in frameworks.TRANSPARENT:
            return None
        file = PROJECT.file_of(frame)
        role = PROJECT.role_of(frame)
        runner = _thread_and_task_ids()
        frame_tracer = self._current_frame_tracer()
        parent = frame_tracer.span if frame_tracer is not None else None
        if role is Role.TEST:
            if self.running and file.role is Role.TEST:
                role = Role.HELPER  # Such as a view in conftest.py, which belongs to the running call.
            elif parent is not None and parent.parent is None:
                parent.role = Role.TEST  # The parent only runs the test, as Django's TestCase does.
        if parent is not None and Role.TEST < role <= parent.role:
            # This call leads no closer to the Redis client, as when the application calls itself. It gets a
            # span only if it is a new thread or task, a view, or a command that a wrapper sends.
            is_view = file.is_project_code and not parent.is_project_code and parent.role is Role.APPLICATION
            if runner == parent.runner and not is_view and not _is_wrapped_command(frame):
                return None
            if role is Role.HELPER and parent.role >= Role.APPLICATION:
                role = Role.APPLICATION  # A callback in a test file works for the application.
        location = SourceLocation.from_frame(frame)
        self._occurrences[location] += 1
        return Span(
            facts=self._initial_call_fields(frame, occurrence=self._occurrences[location]),
            role=role,
            location=location,
            is_project_code=file.is_project_code,
            runner=runner,
            parent=parent,
            during=self._latest_running_call(),
        )

    def _initial_call_fields(self, frame: FrameType, occurrence: int) -> dict[str, Any]:
        """Return the fields of a `Call` that are known when its frame begins."""
        code = frame.f_code
        is_async = bool(code.co_flags & ASYNC_CODE)
        is_blocking = not is_async and code.co_name != "__await__"
        return {
            "occurrence": occurrence,
            "began": next(self.ticks),
            "is_async": is_async,
            "is_generator": bool(code.co_flags & _GENERATOR),
            "blocks_loop": is_blocking and asyncio._get_running_loop() is not None,
        }

    def _latest_running_call(self) -> Span | None:
        running = self.running[-1:]  # A copy, because another thread may end the call at any time.
        return running[0] if running else None

    def watch(self, span: Span, frame: FrameType) -> Any:
        """Start following the frame of a new span, and return its local trace function."""
        frame.f_trace_lines = False
        if span.is_from_test and span.role is Role.APPLICATION and not span.facts["is_generator"]:
            self.running.append(span)
        return _FrameTracer(self, span).enter()

    def note_end(self, span: Span, frame: FrameType) -> None:
        """Do nothing. Subclasses override this to learn that a traced function has returned or raised."""


def _thread_and_task_ids() -> tuple[int, int | None]:
    """Return the ids of the current thread and task."""
    loop = asyncio._get_running_loop()
    task_id = id(asyncio.current_task(loop)) if loop else None
    return threading.get_ident(), task_id


def _is_wrapped_command(frame: FrameType) -> bool:
    """Return whether a frame is the client's `execute_command`, called by a wrapper outside the client.

    Such a frame needs a span of its own, because the wrapper may catch its errors.
    """
    if frame.f_code.co_name != "execute_command" or PROJECT.role_of(frame) is not Role.CLIENT:
        return False
    outer = frame.f_back
    while outer is not None and PROJECT.role_of(outer) is Role.MACHINERY:
        outer = outer.f_back
    return outer is not None and PROJECT.role_of(outer) is not Role.CLIENT


class _FrameTracer:
    """The local trace function of one frame. It records the frame's result or exception in its `Span`."""

    def __init__(self, tracer: Tracer, span: Span) -> None:
        self.tracer = tracer
        self.span = span
        self._outer = _CURRENT.get()
        self._began_s = real_time.monotonic()
        self._event_count_at_start = self._event_count
        self._error: BaseException | None = None
        self._raised_at = -1
        """The offset of the instruction at which `_error` was raised."""
        self._has_yielded = False

    @property
    def _event_count(self) -> int:
        """The number of requests and errors that the tracer has noted so far."""
        return len(self.tracer.senders) + len(self.tracer.errors)

    def enter(self) -> _FrameTracer:
        """Make this the current span, when its frame begins or is resumed."""
        if self._has_yielded:  # A generator may be resumed by another caller each time.
            self._outer = _CURRENT.get()
            self._has_yielded = False
        _CURRENT.set(self)
        return self

    def __call__(self, frame: FrameType, event: str, argument: Any) -> Any:
        if event == "return":
            self._leave(frame, argument)
        elif event == "exception":
            error_class, error, traceback = argument
            # These two only end an `await` or a loop.
            if not issubclass(error_class, StopIteration | StopAsyncIteration):
                self._error = error
                self._raised_at = frame.f_lasti
                error.__traceback__ = traceback  # Python 3.11 sets it only when the error is caught.
        return self

    def _leave(self, frame: FrameType, value: object) -> None:
        """Handle the trace event "return", and record the end of the span if the frame has finished.

        Python sends this event for a return, an exception, a `yield` and an `await`. The frame's last
        instruction tells them apart.
        """
        instruction = last_instruction(frame)
        # An exception that is thrown into a generator leaves the frame at its `yield`, too.
        is_thrown_in = value is None and frame.f_lasti == self._raised_at
        is_suspended = instruction in SUSPENSION_POINTS and not is_thrown_in
        if is_suspended:
            self._suspend(value)
            return
        _CURRENT.set(self._outer)
        has_returned = instruction.startswith("RETURN")
        error = None if has_returned else self._error
        self._error = None
        if self.tracer.is_on:
            self._end(value, error)
            self.tracer.note_end(self.span, frame)

    def _suspend(self, value: object) -> None:
        """Handle a `yield`: restore the outer span, and record the value of a synchronous generator.

        Do nothing for an `await`.
        """
        facts = self.span.facts
        is_await = facts["is_async"] and type(value).__name__ != "async_generator_wrapped_value"
        if is_await:
            return
        _CURRENT.set(self._outer)
        self._has_yielded = True
        if facts["is_async"] or not self._is_result_needed:
            return
        yielded = facts.get("result", ())
        if len(yielded) < _MAX_YIELDS:
            facts["result"] = (*yielded, freeze_value(value))

    @property
    def _is_result_needed(self) -> bool:
        """Whether the function's return value must be recorded, because a rule may compare it.

        It is needed only if Redis was used while the function ran. The result of a Redis client's method is
        not needed if the application has called that method.
        """
        if self._event_count == self._event_count_at_start:
            return False
        if self.span.role is not Role.CLIENT:
            return True
        # A client's method counts as a call of its own only if no application code has called it.
        parent = self.span.parent
        return parent is None or parent.role is Role.TEST

    def _end(self, value: object, error: BaseException | None) -> None:
        """Record the end of the span, with the frame's return value or exception."""
        span = self.span
        span.ended = next(self.tracer.ticks)
        span.ended_s = real_time.monotonic()
        span.facts["duration_s"] = span.ended_s - self._began_s
        if span in self.tracer.running:
            self.tracer.running.remove(span)
        if value is not None and self._is_result_needed:
            # A framework may return the exception as a part of its result.
            span.facts["result"], error = frameworks.read_outcome(value)
        if error is not None:
            self._note_error(error)
        elif self._has_met_connection_error():
            self.tracer.on_swallowed()

    def _has_met_connection_error(self) -> bool:
        """Return whether this span is a call during which the Redis client has raised a connection error."""
        return any(
            failed.role is Role.CLIENT and failed.call() is self.span for failed, _ in self.tracer.errors
        )

    def _note_error(self, error: BaseException) -> None:
        """Record the span's exception.

        A connection error of the Redis client, or the exception of a view, is also added to the tracer's
        `errors`.
        """
        span = self.span
        if span.role is Role.TEST or isinstance(error, GeneratorExit):
            return
        span.facts["error"] = Failure.from_exception(error)
        if not self.tracer.notes_errors or not isinstance(error, Exception):
            return
        if span.role is Role.CLIENT:
            if is_connection_error(error):
                self.tracer.errors.append((span, error))
        elif span.is_view:
            self.tracer.errors.append((span, error))
