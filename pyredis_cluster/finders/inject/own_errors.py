"""Keeps an exception of our own code from being blamed on the test."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from pyredis_cluster.finders.points import Point


class OwnErrors:
    """Remembers the first exception that pyredis-cluster itself raises during a run, in `first`.

    `point` is the run's injection point, which is named in a note on the exception.
    """

    def __init__(self, point: Point | None) -> None:
        self._point = point
        self.first: Exception | None = None

    @contextlib.contextmanager
    def record(self) -> Iterator[None]:
        """Record an exception in the block as a bug in pyredis-cluster, and re-raise it."""
        try:
            yield
        except Exception as error:
            if self.first is None:
                error.add_note(f"This is a bug in pyredis-cluster, at the injection point {self._point}.")
                self.first = error
            raise
