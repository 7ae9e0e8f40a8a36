"""The functions of the module `time`, as programs in virtual time see them.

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

_VIRTUAL: Final[dict[str, Callable[[ProgramLoop], float]]] = {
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
    """Replace functions in `time`, and in the modules that have them by `from time import …`.

    Other modules of the standard library are left out, since `threading` and `queue` wait in real time.
    """
    for module_name, module in list(sys.modules.items()):
        if module is time or module_name.partition(".")[0] not in sys.stdlib_module_names:
            # `getattr` could trigger a lazy import.
            names = getattr(module, "__dict__", {})
            for name, function in old.items():
                if names.get(name) is function:
                    setattr(module, name, new[name])


class _VirtualClockPatch:
    """Replaces functions of `time` while programs run in virtual time, each in its own thread."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._runs = 0
        self._real: dict[str, Any] = {}
        self._virtual: dict[str, Any] = {}

    @contextlib.contextmanager
    def __call__(self) -> Iterator[None]:
        with self._lock:
            self._runs += 1
            if self._runs == 1:
                self._real = {name: getattr(time, name) for name in _VIRTUAL}
                self._virtual = {
                    name: _make_clock_function(self._real[name], _VIRTUAL[name]) for name in _VIRTUAL
                }
                _replace_functions(self._real, self._virtual)
        try:
            yield
        finally:
            with self._lock:
                self._runs -= 1
                if not self._runs:
                    _replace_functions(self._virtual, self._real)


virtual_clock_functions: Final = _VirtualClockPatch()
"""Makes a context in which the functions of `time` return the time of the running `ProgramLoop`."""
