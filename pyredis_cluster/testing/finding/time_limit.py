"""Ends a run in the main thread that takes too long, whatever the test does with signals and exceptions."""

from __future__ import annotations

import contextlib
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any, Final

from pyredis_cluster.finders.callers import line_of
from pyredis_cluster.finders.record.failures import TookTooLong

if sys.platform == "win32":
    _SIGNAL: Final = signal.SIGBREAK
else:
    _SIGNAL: Final = signal.SIGURG
    """Workers handle SIGINT and SIGTERM themselves, and pytest-timeout needs SIGALRM."""
_AGAIN_S: Final = 0.5
_LEAST_S: Final = 0.1
"""An earlier signal could arrive before the context has been entered."""
_PLUMBING: Final = (__name__, "contextlib", "pluggy", "_pytest.fixtures", "_pytest.runner")
"""The modules in which an exception would skip the end of a `with` block, a hook or a fixture."""


class FixtureTookTooLongError(TookTooLong, Exception):
    """After any other BaseException, pytest would not tear down the remaining fixtures."""


def _wait_for_limit(is_over: threading.Event, limit_s: float, excused_s: Callable[[], float]) -> None:
    granted_s = 0.0
    wait_s = max(limit_s, _LEAST_S)
    while wait_s >= _LEAST_S and not is_over.wait(wait_s):
        wait_s = min(excused_s(), 2 * limit_s) - granted_s
        granted_s += wait_s


@contextlib.contextmanager
def ended_after(
    limit_s: float | None,
    late: Callable[[str], object],
    error: type[TookTooLong] = TookTooLong,
    *,
    excused_s: Callable[[], float] = lambda: 0,
) -> Iterator[None]:
    """A context in which the main thread gets `error` after `limit_s`, and then again until it has left.

    `late` is called once, in another thread, with the text of the error. There is no limit in other threads.
    The time that `excused_s` returns does not count, up to twice the limit.
    """
    main = threading.main_thread()
    if limit_s is None or threading.current_thread() is not main or signal.getsignal(_SIGNAL) is None:
        yield
        return
    is_over, text, tracer = threading.Event(), f"the run has not ended within {limit_s:.3g} s", sys.gettrace()
    count, last_event = 0, ""

    def watch() -> None:
        nonlocal count
        _wait_for_limit(is_over, limit_s, excused_s)
        while not is_over.is_set():
            count += 1
            if hasattr(signal, "pthread_kill") and main.ident is not None:
                signal.pthread_kill(main.ident, _SIGNAL)
            else:
                signal.raise_signal(_SIGNAL)
            if count == 1:
                late(text)
            is_over.wait(_AGAIN_S)

    def raise_when_caught(frame: FrameType, event: str, argument: object) -> Any:
        nonlocal last_event
        # An exception at the start of an `except` clause would stay the context of all later ones.
        is_past = event == last_event == "line" and not isinstance(sys.exception(), TookTooLong)
        last_event = event
        if is_past and not is_over.is_set():
            raise error(text)
        return raise_when_caught

    def interrupted(number: int, frame: FrameType | None) -> None:
        if not count or is_over.is_set() or frame is None:
            return
        if str(frame.f_globals.get("__name__")).startswith(_PLUMBING):
            return
        if count > 2:
            # A loop catches even BaseException. Raise once more at the first line after its `except` clause.
            sys.settrace(lambda *_: None)
            while frame is not None:
                if line_of([(frame, 0)]):
                    frame.f_trace = raise_when_caught
                frame = frame.f_back
        raise error(text)

    watcher = threading.Thread(target=watch, name="pyredis-cluster time limit", daemon=True)
    before = signal.signal(_SIGNAL, interrupted)
    watcher.start()
    try:
        yield
    finally:
        is_over.set()
        watcher.join()
        signal.signal(_SIGNAL, before)
        if count > 2:
            sys.settrace(tracer)
