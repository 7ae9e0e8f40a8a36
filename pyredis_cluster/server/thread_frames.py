"""Makes it safe to read the frames of other threads on CPython 3.11.

There, `sys._current_frames`, `f_back`, `f_locals` and `cr_frame` allocate an object while they point into a
thread's stack. The allocation can start a garbage collection, whose callbacks and finalizers let that thread
run on. If it returns from the frame meanwhile, the process crashes. Later versions collect only between
bytecode instructions.
"""

from __future__ import annotations

import contextlib
import gc
import sys
from collections.abc import Iterator
from typing import Final

_COLLECTS_IN_ALLOCATIONS: Final = sys.implementation.name == "cpython" and sys.version_info < (3, 12)


@contextlib.contextmanager
def reading_other_threads() -> Iterator[None]:
    """Pause automatic garbage collections during the block, if they could crash it."""
    # With `gc.disable`, we could not tell whether another thread has called it, too.
    threshold = gc.get_threshold()[0] if _COLLECTS_IN_ALLOCATIONS else 0
    try:
        if threshold:
            gc.set_threshold(0)
        yield
    finally:
        if threshold and gc.get_threshold()[0] == 0:
            gc.set_threshold(threshold)
