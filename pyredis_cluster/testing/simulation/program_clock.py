"""Patches the module `time`, so that a program in virtual time reads the virtual clock.

Clients measure timeouts, retries and the age of their data by `time.monotonic()` or `time.time()`. While a
`ProgramLoop` runs, both return its time; other threads, and code outside the loop, get the real time.
"""

from __future__ import annotations

import contextlib
import functools
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from pyredis_cluster.testing.loops import current_loop
from pyredis_cluster.testing.simulation.program_loop import ProgramLoop

_VIRTUAL_READERS: Final[dict[str, Callable[[ProgramLoop], float]]] = {
    "monotonic": lambda loop: loop.time(),
    "monotonic_ns": lambda loop: int(loop.time() * 1e9),
    "time": lambda loop: loop.clock.unix_ns() / 1e9,
    "time_ns": lambda loop: loop.clock.unix_ns(),
}


def _make_clock_function(
    real: Callable[[], float], virtual: Callable[[ProgramLoop], float]
) -> Callable[[], float]:
    """Return a function that reads the running `ProgramLoop`'s clock, or `real()` if none runs."""

    @functools.wraps(real)
    def read() -> float:
        loop = current_loop()
        return virtual(loop) if isinstance(loop, ProgramLoop) else real()

    # Like the built-in function, it must not become a method in a class with `clock = time.monotonic`.
    return staticmethod(read)


def _replace_functions(old: Mapping[str, object], new: Mapping[str, object]) -> None:
    """Replace each function in `old` with the one of the same name in `new`, wherever it is imported.

    That is in `time`, and in modules that have used `from time import …`. The rest of the standard library is
    skipped, because `threading` and `queue` must wait in real time.
    """
    for module_name, module in list(sys.modules.items()):
        if module is time or module_name.partition(".")[0] not in sys.stdlib_module_names:
            # `getattr` could trigger a lazy import.
            namespace = getattr(module, "__dict__", {})
            for name, function in old.items():
                if namespace.get(name) is function:
                    setattr(module, name, new[name])


class _VirtualClockPatch:
    """Replaces the clock functions of `time` for as long as any program runs in virtual time.

    Several programs may run at once, in different threads. The first installs the patch, and the last removes
    it.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._program_count = 0
        self._real: dict[str, Any] = {}
        self._virtual: dict[str, Any] = {}

    @contextlib.contextmanager
    def __call__(self) -> Iterator[None]:
        with self._lock:
            self._program_count += 1
            if self._program_count == 1:
                self._real = {name: getattr(time, name) for name in _VIRTUAL_READERS}
                self._virtual = {
                    name: _make_clock_function(self._real[name], _VIRTUAL_READERS[name])
                    for name in _VIRTUAL_READERS
                }
                _replace_functions(self._real, self._virtual)
        try:
            yield
        finally:
            with self._lock:
                self._program_count -= 1
                if not self._program_count:
                    _replace_functions(self._virtual, self._real)


virtual_clock_functions: Final = _VirtualClockPatch()
"""Call this for a context in which the functions of `time` return the time of the running `ProgramLoop`."""
