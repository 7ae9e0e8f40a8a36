"""Clocks and timers that stay real while a test uses freezegun, time-machine or mocks."""

from __future__ import annotations

import asyncio
import contextlib
import importlib.util
import sys
from collections.abc import Callable
from functools import partial
from importlib.machinery import BuiltinImporter, ModuleSpec
from types import SimpleNamespace
from typing import Any, Final, Protocol

from pyredis_cluster.interpreter.threads import Flag, call_in_thread, start_thread, unpatched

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

    async def getaddrinfo(self, host: Any, port: Any, **options: Any) -> Any:
        """Look up an address without the loop's thread pool, whose threads gevent turns into greenlets."""
        look_up = partial(unpatched("socket", "getaddrinfo"), host, port, **options)
        return await asyncio.wrap_future(call_in_thread(look_up, "pyredis-cluster resolver"), loop=self)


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
    cancelled = Flag()

    def ring() -> None:
        if not cancelled.wait(delay_s):
            with contextlib.suppress(RuntimeError):  # the loop is closed
                loop.call_soon_threadsafe(callback)

    start_thread(ring, "pyredis-cluster timer")
    return SimpleNamespace(cancel=cancelled.set)


async def sleep(delay_s: float) -> None:
    """Like `asyncio.sleep`, but it also ends under freezegun."""
    over = asyncio.Event()
    timer = call_later(asyncio.events.get_running_loop(), delay_s, over.set)
    try:
        await over.wait()
    finally:
        timer.cancel()
