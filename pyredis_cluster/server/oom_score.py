"""Applies `oom-score-adj`, which sets how likely Linux is to kill this process when memory runs out.

Source: setOOMScoreAdj of Redis 7.2.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.server.log import Log

_LIMIT: Final = 1000


class OomScore:
    """Writes the score of this process to the file `/proc/self/oom_score_adj`.

    If several servers share the process, the score is not changed, because their adjustments would add up.
    """

    def __init__(self, config: Config, log: Log, owns_process: Callable[[], bool]) -> None:
        self._config = config
        self._log = log
        self._owns_process = owns_process
        self.path = "/proc/self/oom_score_adj"
        self._original: int | None = None
        """The score before this server changed it; None if it has not."""

    def apply(self) -> bool:
        """Set the OOM score of the process to the `oom-score-adj-values` entry for a primary or a replica.

        If `oom-score-adj` is no, restore the original score. Do nothing if the process has other servers. If
        the system refuses the score, log the reason and return False.
        """
        mode = self._config.text("oom-score-adj")
        if mode == "no" or not self._owns_process():
            return self.restore()
        if self._original is None:
            try:
                with open(self.path, encoding="ascii") as file:
                    self._original = int(file.read())
            except OSError as error:
                self._log.warning(f"Unable to read oom_score_adj: {error.strerror}")
                return False
        score = self._config.integers("oom-score-adj-values")[self._config.replica_of is not None]
        return self._write(score if mode == "absolute" else self._original + score)

    def restore(self) -> bool:
        """Set the score that the process had before this server changed it. Return False if that fails."""
        original, self._original = self._original, None
        return original is None or self._write(original)

    def _write(self, score: int) -> bool:
        try:
            with open(self.path, "w", encoding="ascii") as file:
                file.write(f"{max(-_LIMIT, min(score, _LIMIT))}\n")
        except OSError as error:
            self._log.warning(f"Unable to write oom_score_adj: {error.strerror}")
            return False
        return True
