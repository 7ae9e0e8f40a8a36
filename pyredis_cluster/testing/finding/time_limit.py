"""Ends a run in the main thread that takes too long, whatever the test does with signals and exceptions."""

from __future__ import annotations

import asyncio
import contextlib
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any, Final

from pyredis_cluster.finders.project import PROJECT
from pyredis_cluster.finders.record.failures import TookTooLong

if sys.platform == "win32":
    _SIGNAL: Final = signal.SIGBREAK
else:
    _SIGNAL: Final = signal.SIGURG
    """Workers handle SIGINT and SIGTERM themselves, and pytest-timeout needs SIGALRM."""
_AGAIN_S: Final = 0.5
_MIN_S: Final = 0.1
"""An earlier signal could arrive before the context has been entered."""
_PLAIN_SIGNALS: Final = 2
"""A test that survives this many signals catches even BaseException, and is stopped by a trace function."""
_PLUMBING: Final = (__name__, "contextlib", "pluggy", "_pytest.fixtures", "_pytest.runner")
"""The modules in which an exception would skip the end of a `with` block, a hook or a fixture."""


class FixtureTookTooLongError(TookTooLong, Exception):
    """Raised when a fixture exceeds its time limit.

    Unlike its base class, it is an Exception, so that pytest still tears down the other fixtures.
    """


def _wait_for_limit(has_run_ended: threading.Event, limit_s: float, excused_s: Callable[[], float]) -> None:
    """Block until the run has ended or its time is up.

    The limit is `limit_s`, plus the seconds that `excused_s` returns, such as those spent on injecting a
    fault. At most `2 * limit_s` are added.
    """
    granted_s = 0.0
    wait_s = max(limit_s, _MIN_S)
    while wait_s >= _MIN_S and not has_run_ended.wait(min(wait_s, threading.TIMEOUT_MAX)):
        wait_s = min(excused_s(), 2 * limit_s) - granted_s
        granted_s += wait_s


@contextlib.contextmanager
def raise_after(
    limit_s: float | None,
    on_timeout: Callable[[str], object],
    error: type[TookTooLong] = TookTooLong,
    *,
    excused_s: Callable[[], float] = lambda: 0,
) -> Iterator[None]:
    """Raise `error` in the main thread after `limit_s` seconds, and repeat until the block exits.

    `on_timeout` is called once, in another thread, with the text of the error. There is no limit in other
    threads. The time that `excused_s` returns does not count, up to twice the limit.
    """
    if limit_s is None or not _can_handle_signal():
        yield
        return
    alarm = _Alarm(limit_s, error)
    watcher = threading.Thread(
        target=alarm.watch, args=(on_timeout, excused_s), name="pyredis-cluster time limit", daemon=True
    )
    previous_tracer = sys.gettrace()
    previous_handler = signal.signal(_SIGNAL, alarm.handle_signal)
    watcher.start()
    try:
        yield
    finally:
        alarm.has_run_ended.set()
        watcher.join()
        signal.signal(_SIGNAL, previous_handler)
        if alarm.signal_count > _PLAIN_SIGNALS:
            sys.settrace(previous_tracer)


def _can_handle_signal() -> bool:
    """Return whether we can install a handler for the time limit's signal, and restore the old one later.

    That needs the main thread, and an old handler that was not set by C code.
    """
    return threading.current_thread() is threading.main_thread() and signal.getsignal(_SIGNAL) is not None


def _signal_main_thread() -> None:
    thread_id = threading.main_thread().ident
    if hasattr(signal, "pthread_kill") and thread_id is not None:
        signal.pthread_kill(thread_id, _SIGNAL)
    else:
        signal.raise_signal(_SIGNAL)


def _silence_current_task() -> None:
    """Keep asyncio from logging "Task exception was never retrieved" for the task that gets our error."""

    def retrieve_exception(task: asyncio.Task[object]) -> None:
        if not task.cancelled():
            task.exception()

    with contextlib.suppress(RuntimeError):  # No event loop is running.
        if current := asyncio.current_task():
            current.add_done_callback(retrieve_exception)


class _Alarm:
    """Raises `error` in the main thread after `limit_s`, repeatedly, until `has_run_ended` is set."""

    def __init__(self, limit_s: float, error: type[TookTooLong]) -> None:
        self._limit_s = limit_s
        self._error = error
        self._text = f"the run has not ended within {limit_s:.3g} s"
        self._last_event = ""
        self.has_run_ended = threading.Event()
        self.signal_count = 0

    def watch(self, on_timeout: Callable[[str], object], excused_s: Callable[[], float]) -> None:
        """In another thread, wait for the limit, then send signals and call `on_timeout` once."""
        _wait_for_limit(self.has_run_ended, self._limit_s, excused_s)
        while not self.has_run_ended.is_set():
            self.signal_count += 1
            _signal_main_thread()
            if self.signal_count == 1:
                on_timeout(self._text)
            self.has_run_ended.wait(_AGAIN_S)

    def handle_signal(self, number: int, frame: FrameType | None) -> None:
        """Raise the error in the interrupted code, if the signal is ours and it is safe to raise there."""
        if self.signal_count == 0 or self.has_run_ended.is_set() or frame is None:
            return
        if str(frame.f_globals.get("__name__")).startswith(_PLUMBING):
            return
        if self.signal_count > _PLAIN_SIGNALS:
            self._trace_user_frames(frame)
        _silence_current_task()
        raise self._error(self._text)

    def _trace_user_frames(self, frame: FrameType | None) -> None:
        """Set `_raise_after_except` as the trace function of the project's frames on this stack.

        This stops a test that catches every exception, including our timeout.
        """
        sys.settrace(lambda *_: None)  # Without a global trace function, Python calls none of a frame.
        while frame is not None:
            if PROJECT.file_of(frame).is_project_code:
                frame.f_trace = self._raise_after_except
            frame = frame.f_back

    def _raise_after_except(self, frame: FrameType, event: str, argument: object) -> Any:
        """Trace a frame, and raise the error again once the `except` clause that caught it has ended."""
        # An exception at the start of an `except` clause would stay the context of all later ones.
        follows_line = event == "line" and self._last_event == "line"
        is_in_except_clause = isinstance(sys.exception(), TookTooLong)
        self._last_event = event
        if follows_line and not is_in_except_clause and not self.has_run_ended.is_set():
            raise self._error(self._text)
        return self._raise_after_except
