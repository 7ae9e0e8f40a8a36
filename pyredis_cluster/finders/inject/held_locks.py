"""Lets the repetitions of an asynchronous call run while the test's own call holds a lock.

The race search pauses that call at its first request, where it may be inside `async with self.lock`. Its
repetitions would wait for that lock forever, so they get a free one in its place. They share that new lock,
so it protects them from each other just as the original would.
"""

from __future__ import annotations

import asyncio
import contextlib
import operator
import sys
import threading
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import partial
from typing import Any, Final, Literal, NamedTuple

from pyredis_cluster.finders.inject.invocations import is_application_object, is_project_module
from pyredis_cluster.finders.values import instance_dict

_DEPTH: Final = 4
"""How many attributes or items are followed from an argument or module, as in `self.store.locks[key]`."""
_MAX_ENTRIES: Final = 2000
"""A dictionary with more entries is assumed to hold data, and is skipped."""


class _WatchedLock(asyncio.Lock):
    """An `asyncio.Lock` that counts the tasks which wait for it."""

    waiting_count = 0

    async def acquire(self) -> Literal[True]:
        self.waiting_count += 1
        try:
            return await super().acquire()
        finally:
            self.waiting_count -= 1


_FACTORIES: Final[dict[type, Callable[[], object]]] = {
    type(threading.Lock()): threading.Lock,
    type(threading.RLock()): threading.RLock,
    threading.Semaphore: threading.Semaphore,
    threading.BoundedSemaphore: threading.BoundedSemaphore,
    asyncio.Lock: _WatchedLock,
    asyncio.Semaphore: asyncio.Semaphore,
    asyncio.BoundedSemaphore: asyncio.BoundedSemaphore,
}
"""For each class of lock, the function that creates a free one. A new semaphore admits one call."""


class _Place(NamedTuple):
    """An attribute or item: its `value` when it was found, and a function that assigns to it."""

    value: Any
    assign: Callable[[object], None]


class HeldLocks:
    """Finds the locks that a call has acquired since it began, and replaces them for a while.

    Create it at the start of the call. It looks in the `arguments` and in the project's modules, and follows
    dictionaries, the project's classes, and the objects of the project and of `packages`. A lock that is also
    used by another way, such as a closure, stays held there, so the repetitions hang instead of racing.
    """

    def __init__(self, arguments: Iterable[object], packages: Collection[str]) -> None:
        self._arguments = list(arguments)
        self._packages = packages
        self._held_before = {place.value for place in self._find_held_locks()}
        self._replaced: list[_Place] = []
        self._new_locks: dict[object, object] = {}
        """The current replacement of each held lock."""

    @contextlib.contextmanager
    def replace(self) -> Iterator[None]:
        """Replace the locks that the call now holds with free ones, and put them back after the block."""
        self._replaced = [place for place in self._find_held_locks() if place.value not in self._held_before]
        try:
            self.renew()
            yield
        finally:
            for place in self._replaced:
                place.assign(place.value)
            self._replaced = []

    def renew(self) -> None:
        """Inside `replace`, assign new locks again. Places that have shared a lock share its replacement."""
        self._new_locks = {place.value: _FACTORIES[type(place.value)]() for place in self._replaced}
        for place in self._replaced:
            place.assign(self._new_locks[place.value])

    def is_awaited(self) -> bool:
        """Return whether a task waits for a new `asyncio.Lock` that another task holds."""
        locks = [lock for lock in self._new_locks.values() if isinstance(lock, _WatchedLock)]
        return any(lock.locked() and lock.waiting_count > 0 for lock in locks)

    def _find_held_locks(self) -> Iterator[_Place]:
        """Yield each attribute or item whose value is a lock that cannot be acquired now."""
        modules = filter(is_project_module, list(sys.modules.values()))
        owners = [*self._arguments, *map(vars, modules)]
        visited: dict[int, object] = {}
        for _ in range(_DEPTH):
            places: list[_Place] = []
            for owner in owners:
                if id(owner) not in visited:
                    visited[id(owner)] = owner
                    places += self._places_in(owner)
            yield from (place for place in places if _is_held_lock(place.value))
            owners = [place.value for place in places]

    def _places_in(self, owner: Any) -> list[_Place]:
        """Return the items of a dictionary, or the attributes of the application's class or object."""
        if issubclass(type(owner), dict):
            if dict.__len__(owner) > _MAX_ENTRIES:
                return []
            return _list_places(dict(dict.items(owner)), partial(dict.__setitem__, owner))
        if issubclass(type(owner), type):
            if not is_project_module(sys.modules.get(str(vars(owner).get("__module__")))):
                return []
            return _list_places(dict(vars(owner)), partial(setattr, owner))
        attributes = instance_dict(owner)
        if not attributes or not is_application_object(owner, self._packages):
            return []
        return _list_places(attributes.copy(), partial(operator.setitem, attributes))


def _list_places(values: Mapping[Any, object], assign: Callable[[Any, Any], None]) -> list[_Place]:
    """Return a place for each name in `values`, except for Python's own, such as `__builtins__`."""
    places = []
    for name, value in values.items():
        is_dunder = type(name) is str and name.startswith("__")
        if not is_dunder:
            places.append(_Place(value, partial(assign, name)))
    return places


def _is_held_lock(value: Any) -> bool:
    """Return whether a value is a lock or semaphore for which a call in this thread would have to wait."""
    if not any(type(value) is lock_class for lock_class in _FACTORIES):
        return False
    if isinstance(value, asyncio.Lock | asyncio.Semaphore):
        return value.locked()
    if not value.acquire(blocking=False):
        return True
    value.release()
    return False
