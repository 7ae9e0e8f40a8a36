"""The one pause of the garbage collector, and the frames of other threads, which need it."""

from __future__ import annotations

import _thread
import contextlib
import gc
import os
import sys
from typing import Final

IS_CPYTHON: Final = sys.implementation.name == "cpython"
CRASHES_WITH_PROFILER: Final = sys.version_info < (3, 11, 3)
"""With a profile function, `gc` may read freed objects in a running generator (CPython gh-101975)."""


class _Pause:
    """A context without automatic collections in any thread. It lasts until its last holder leaves."""

    def __init__(self) -> None:
        self._lock = _thread.RLock()
        self.holders = 0
        self.saved_threshold = 0

    def __enter__(self) -> None:
        with self._lock:
            self.holders += 1
            # With `gc.disable`, we could not tell whether the user has called it, too.
            if IS_CPYTHON and (threshold := gc.get_threshold()[0]):
                self.saved_threshold = threshold
                gc.set_threshold(0)

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self.holders = max(self.holders - 1, 0)
            if not self.holders and (threshold := self.saved_threshold):
                self.saved_threshold = 0
                if not gc.get_threshold()[0]:  # Otherwise the user has set a new one.
                    gc.set_threshold(threshold)

    def end_after_fork(self) -> None:
        """End the pause in a child process, which lacks the threads that hold it."""
        self._lock, self.holders = _thread.RLock(), 0
        self.__exit__()


PAUSE: Final = _Pause()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=PAUSE.end_after_fork)


current_frames: Final = sys._current_frames
"""Returns the innermost frame of each thread, by its ID. Use it inside `reading_other_threads`."""


def reading_other_threads() -> contextlib.AbstractContextManager[None]:
    """A context in which it is safe to read the frames of other threads.

    On Python 3.11, `f_back`, `f_locals` and `cr_frame` allocate an object while they point into a stack. If
    that starts a collection, its finalizers let the thread return from the frame, and the process crashes.
    """
    return PAUSE if sys.version_info < (3, 12) else contextlib.nullcontext()
