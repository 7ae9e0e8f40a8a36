"""Finds the score ranges that cover a search area: the geohash cell of its centre, and the adjacent cells.

Source: geohash_helper.c of Redis 7.2. Unsorted results of a search come in the order of these cells, so the
cells must have the same order as in Redis.
"""

from __future__ import annotations

from dataclasses import dataclass
from math import cos, isinf, nan, sqrt

from pyredis_cluster.keyspace.geohash import (
    EARTH_RADIUS_M,
    MAX_LATITUDE,
    MAX_LONGITUDE,
    MIN_LATITUDE,
    MIN_LONGITUDE,
    RADIANS,
    STEPS,
    interleave,
)

_MERCATOR_MAX_M = 20037726.37


@dataclass(frozen=True, slots=True)
class Area:
    """The area of a geospatial search: a circle, or a box with sides along the meridians.

    A circle has `radius`, a box `width` and `height`. All three are in the unit of the request, which is
    `to_metres` metres long.
    """

    longitude: float
    latitude: float
    to_metres: float
    radius: float = 0.0
    width: float = 0.0
    height: float = 0.0
    is_box: bool = False

    def score_ranges(self) -> list[tuple[int, int]]:
        """Ranges of scores (first, end) that together contain all points in the area, in Redis's order."""
        west, south, east, north = self._bounds()
        steps = _estimate_steps(self._reach_m(), self.latitude)
        row, column = self._cell(steps)
        size = 1 << steps
        last = size - 1
        if steps > 1 and (
            _latitude((row + 1 & last) + 1, size) < north
            or _latitude(row - 1 & last, size) > south
            or _longitude((column + 1 & last) + 1, size) < east
            or _longitude(column - 1 & last, size) > west
        ):
            # These nine cells do not cover the area: use a coarser grid.
            steps -= 1
            row, column = self._cell(steps)
            size = 1 << steps
            last = size - 1
        # Skip the neighbours on a side where the area ends within the middle cell. A grid of only 2 × 2 cells
        # needs all of them.
        rows, columns = [row + 1 & last, row - 1 & last], [column + 1 & last, column - 1 & last]
        skips_north = steps >= 2 and _latitude(row + 1, size) > north
        skips_south = steps >= 2 and _latitude(row, size) < south
        skips_east = steps >= 2 and _longitude(column + 1, size) > east
        skips_west = steps >= 2 and _longitude(column, size) < west
        around = (
            (skips_north, rows[0], column),
            (skips_south, rows[1], column),
            (skips_east, row, columns[0]),
            (skips_west, row, columns[1]),
            (skips_north or skips_east, rows[0], columns[0]),
            (skips_north or skips_west, rows[0], columns[1]),
            (skips_south or skips_east, rows[1], columns[0]),
            (skips_south or skips_west, rows[1], columns[1]),
        )
        cells = [interleave(row, column)]
        cells += [interleave(*place) for is_useless, *place in around if not is_useless]
        return _ranges(cells, 2 * (STEPS - steps))

    def _reach_m(self) -> float:
        """The distance from the centre to the farthest point of the area."""
        if not self.is_box:
            return self.radius * self.to_metres
        half_width, half_height = self.width / 2, self.height / 2
        return sqrt(half_width * half_width + half_height * half_height) * self.to_metres

    def _bounds(self) -> tuple[float, float, float, float]:
        """West, south, east and north edge of the area in degrees, possibly beyond the valid coordinates."""
        half_height = self.to_metres * (self.height / 2 if self.is_box else self.radius)
        half_width = self.to_metres * (self.width / 2 if self.is_box else self.radius)
        rows = half_height / EARTH_RADIUS_M / RADIANS
        # Compute the width in degrees at the edge nearer to the pole, where it is greatest. Redis does so for
        # circles and for boxes.
        edge = self.latitude - rows if self.latitude < 0 else self.latitude + rows
        columns = half_width / EARTH_RADIUS_M / _cosine(edge * RADIANS) / RADIANS
        return (
            self.longitude - columns,
            self.latitude - rows,
            self.longitude + columns,
            self.latitude + rows,
        )

    def _cell(self, steps: int) -> tuple[int, int]:
        """The row and column of the cell that contains the centre of the area.

        The grid has 2**steps rows and columns.
        """
        size = float(1 << steps)
        return (
            int((self.latitude - MIN_LATITUDE) / (MAX_LATITUDE - MIN_LATITUDE) * size),
            int((self.longitude - MIN_LONGITUDE) / (MAX_LONGITUDE - MIN_LONGITUDE) * size),
        )


def _cosine(angle: float) -> float:
    return nan if isinf(angle) else cos(angle)


def _estimate_steps(reach_m: float, latitude: float) -> int:
    """Estimate the finest grid in which the centre's cell and the eight around it cover the area.

    Returns n for a grid of 2**n rows and columns. `reach_m` is the distance from the centre to the farthest
    point.
    """
    if reach_m == 0:
        return STEPS
    steps = -1
    while reach_m < _MERCATOR_MAX_M:
        reach_m *= 2
        steps += 1
    if abs(latitude) > 66:
        steps -= 1
        if abs(latitude) > 80:
            steps -= 1
    return min(max(steps, 1), STEPS)


def _latitude(row: int, size: int) -> float:
    """Latitude of the southern edge of `row` in a grid of `size` rows."""
    return MIN_LATITUDE + row / size * (MAX_LATITUDE - MIN_LATITUDE)


def _longitude(column: int, size: int) -> float:
    """Longitude of the western edge of `column` in a grid of `size` columns."""
    return MIN_LONGITUDE + column / size * (MAX_LONGITUDE - MIN_LONGITUDE)


def _ranges(cells: list[int], shift: int) -> list[tuple[int, int]]:
    """The range of scores of each cell.

    In a coarse grid some neighbours are the same cell. As in Redis, a cell is left out if it equals the one
    before it, except for the second cell of the list.
    """
    chosen: list[int] = []
    for place, cell in enumerate(cells):
        if place < 2 or cell != chosen[-1]:
            chosen.append(cell)
    return [(cell << shift, cell + 1 << shift) for cell in chosen]
