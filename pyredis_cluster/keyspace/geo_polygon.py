"""A polygon as the area of a geospatial search (Valkey 9).

Its edges are straight lines on a flat map of longitudes and latitudes, so none crosses the 180th meridian.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from math import atan2, cos, sin, sqrt

from pyredis_cluster.keyspace.geo_area import Area
from pyredis_cluster.keyspace.geohash import MAX_LATITUDE, RADIANS, STEPS, distance_m, position_of
from pyredis_cluster.keyspace.types.sorted_set import Entry, SortedSet

Point = tuple[float, float]
"""Longitude and latitude in degrees."""


@dataclass(frozen=True, slots=True)
class Polygon(Area):
    """The area within `vertices`. Distances are in metres from the centre."""

    vertices: tuple[Point, ...] = ()

    @classmethod
    def of(cls, vertices: Sequence[Point]) -> Polygon:
        """Create a polygon. Its centre is the 3D centroid of `vertices`, projected onto the globe."""
        x = y = z = 0.0
        for longitude, latitude in vertices:
            from_axis = cos(latitude * RADIANS)
            x += from_axis * cos(longitude * RADIANS)
            y += from_axis * sin(longitude * RADIANS)
            z += sin(latitude * RADIANS)
        centre = atan2(y, x) / RADIANS, atan2(z, sqrt(x * x + y * y)) / RADIANS
        return cls(*centre, to_metres=1.0, vertices=tuple(vertices))

    def members_in(self, index: SortedSet) -> Iterator[tuple[float, Entry]]:
        """Yield (distance from the centre in metres, entry) for each entry of `index` within the polygon.

        O(vertices) for each entry in or near the polygon.
        """
        for low, end in self.score_ranges():
            for entry in index.between(float(low), float(end)):
                position = position_of(entry[0])
                if self._contains(*position):
                    yield distance_m(self.longitude, self.latitude, *position), entry

    def score_ranges(self) -> list[tuple[int, int]]:
        """Ranges of scores (first, end) that contain the polygon, in Valkey's order."""
        if abs(self.latitude) >= MAX_LATITUDE:
            # The vertices surround a pole, so the centre is outside the geohash grid. Search all scores.
            # (Valkey finds nothing in this case.)
            return [(0, 1 << 2 * STEPS)]
        return Area.score_ranges(self)

    def _contains(self, longitude: float, latitude: float) -> bool:
        """Whether the point is inside the polygon: a ray going east crosses an odd number of edges."""
        crossings = 0
        last_x, last_y = self.vertices[-1]
        for x, y in self.vertices:
            if (y > latitude) != (last_y > latitude):
                crossings += longitude < (last_x - x) * (latitude - y) / (last_y - y) + x
            last_x, last_y = x, y
        return crossings % 2 == 1

    def _bounds(self) -> tuple[float, float, float, float]:
        longitudes, latitudes = zip(*self.vertices, strict=True)
        return min(longitudes), min(latitudes), max(longitudes), max(latitudes)

    def _reach_m(self) -> float:
        west, south, east, north = self._bounds()
        return max(
            distance_m(self.longitude, self.latitude, x, y) for x in (west, east) for y in (south, north)
        )
