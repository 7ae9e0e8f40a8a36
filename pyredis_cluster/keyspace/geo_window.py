"""Finds the bounding box of a searched area, so that a search can skip members outside it early.

Redis calculates the distance of every member in the grid cells around the centre. Skipping some of them
changes no result, because the bounding box is a little larger than the area.
"""

from __future__ import annotations

from dataclasses import dataclass
from math import asin, cos, degrees, pi, radians, sin

from pyredis_cluster.keyspace.geo_area import Area
from pyredis_cluster.keyspace.geohash import (
    EARTH_RADIUS_M,
    MIN_LATITUDE,
    MIN_LONGITUDE,
    column_of,
    row_of,
    separate,
)

_MARGIN = 1e-5
"""Degrees added on all sides, about a metre: far more than any rounding error of distances."""

_PART_BITS = 4
_PARTS = [separate(place) for place in range(1 << _PART_BITS)]
"""A cell is divided into 16 parts: the row and column of each part, in the order of scores."""

_MOST_BITS = 28
_EVERYTHING = (0, 1 << _MOST_BITS)


@dataclass(frozen=True, slots=True)
class Window:
    """A bounding box in the geohash grid: its first and last row and column, all inclusive."""

    first_row: int
    last_row: int
    first_column: int
    last_column: int

    @classmethod
    def around(cls, area: Area) -> Window:
        """The rows and columns that contain all points of `area`."""
        height = (area.height / 2 if area.is_box else area.radius) * area.to_metres / EARTH_RADIUS_M
        if not height < pi / 2:
            return cls(*_EVERYTHING, *_EVERYTHING)
        north, south = area.latitude + degrees(height), area.latitude - degrees(height)
        rows = row_of(max(south - _MARGIN, MIN_LATITUDE)), row_of(north + _MARGIN)
        width = _half_width(area, height, max(abs(north), abs(south)))
        west, east = area.longitude - width - _MARGIN, area.longitude + width + _MARGIN
        if west < MIN_LONGITUDE or east > -MIN_LONGITUDE:
            # Allow all columns, because the area spans all longitudes or crosses the 180th meridian, where
            # the first column is next to the last one.
            return cls(*rows, *_EVERYTHING)
        return cls(*rows, column_of(west), column_of(east))

    def narrow(self, low: int, end: int) -> list[tuple[int, int]]:
        """Divide a cell into 16 parts, and return the score ranges of the parts that overlap this window.

        The cell has the scores from `low` up to, not including, `end`.
        """
        size = end - low >> _PART_BITS
        if not size:
            return [(low, end)]
        # The 16 parts form a square of 4 × 4, and each part has 2**shift rows and columns of the grid. Below,
        # `>> shift` divides by that, to find the parts in which the window begins and ends.
        shift = size.bit_length() - 1 >> 1
        row, column = separate(low)
        first_row, last_row = self.first_row - row >> shift, self.last_row - row >> shift
        first_column, last_column = self.first_column - column >> shift, self.last_column - column >> shift
        found: list[tuple[int, int]] = []
        start = -1
        for place, (part_row, part_column) in enumerate(_PARTS):
            if first_row <= part_row <= last_row and first_column <= part_column <= last_column:
                if start < 0:
                    start = place
            elif start >= 0:
                found.append((low + start * size, low + place * size))
                start = -1
        if start >= 0:
            found.append((low + start * size, end))
        return found


def _half_width(area: Area, height: float, farthest_latitude: float) -> float:
    """The most degrees of longitude between the centre and a point of `area`.

    `height` is half the height of `area` as an angle in radians. `farthest_latitude` is the latitude in
    degrees, without its sign, of the edge nearest to a pole.
    """
    if farthest_latitude >= 90:
        return 360.0
    if not area.is_box:
        return degrees(asin(min(sin(height) / cos(radians(area.latitude)), 1.0)))
    # A box is equally wide in metres at every latitude, so it spans the most degrees at the edge nearest to a
    # pole.
    quarter = area.width * area.to_metres / EARTH_RADIUS_M / 4
    share = sin(quarter) / cos(radians(farthest_latitude)) if quarter < pi / 2 else 1.0
    return degrees(2 * asin(share)) if share < 1 else 360.0
