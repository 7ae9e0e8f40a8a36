"""Measures how long writes to files take."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyredis_cluster.system import File


class WriteTimer:
    """Measures the time spent writing to the files that `timed` wraps. `elapsed_ns` is the total."""

    def __init__(self, monotonic_ns: Callable[[], int]) -> None:
        self.monotonic_ns = monotonic_ns
        self.elapsed_ns = 0

    def timed(self, file: File) -> File:
        """Returns a wrapper of `file` that measures its writes."""
        return _TimedFile(file, self)


class _TimedFile:
    def __init__(self, file: File, timer: WriteTimer) -> None:
        self._write = file.write
        self._timer = timer
        self.size = file.size
        self.truncate = file.truncate
        self.sync = file.sync
        self.sync_soon = file.sync_soon
        self.close = file.close

    def write(self, data: bytes) -> None:
        timer = self._timer
        started_ns = timer.monotonic_ns()
        try:
            self._write(data)
        finally:
            timer.elapsed_ns += timer.monotonic_ns() - started_ns
