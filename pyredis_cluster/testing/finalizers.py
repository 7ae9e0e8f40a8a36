"""Keeps the finalizers of a test's objects out of the servers' code.

The garbage collector runs in whichever thread allocates an object, and calls `__del__` there. If that sends a
command while the servers' code is interrupted, it waits forever. Turning the collector off would change a
setting that the test's threads see. So a collection that begins in the servers' code runs, but finds nothing:
a callback holds all objects until it is over. A later collection in another thread frees them.

No other thread may run while they are held. It would make new garbage, or find a reference too many on a
tuple that it is building. Python changes threads only in Python code, when a function or loop begins and
after a call. So the last callback before the collection takes the objects, and the first one after it, which
is a function in C, lets them go.
"""

from __future__ import annotations

import asyncio
import gc
import operator
import sys
from collections.abc import Callable, Iterator
from itertools import chain, repeat
from types import FunctionType, MethodType
from typing import TYPE_CHECKING, Final

from pyredis_cluster.server import real_time

if TYPE_CHECKING:
    from threading import local as _ThreadLocal  # noqa: N812
else:
    _ThreadLocal = real_time.unpatched("threading", "local")

_CALLBACKS: Final[list[object]] = getattr(gc, "callbacks", [])  # PyPy has none.
_OLDEST: Final = 2
_RESPITE_S: Final = 0.5
"""The servers answer their clients between two full collections, each of which stops all threads."""
_GROWTH: Final = 1.25
"""By how much the memory must have grown before all objects are collected again, as in Python's own rule."""


class _Callback(_ThreadLocal):
    """An entry of `gc.callbacks` that calls a different hook in each thread, as given by `next_hook`.

    By default it runs no Python code. In Python code, an exception from a signal handler would be lost, and
    another thread could call `gc.collect`, which does nothing during a collection.
    """

    next_hook: Callable[[], Callable[[str, dict[str, int]], object]] = repeat(operator.is_).__next__
    __call__ = property(operator.methodcaller("next_hook"))


class FinalizerGuard:
    """Keeps the garbage collector from running finalizers (`__del__`) in the middle of server code.

    Use it as a context manager. Within it, a thread calls `enter` before it runs server code, and `leave`
    afterwards. `loop` is the servers' event loop.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._callback = _Callback()
        self._held: dict[str, object] = {}
        self._release = self._held.__setitem__
        """As a callback, it overwrites what is held under the name of the phase."""
        self._live_blocks = 0
        self._is_collecting = False
        self._join: Callable[[], object] = lambda: None

    def __enter__(self) -> FinalizerGuard:
        _CALLBACKS.insert(0, self._release)
        _CALLBACKS.append(self._callback)
        return self

    def __exit__(self, *_: object) -> None:
        for callback in (self._callback, self._release):
            while callback in _CALLBACKS:
                _CALLBACKS.remove(callback)
        self._join()

    def enter(self) -> None:
        """Keep the garbage collector from freeing objects in this thread, until `leave`."""
        self._callback.next_hook = repeat(self._hold_objects).__next__

    def leave(self) -> None:
        """Let the garbage collector free objects in this thread again."""
        self._callback.next_hook = _Callback.next_hook

    def _hold_objects(self, phase: str, info: dict[str, int]) -> None:
        """Before a collection in server code, reference all objects, so that none is finalized here."""
        if phase != "start" or self._release not in _CALLBACKS:
            return
        if isinstance(sys.getprofile() or sys._getframe().f_trace, FunctionType | MethodType):
            return  # A debugger or profiler would run Python code while the objects are held.
        # The collector of Python 3.14.0 has no third threshold, and looks at some old objects every time.
        oldest = info["generation"] if gc.get_threshold()[_OLDEST] else _OLDEST
        is_due = oldest == _OLDEST and sys.getallocatedblocks() >= _GROWTH * self._live_blocks
        if is_due and not self._is_collecting:
            self._is_collecting = True
            self._loop.call_soon_threadsafe(self._loop.call_later, _RESPITE_S, self._collect_in_new_thread)
        objects, skipping_stop = (
            _objects_up_to(oldest),
            chain([operator.is_], repeat(self._hold_objects)).__next__,
        )
        # Others may have added callbacks. Python is going through the list, and after either change of it
        # comes to this one again.
        if _CALLBACKS[0] is not self._release:
            _CALLBACKS.insert(0, self._release)
        elif _CALLBACKS[-1] is not self._callback:
            _CALLBACKS[_CALLBACKS.index(self._callback)] = self._release
            _CALLBACKS.append(self._callback)
        else:
            self._callback.next_hook = skipping_stop
            (self._held["stop"],) = objects  # Unpacking is no call.

    def _collect_in_new_thread(self) -> None:
        """Free the garbage in a new thread. The test's own threads may all be waiting."""

        def collect() -> None:
            gc.collect()
            self._live_blocks, self._is_collecting = sys.getallocatedblocks(), False

        self._join = real_time.start_thread(collect, "pyredis-cluster collector")


def _objects_up_to(generation: int) -> Iterator[list[object]]:
    """Yield one list of all objects in this generation and the younger ones.

    The list is built lazily by C code, and does not contain itself.

    The collector sorts the garbage as it finds it in this list, from the end. The oldest objects must stay
    first, so that a client is finalized before its socket, which would warn that it is still open.
    """
    objects = map(gc.get_objects, [generation])
    for younger in reversed(range(generation)):
        objects = map(operator.add, objects, map(gc.get_objects, [younger]))
    return map(operator.itemgetter(slice(None, None, -1)), objects)
