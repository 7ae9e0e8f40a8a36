"""Time and threads that stay real while a test uses freezegun, time-machine or gevent."""

from __future__ import annotations

import asyncio
import contextlib
import importlib.util
import sys
import threading
from collections.abc import Callable
from importlib.machinery import BuiltinImporter, ModuleSpec
from typing import Any, Final, Protocol

_time: Final[Any] = importlib.util.module_from_spec(ModuleSpec("time", BuiltinImporter))  # type: ignore[arg-type]
"""A second instance of the module `time`, whose functions nobody has replaced, even before this import."""
BuiltinImporter.exec_module(_time)

monotonic: Final[Callable[[], float]] = _time.perf_counter  # time-machine 2 stops `monotonic` itself
perf_counter_ns: Final[Callable[[], int]] = _time.perf_counter_ns

# time-machine changes the C function of `time_ns`, so it reaches every instance of the module.
_hatch = getattr(sys.modules.get("time_machine"), "escape_hatch", None)
_real = _hatch.time if _hatch and _hatch.is_travelling() else _time
_BEGIN_NS: Final[int] = _real.time_ns() - perf_counter_ns()


def unix_ns() -> int:
    """The real time in nanoseconds since 1970."""
    return _BEGIN_NS + perf_counter_ns() if "time_machine" in sys.modules else _time.time_ns()


if sys.platform == "win32":
    _DefaultLoop = asyncio.ProactorEventLoop
else:
    _DefaultLoop = asyncio.SelectorEventLoop


class RealTimeLoop(_DefaultLoop):
    """The usual event loop of this platform, with a clock that cannot be frozen."""

    time = staticmethod(monotonic)


class Cancellable(Protocol):
    """A timer."""

    def cancel(self) -> None:
        """Do not call the callback."""


def call_later(loop: asyncio.AbstractEventLoop, delay_s: float, callback: Callable[[], None]) -> Cancellable:
    """Call `callback` in `loop` after `delay_s`, even under freezegun, where `cancel` may come too late."""
    may_freeze = "freezegun" in sys.modules or hasattr(sys.modules.get("_time_machine"), "original_monotonic")
    if not may_freeze or type(loop).time is not asyncio.BaseEventLoop.time:
        return loop.call_later(delay_s, callback)

    # freezegun and time-machine 2 can stop the timers of the test's own loop, even those already set.
    def ring() -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(callback)

    timer = threading.Timer(min(delay_s, threading.TIMEOUT_MAX), ring)
    timer.daemon = True
    timer.start()
    return timer


async def sleep(delay_s: float) -> None:
    """Like `asyncio.sleep`, but it also ends under freezegun."""
    over = asyncio.Event()
    timer = call_later(asyncio.get_running_loop(), delay_s, over.set)
    try:
        await over.wait()
    finally:
        timer.cancel()


def unpatched(module: str, name: str) -> Any:
    """An attribute of a module of the standard library, as it was before gevent replaced it."""
    monkey = sys.modules.get("gevent.monkey")
    return monkey.get_original(module, name) if monkey else getattr(importlib.import_module(module), name)


def start_thread(run: Callable[[], None], name: str) -> Callable[[], object]:
    """Call `run` in a daemon thread of the operating system. Returns a function that waits for its end.

    Under gevent, a `threading.Thread` is a greenlet, whose event loop the caller would see as its own.
    """
    monkey = sys.modules.get("gevent.monkey")
    if monkey is None or not monkey.is_module_patched("threading"):
        thread = threading.Thread(target=run, name=name, daemon=True)
        thread.start()
        return thread.join
    get_hub = sys.modules["gevent"].get_hub
    get_hub()  # The first hub imports modules. Two threads that do so at once deadlock.
    start, new_lock = monkey.get_original("_thread", ("start_new_thread", "allocate_lock"))
    running = new_lock()
    running.acquire()

    def run_with_hub() -> None:
        try:
            run()
            get_hub().destroy(destroy_loop=True)
        finally:
            running.release()

    start(run_with_hub, ())
    return running.acquire  # type: ignore[no-any-return]
