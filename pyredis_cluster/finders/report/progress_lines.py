"""Reports the progress of fault runs as plain lines, for logs such as that of a CI job."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from pyredis_cluster.diagnosis.wording import counted
from pyredis_cluster.interpreter import real_time

_INTERVAL_S: Final = 30.0


class ProgressLines:
    """Counts finished items out of `total`, and calls `write` with a status line every 30 s."""

    def __init__(self, total: int, write: Callable[[str], object], noun: str = "point") -> None:
        self._total = total
        self._write = write
        self._noun = noun
        self._done = 0
        self._began_s = real_time.monotonic()
        self._last_written_s = self._began_s

    def advance(self) -> None:
        """Count one more item as done, and write a status line if it is time for one."""
        self._done = min(self._done + 1, self._total)
        now_s = real_time.monotonic()
        if now_s - self._last_written_s < _INTERVAL_S:
            return
        self._last_written_s = now_s
        self._write(
            f"{self._done} of {counted(self._total, self._noun)} done after {now_s - self._began_s:.0f} s"
        )
