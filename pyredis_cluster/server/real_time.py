"""Time and threads that stay real while a test uses freezegun, time-machine, gevent or mocks."""

from __future__ import annotations

import asyncio
import contextlib
import importlib.util
import sys
import threading
from collections.abc import Callable, Iterator
from importlib.machinery import BuiltinImporter, ModuleSpec
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Final, Protocol

_time: Final[Any] = importlib.util.module_from_spec(ModuleSpec("time", BuiltinImporter))  # type: ignore[arg-type]
"""A second instance of the module `time`, whose functions nobody has replaced, even before this import."""
BuiltinImporter.exec_module(_time)

monotonic: Final[Callable[[], float]] = _time.perf_counter  # time-machine 2 stops `monotonic` itself
perf_counter_ns: Final[Callable[[], int]] = _time.perf_counter_ns
blocking_sleep: Final[Callable[[float], None]] = _time.sleep

# time-machine changes the C function of `time_ns`, so it reaches every instance of the module.
_hatch = getattr(sys.modules.get("time_machine"), "escape_hatch", None)
_real = _hatch.time if _hatch and _hatch.is_travelling() else _time
_BEGIN_NS: Final[int] = _real.time_ns() - perf_counter_ns()

_Thread: Final[Any] = type(threading.main_thread()).__mro__[-2]
"""The class `threading.Thread`, even if a test has patched that name."""
_STACK_BYTES: Final = 16 << 20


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
    cancelled = unpatched("_thread", "allocate_lock")()
    cancelled.acquire()

    def ring() -> None:
        if not cancelled.acquire(timeout=min(max(delay_s, 0), threading.TIMEOUT_MAX)):
            with contextlib.suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(callback)

    start_thread(ring, "pyredis-cluster timer")
    return SimpleNamespace(cancel=lambda: cancelled.locked() and cancelled.release())


async def sleep(delay_s: float) -> None:
    """Like `asyncio.sleep`, but it also ends under freezegun."""
    over = asyncio.Event()
    timer = call_later(asyncio.events.get_running_loop(), delay_s, over.set)
    try:
        await over.wait()
    finally:
        timer.cancel()


def unpatched(module: str, name: str) -> Any:
    """An attribute of a module of the standard library, as it was before gevent replaced it."""
    monkey = sys.modules.get("gevent.monkey")
    return monkey.get_original(module, name) if monkey else getattr(importlib.import_module(module), name)


if TYPE_CHECKING:
    ThreadLocal = threading.local
else:
    ThreadLocal = unpatched("threading", "local")
    """The class `threading.local`, which is written in C. The one of gevent would run Python code."""


def has_real_threads() -> bool:
    """Whether `threading.Thread` is unpatched, which the thread pools of the standard library rely on."""
    return threading.Thread is _Thread and _has_real_methods()


def _has_real_methods() -> bool:
    methods = (_Thread.__init__, _Thread.start, _Thread.run, _Thread.join)
    return all(getattr(each, "__module__", "") == "threading" for each in methods)


@contextlib.contextmanager
def large_stacks() -> Iterator[None]:
    """A context in which new threads get a stack on which any command can run, also with musl's defaults."""
    set_size = unpatched("_thread", "stack_size")
    previous_bytes = set_size(_STACK_BYTES)
    try:
        yield
    finally:
        set_size(previous_bytes)


def start_thread(run: Callable[[], object], name: str) -> Callable[[], object]:
    """Call `run` in a daemon thread of the operating system. Returns a function that waits for its end.

    Under gevent, a `threading.Thread` is a greenlet, whose event loop the caller would see as its own.
    """
    monkey = sys.modules.get("gevent.monkey")
    get_hub = sys.modules["gevent"].get_hub if monkey and monkey.is_module_patched("threading") else None
    if get_hub is not None:
        get_hub()  # The first hub imports modules. Two threads that do so at once deadlock.
    elif _has_real_methods():
        thread: threading.Thread = _Thread(target=run, name=name, daemon=True)
        thread.start()
        return thread.join
    running = unpatched("_thread", "allocate_lock")()
    running.acquire()

    def run_and_release() -> None:
        try:
            run()
            if get_hub is not None:
                get_hub().destroy(destroy_loop=True)
        finally:
            running.release()

    unpatched("_thread", "start_new_thread")(run_and_release, ())
    return running.acquire  # type: ignore[no-any-return]
