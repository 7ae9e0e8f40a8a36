"""Interrupts a test that takes too long, even if it handles signals itself or catches all exceptions.

A watcher thread sends a signal to the main thread, whose handler raises an exception there. If that
interrupts gevent's hub or another greenlet, gevent passes it on to the main greenlet, as it is a SystemExit.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any, Final

from pyredis_cluster.finders import greenlets
from pyredis_cluster.finders.project import PROJECT
from pyredis_cluster.finders.record.failures import TookTooLong
from pyredis_cluster.finders.stacks import ASYNC_CODE, frames_from
from pyredis_cluster.interpreter.threads import Flag, start_thread, thread_id

if sys.platform == "win32":
    _SIGNAL: Final = signal.SIGBREAK
else:
    _SIGNAL: Final = signal.SIGURG
    """A rarely used signal. Task workers handle SIGINT and SIGTERM, and pytest-timeout needs SIGALRM."""
_AGAIN_S: Final = 0.5
"""The pause before the signal is sent again, if the test is still running."""
_MIN_WAIT_S: Final = 0.1
"""The shortest wait for a limit. A signal that came sooner could arrive before the block has begun."""
_SIGNALS_BEFORE_TRACING: Final = 2
"""A test that survives this many signals catches even BaseException, and is stopped by a trace function."""
_UNINTERRUPTIBLE_MODULES: Final = (__name__, "contextlib", "pluggy", "_pytest.fixtures", "_pytest.runner")
"""We never raise in these modules, as that would skip the cleanup of a `with` block, hook or fixture."""
_SIGNALS_OF_GRACE: Final = 20
"""For this many signals, our own context managers may go on with their setup or cleanup."""


class FixtureTookTooLongError(TookTooLong, Exception):
    """Raised when a fixture exceeds its time limit.

    Unlike its base class, it is an Exception, so that pytest still tears down the other fixtures.
    """


def _wait_for_limit(has_run_ended: Flag, limit_s: float, excused_s: Callable[[], float]) -> None:
    """Block until the run has ended or its time is up.

    The limit is `limit_s`, plus the seconds that `excused_s` returns, such as those spent on injecting a
    fault. At most `2 * limit_s` are added.
    """
    added_s = 0.0
    wait_s = max(limit_s, _MIN_WAIT_S)
    while wait_s >= _MIN_WAIT_S and not has_run_ended.wait(wait_s):
        wait_s = min(excused_s(), 2 * limit_s) - added_s
        added_s += wait_s


@contextlib.contextmanager
def raise_after(
    limit_s: float | None,
    on_timeout: Callable[[str], object],
    error: type[TookTooLong] = TookTooLong,
    *,
    excused_s: Callable[[], float] = lambda: 0,
) -> Iterator[None]:
    """Raise `error` in the main thread if the block takes more than `limit_s` seconds.

    The error is raised again and again until the block exits. `on_timeout` is called once, in another thread,
    with the error's text. `excused_s` returns the seconds so far that should not count; they extend the limit
    by at most `2 * limit_s`.

    The block has no limit if `limit_s` is None, or if it runs outside the main thread.
    """
    if limit_s is None or not _can_handle_signal():
        yield
        return
    alarm = _Alarm(limit_s, error)
    previous_tracer = sys.gettrace()
    previous_handler = signal.signal(_SIGNAL, alarm.handle_signal)
    join = start_thread(lambda: alarm.watch(on_timeout, excused_s), "pyredis-cluster time limit")
    try:
        yield
    finally:
        alarm.has_run_ended.set()
        join()
        signal.signal(_SIGNAL, previous_handler)
        if alarm.signal_count > _SIGNALS_BEFORE_TRACING:
            sys.settrace(previous_tracer)


def _can_handle_signal() -> bool:
    """Return whether we can install a handler for the time limit's signal, and restore the old one later.

    That needs the main thread, and an old handler that was not set by C code.
    """
    return threading.current_thread() is threading.main_thread() and signal.getsignal(_SIGNAL) is not None


def _signal_thread(thread_id: int) -> None:
    if hasattr(signal, "pthread_kill"):
        signal.pthread_kill(thread_id, _SIGNAL)
    else:
        signal.raise_signal(_SIGNAL)


def _is_in_own_setup_or_cleanup(frame: FrameType) -> bool:
    """Return whether this stack is entering or leaving one of our synchronous context managers.

    They install interceptors, patch clients and lend servers. If that stopped halfway, it would affect all
    later tests of the process.
    """
    for callee, caller in itertools.pairwise(frames_from(frame)):
        if not _module_of(callee).startswith("pyredis_cluster."):
            continue
        if callee.f_code.co_name in ("__enter__", "__exit__"):
            return True
        if _module_of(caller) == "contextlib" and not caller.f_code.co_flags & ASYNC_CODE:
            return True
    return False


def _module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def _silence_tasks() -> None:
    """Keep asyncio from logging "Task exception was never retrieved" for our error.

    Any task of the loop may get it, because it spreads to those that wait for the interrupted one.
    """

    def retrieve_exception(task: asyncio.Task[object]) -> None:
        if not task.cancelled():
            task.exception()

    with contextlib.suppress(RuntimeError):  # No event loop is running.
        for task in asyncio.all_tasks():
            task.add_done_callback(retrieve_exception)


def _ignore_call(frame: FrameType, event: str, argument: object) -> None:
    """Follow no frame. A lambda could be freed too early; `finders/stale_hooks.py` has the reason."""


class _Alarm:
    """Raises `error` in the main thread after `limit_s`, repeatedly, until `has_run_ended` is set."""

    def __init__(self, limit_s: float, error: type[TookTooLong]) -> None:
        self._limit_s = limit_s
        self._error = error
        self._text = f"the test timed out after {limit_s:.3g} s"
        self._last_event = ""
        self._main_thread_id = thread_id()
        self.has_run_ended = Flag()
        self.signal_count = 0

    def watch(self, on_timeout: Callable[[str], object], excused_s: Callable[[], float]) -> None:
        """Wait for the limit, then signal the main thread until the run has ended. Runs in its own thread.

        `on_timeout` is called once, after the first signal.
        """
        _wait_for_limit(self.has_run_ended, self._limit_s, excused_s)
        while not self.has_run_ended.is_set:
            self.signal_count += 1
            _signal_thread(self._main_thread_id)
            if self.signal_count == 1:
                on_timeout(self._text)
            self.has_run_ended.wait(_AGAIN_S)

    def handle_signal(self, number: int, frame: FrameType | None) -> None:
        """Raise the error in the interrupted code, if the signal is ours and it is safe to raise there."""
        if self.signal_count == 0 or self.has_run_ended.is_set or frame is None:
            return
        if _module_of(frame).startswith(_UNINTERRUPTIBLE_MODULES):
            return
        if self.signal_count <= _SIGNALS_OF_GRACE and _is_in_own_setup_or_cleanup(frame):
            return
        if self.signal_count > _SIGNALS_BEFORE_TRACING:
            self._trace_user_frames(frame)
            self._trace_user_frames(greenlets.main_frame())
        _silence_tasks()
        raise self._error(self._text)

    def _trace_user_frames(self, frame: FrameType | None) -> None:
        """Set `_raise_after_except` as the trace function of the project's frames on this stack.

        This stops a test that catches every exception, including our timeout.
        """
        sys.settrace(_ignore_call)  # Python ignores `f_trace` unless a global trace function is set.
        while frame is not None:
            if PROJECT.file_of(frame).is_project_code:
                frame.f_trace = self._raise_after_except
            frame = frame.f_back

    def _raise_after_except(self, frame: FrameType, event: str, argument: object) -> Any:
        """Trace a frame, and raise the error again once the `except` clause that caught it has ended."""
        # Raise only at the second of two lines in a row. At the start of an `except` clause, our exception
        # would remain the `__context__` of all later exceptions.
        follows_line = event == "line" and self._last_event == "line"
        is_in_except_clause = isinstance(sys.exception(), TookTooLong)
        self._last_event = event
        if follows_line and not is_in_except_clause and not self.has_run_ended.is_set:
            raise self._error(self._text)
        return self._raise_after_except
