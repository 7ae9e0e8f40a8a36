"""Narrows a search for vectors down to the few that may be the nearest, if numpy is installed.

Search and the vector sets compute and sort the distances of those few as they do without numpy. So the
replies are the same either way.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Hashable, Iterable, Sequence
from functools import cache
from importlib import import_module
from typing import Any, Final, Generic, Literal, TypeVar

from pyredis_cluster.warm_up import warming_up

_Key = TypeVar("_Key", bound=Hashable)
Metric = Literal["L2", "IP", "unit IP"]
"""The squared distance; 1 minus the dot product; and the latter, kept between 0 and 2."""

LEAST_NUMBERS = 30_000
"""With fewer numbers in all candidates, a search is too quick to be worth the import of numpy."""
_ERROR_OF_A_STEP: Final = 2.0**-23
_MORE_STEPS: Final = 16
_UNDERFLOW: Final = 1e-15


@cache
@warming_up()
def installed_numpy() -> Any:
    """The module numpy, or None."""
    try:
        return import_module("numpy")
    except ImportError:
        return None


class Shortlist(Generic[_Key]):
    """A copy of some vectors as the rows of a matrix of 32-bit floats. A search brings it up to date.

    New vectors are appended, and the rows of old ones are marked. When the matrix is full, it is built anew.
    """

    def __init__(self, metric: Metric) -> None:
        self._metric = metric
        self._matrix: Any = None
        self._lengths: Any = None
        self._is_current: Any = None
        self._owners: list[_Key] = []
        self._rows: dict[_Key, range] = {}
        self._most_rows = 1
        """The most vectors that one key has."""
        self._new: dict[_Key, None] = {}

    def added(self, key: _Key) -> None:
        """Note that `key` has new vectors. O(1)."""
        if self._matrix is not None:
            self.removed(key)
            self._new[key] = None

    def removed(self, key: _Key) -> None:
        """Note that `key` has no vectors any more. O(1)."""
        self._new.pop(key, None)
        if rows := self._rows.pop(key, None):
            self._is_current[rows.start : rows.stop] = False

    def narrow(
        self,
        keys: Collection[_Key],
        vectors_of: Callable[[_Key], Sequence[Sequence[float]]],
        query: Sequence[float],
        among: Collection[_Key],
        *,
        count: int | None = None,
        radius: float = 0,
    ) -> Iterable[_Key]:
        """Some of `among`, in their order: at least the `count` nearest, or else all within `radius`.

        `keys` are all that have vectors, the oldest first.
        """
        if len(among) * len(query) < LEAST_NUMBERS or (numpy := installed_numpy()) is None:
            return among
        with numpy.errstate(all="ignore"):
            self._update(numpy, keys, vectors_of, len(query))
            rows: Any = slice(len(self._owners))
            if among is not keys:
                rows = numpy.array([row for key in among for row in self._rows[key]], int)
            lower, upper = self._bounds(numpy, query, rows)
            is_current = self._is_current[rows]
            if count is not None:
                upper, rank = upper[is_current], max(count * self._most_rows - 1, 0)
                radius = numpy.partition(upper, rank)[rank] if rank < len(upper) else numpy.inf
            near = numpy.arange(len(self._owners))[rows][is_current & ~(lower > radius)]
        return dict.fromkeys(map(self._owners.__getitem__, near.tolist()))

    def _bounds(self, numpy: Any, query: Sequence[float], rows: Any) -> tuple[Any, Any]:
        """Numbers between which the distance of each row lies, however it is rounded. NaN if unknown."""
        vector = numpy.array(query, "f")
        dots = (self._matrix[rows] @ vector).astype(float)
        dots[numpy.isinf(dots)] = numpy.nan
        lengths, own = self._lengths[rows], numpy.linalg.norm(vector.astype(float))
        scale = (lengths + own + _UNDERFLOW) ** 2
        if self._metric == "L2":
            distances = lengths**2 + own**2 - 2 * dots
        else:
            distances, scale = 1 - dots, scale + 1
        if self._metric == "unit IP":
            distances = distances.clip(0, 2)
        error = scale * (len(query) + _MORE_STEPS) * _ERROR_OF_A_STEP
        return distances - error, distances + error

    def _update(
        self,
        numpy: Any,
        keys: Collection[_Key],
        vectors_of: Callable[[_Key], Sequence[Sequence[float]]],
        dimensions: int,
    ) -> None:
        new = {key: vectors_of(key) for key in self._new}
        self._new.clear()
        if self._matrix is None or len(self._owners) + sum(map(len, new.values())) > len(self._matrix):
            new = {key: vectors_of(key) for key in keys}
            room = 2 * sum(map(len, new.values()))
            self._matrix = numpy.empty((room, dimensions), "f")
            self._lengths, self._is_current = numpy.empty(room), numpy.ones(room, bool)
            self._owners, self._rows, self._most_rows = [], {}, 1
        first = len(self._owners)
        for key, vectors in new.items():
            self._rows[key] = range(len(self._owners), len(self._owners) + len(vectors))
            self._owners += [key] * len(vectors)
            self._most_rows = max(self._most_rows, len(vectors))
        if added := [vector for vectors in new.values() for vector in vectors]:
            rows = slice(first, len(self._owners))
            self._matrix[rows] = added
            singles = self._matrix[rows]
            self._lengths[rows] = numpy.einsum("ij,ij->i", singles, singles, dtype=float) ** 0.5
