"""Notices when the heap or the number of open files has grown enough to justify a full collection."""

from __future__ import annotations

import operator
import os
import sys
from collections.abc import Callable
from time import thread_time
from typing import Final

from pyredis_cluster.interpreter import real_time

_GROWTH_FACTOR: Final = 1.25
"""As in Python's own rule for full collections, it keeps their total cost linear in the size of the heap."""
_MIN_GROWTH_BLOCKS: Final = 200_000
_MIN_GROWTH_BYTES: Final = 32 << 20
_MAX_TIME_SHARE: Final = 0.005
"""The share of time that measuring the heap may take. One measurement is O(size of the heap)."""
_FILE_MARKS: Final = 8
"""Open files are counted in steps of the process's limit divided by this number."""
_count_blocks: Final[Callable[[], int]] = getattr(sys, "getallocatedblocks", lambda: 0)
"""Returns the number of Python's allocations, in which a large string counts only once. 0 on PyPy."""


class Growth:
    """Compares the size of the heap and the number of open files with those at the last `reset`."""

    def __init__(self) -> None:
        self._count_bytes = _find_malloc_counter()
        self._next_measurement_s = 0.0
        self.reset()

    def reset(self) -> None:
        """Measure growth from now on."""
        self._max_blocks = _add_headroom(_count_blocks(), _MIN_GROWTH_BLOCKS)
        self._max_bytes = _add_headroom(self._count_bytes(), _MIN_GROWTH_BYTES)
        self._file_marks = _count_file_marks()

    def is_large(self) -> bool:
        """Return whether open files have reached a further mark, or the heap has grown by a quarter."""
        if _count_file_marks() > self._file_marks:
            return True
        if real_time.monotonic() < self._next_measurement_s:
            return False
        start_s = thread_time()
        has_grown = _count_blocks() > self._max_blocks or self._count_bytes() > self._max_bytes
        self._next_measurement_s = real_time.monotonic() + (thread_time() - start_s) / _MAX_TIME_SHARE
        return has_grown


def _add_headroom(size: int, min_growth: int) -> float:
    return max(size * _GROWTH_FACTOR, size + min_growth)


def _find_malloc_counter() -> Callable[[], int]:
    """Return a function that gives the bytes in use from `malloc`, or always 0 without glibc 2.33 or later.

    The resident size is no substitute. It seldom shrinks after a collection, so each limit would be higher
    than the last.
    """
    if sys.platform != "linux":
        return lambda: 0
    try:
        import ctypes

        mallinfo2 = ctypes.PyDLL(None).mallinfo2
    except (ImportError, OSError, AttributeError):
        return lambda: 0

    class MallocInfo(ctypes.Structure):
        _fields_ = (("numbers", ctypes.c_size_t * 10),)

    mallinfo2.argtypes, mallinfo2.restype = (), MallocInfo
    # The fifth number is the memory in separate mappings, and the eighth that in the heaps.
    return lambda: sum(operator.itemgetter(4, 7)(mallinfo2().numbers))


def _count_file_marks() -> int:
    """Return how many of a few evenly spaced file descriptors are open. 0 on Windows.

    A new file gets the lowest free descriptor, so this estimates the open files without listing them.
    """
    if not hasattr(os, "sysconf"):
        return 0
    limit = os.sysconf("SC_OPEN_MAX")
    return sum(_is_open(limit * mark // _FILE_MARKS) for mark in range(1, _FILE_MARKS))


def _is_open(descriptor: int) -> bool:
    try:
        os.get_inheritable(descriptor)
    except (OSError, OverflowError):
        return False
    return True
