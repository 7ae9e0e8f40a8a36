"""Prevents the finalizers (`__del__`) of a test's objects from running in the middle of server code.

The garbage collector runs in whichever thread allocates an object, and calls `__del__` there. If a finalizer
interrupts server code and sends a Redis command, it waits forever for the reply. Turning the collector off
would change a setting that the test's threads see. So a collection that begins in server code does run, but
finds no garbage: a gc callback keeps a reference to every object until the collection is over. A later
collection in another thread frees the garbage.

No other thread may run while these references exist. It could create new garbage, or find an unexpected
reference to a tuple that it is still building. Python switches threads only in Python code: when a function
or loop begins, and after a call. So the last callback before the collection takes the references, and the
first callback after it, which is a C function, drops them. An audit hook is Python code, too. Ours is muted
while the references are taken; another library's hook cannot be.
"""

from __future__ import annotations

import asyncio
import gc
import operator
import sys
from collections.abc import Callable, Iterator
from itertools import chain, repeat
from types import FunctionType, MethodType
from typing import Final

from pyredis_cluster.server import real_time
from pyredis_cluster.server.audit_hook import AUDIT_HOOK, MUTED

_CALLBACKS: Final[list[object]] = getattr(gc, "callbacks", [])  # PyPy has none.
_OLDEST_GENERATION: Final = 2
_COLLECTION_DELAY_S: Final = 0.5
"""The delay before a full collection, which stops all threads. It lets the servers answer their clients."""
_GROWTH: Final = 1.25
"""The factor by which memory must grow before the next full collection, as in Python's own rule."""


class _PerThreadCallback(real_time.ThreadLocal):
    """An entry of `gc.callbacks` that calls a different hook in each thread, chosen by `next_hook`.

    The default hook, `operator.is_`, has no effect and runs no Python code. In Python code, an exception from
    a signal handler would be lost, and another thread could call `gc.collect`, which does nothing during a
    collection.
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
        self._callback = _PerThreadCallback()
        self._held_objects: dict[str, object] = {}
        self._release_objects = self._held_objects.__setitem__
        """A gc callback in C. Called with ("stop", info), it overwrites `_held_objects["stop"]`."""
        self._live_blocks = 0
        """The number of allocated memory blocks after our last full collection."""
        self._is_collecting = False
        self._join_collector: Callable[[], object] = lambda: None

    def __enter__(self) -> FinalizerGuard:
        _CALLBACKS.insert(0, self._release_objects)
        _CALLBACKS.append(self._callback)
        return self

    def __exit__(self, *_: object) -> None:
        for callback in (self._callback, self._release_objects):
            while callback in _CALLBACKS:
                _CALLBACKS.remove(callback)
        self._join_collector()

    def enter(self) -> None:
        """Keep the garbage collector from freeing objects in this thread, until `leave`."""
        self._callback.next_hook = repeat(self._hold_objects).__next__

    def leave(self) -> None:
        """Let the garbage collector free objects in this thread again."""
        self._callback.next_hook = _PerThreadCallback.next_hook

    def _hold_objects(self, phase: str, info: dict[str, int]) -> None:
        """Before a collection in server code, reference all objects, so that none is finalized here.

        This is a gc callback. If memory has grown enough, it also schedules a full collection in another
        thread.
        """
        if phase != "start" or self._release_objects not in _CALLBACKS:
            return
        if isinstance(sys.getprofile() or sys._getframe().f_trace, FunctionType | MethodType):
            return  # A debugger or profiler would run Python code while the objects are held.
        # The collector of Python 3.14.0 has no third threshold, and looks at some old objects every time.
        oldest = info["generation"] if gc.get_threshold()[_OLDEST_GENERATION] else _OLDEST_GENERATION
        is_full_collection = oldest == _OLDEST_GENERATION
        is_due = is_full_collection and sys.getallocatedblocks() >= _GROWTH * self._live_blocks
        if is_due and not self._is_collecting:
            self._is_collecting = True
            self._loop.call_soon_threadsafe(
                self._loop.call_later, _COLLECTION_DELAY_S, self._collect_in_new_thread
            )
        objects = _objects_up_to(oldest)
        # The next call is for the phase "stop", in which no Python code should run. Later calls come here.
        skipping_stop = chain([operator.is_], repeat(self._hold_objects)).__next__
        # Our two callbacks must be first and last, but other libraries may have added theirs. Python is
        # iterating over the list right now, so after either repair it calls this method again.
        if _CALLBACKS[0] is not self._release_objects:
            _CALLBACKS.insert(0, self._release_objects)
        elif _CALLBACKS[-1] is not self._callback:
            _CALLBACKS[_CALLBACKS.index(self._callback)] = self._release_objects
            _CALLBACKS.append(self._callback)
        else:
            self._callback.next_hook = skipping_stop
            try:
                AUDIT_HOOK.handler = MUTED  # Each call of `gc.get_objects` is an audit event.
                (self._held_objects["stop"],) = objects  # Unlike a call, unpacking cannot switch threads.
            finally:
                del AUDIT_HOOK.handler

    def _collect_in_new_thread(self) -> None:
        """Run a full garbage collection in a new thread, because the test's threads may all be waiting."""

        def collect() -> None:
            gc.collect()
            self._live_blocks, self._is_collecting = sys.getallocatedblocks(), False

        self._join_collector = real_time.start_thread(collect, "pyredis-cluster collector")


def _objects_up_to(generation: int) -> Iterator[list[object]]:
    """Return an iterator with one item: the list of all objects in this generation and the younger ones.

    The list is built lazily by C code, and does not contain itself.

    The order matters. The collector reads this list from the end, and finalizes the garbage in the order in
    which it finds it. It must find the oldest objects first, so that a client is finalized before its socket,
    which would otherwise warn that it is still open.
    """
    objects = map(gc.get_objects, [generation])
    for younger in reversed(range(generation)):
        objects = map(operator.add, objects, map(gc.get_objects, [younger]))
    return map(operator.itemgetter(slice(None, None, -1)), objects)
