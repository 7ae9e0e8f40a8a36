"""The functions of the module `time`, as programs in virtual time see them.

Clients measure timeouts, retries and the age of their data by `time.monotonic()` or `time.time()`. While a
`ProgramLoop` runs, both return its time; other threads, and code outside the loop, get the real time.
"""

from __future__ import annotations

import asyncio
import contextlib
import sys
import threading
import time
from collections.abc import Callable, Iterator
from types import ModuleType
from typing import Any, Final, TypeVar

from pyredis_cluster.testing.simulation.program_loop import ProgramLoop

_T = TypeVar("_T", int, float)


def _replacement(real: Callable[[], _T], virtual: Callable[[ProgramLoop], _T]) -> Callable[[], _T]:
    """A function that returns the time of the running `ProgramLoop`, or the real time if none runs.

    `virtual` reads the time of a loop, and `real` is the function that is replaced.
    """

    def read() -> _T:
        loop = asyncio._get_running_loop()
        return virtual(loop) if isinstance(loop, ProgramLoop) else real()

    read.__name__ = read.__qualname__ = real.__name__
    read.__doc__ = real.__doc__
    return read


_REPLACEMENTS: Final[dict[str, tuple[Callable[[], Any], Callable[[], Any]]]] = {
    name: (real, _replacement(real, virtual))
    for name, real, virtual in (
        ("monotonic", time.monotonic, lambda loop: loop.time()),
        ("monotonic_ns", time.monotonic_ns, lambda loop: int(loop.time() * 1e9)),
        ("time", time.time, lambda loop: loop.clock.unix_ns() / 1e9),
        ("time_ns", time.time_ns, lambda loop: loop.clock.unix_ns()),
    )
}
"""The real function and its replacement, by the name that both have in the module `time`."""


class _Installation:
    """Replaces functions of `time` while at least one program runs in virtual time.

    Several programs may run at the same time, each in its own thread.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._runs = 0
        self._patched: list[tuple[ModuleType, str]] = []

    def begin(self) -> None:
        """Called before a program runs: replace the functions, unless that is done already."""
        with self._lock:
            self._runs += 1
            if self._runs == 1:
                self._patched = list(_places())
                for module, name in self._patched:
                    setattr(module, name, _REPLACEMENTS[name][1])

    def end(self) -> None:
        """Called after a program has run: restore the functions, unless another program still runs."""
        with self._lock:
            self._runs -= 1
            if not self._runs:
                for module, name in self._patched:
                    setattr(module, name, _REPLACEMENTS[name][0])


def _places() -> Iterator[tuple[ModuleType, str]]:
    """Find the functions to replace: those in `time`, and those that a module has by `from time import …`.

    Yields the module and the name of each function. Other modules of the standard library are left out, since
    `threading` and `queue` wait for threads in real time.
    """
    for module_name, module in list(sys.modules.items()):
        if module is time or module_name.partition(".")[0] not in sys.stdlib_module_names:
            # Search the module's `__dict__` for the time functions, because `getattr` could trigger a lazy
            # import.
            names = getattr(module, "__dict__", {})
            for name, (real, _) in _REPLACEMENTS.items():
                if names.get(name) is real:
                    yield module, name


_INSTALLATION: Final = _Installation()


@contextlib.contextmanager
def virtual_clock_functions() -> Iterator[None]:
    """A context in which the functions of the module `time` return the time of the running `ProgramLoop`."""
    _INSTALLATION.begin()
    try:
        yield
    finally:
        _INSTALLATION.end()
