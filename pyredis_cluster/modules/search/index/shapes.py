"""The points and polygons of one GEOSHAPE field. Needs `shapely`, which treats all coordinates as flat."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from pyredis_cluster.warm_up import import_late

Shape = Any
RELATIONS: Final = (b"WITHIN", b"CONTAINS", b"INTERSECTS", b"DISJOINT")


def shape_of(text: bytes) -> Shape:
    """The point or polygon in a well-known text. Raises ValueError."""
    shapely = import_late("shapely")
    shape = shapely.from_wkt(text.decode("latin-1"), on_invalid="ignore")
    if shape is None or shape.geom_type not in ("Point", "Polygon"):
        raise ValueError("unknown geometry type")
    if not shape.is_valid:
        raise ValueError("invalid geometry")
    return shape


class Shapes:
    """The shapes by document."""

    def __init__(self) -> None:
        self._shapes: dict[int, Shape] = {}

    def __len__(self) -> int:
        return len(self._shapes)

    def add(self, document: int, shapes: Sequence[Shape]) -> None:
        """Add the shape of a document; of several, the first."""
        self._shapes[document] = shapes[0]

    def remove(self, document: int) -> None:
        """Remove the shape of a document, if it has one."""
        self._shapes.pop(document, None)

    def related(self, relation: bytes, other: Shape) -> set[int]:
        """The documents whose shape has one of the `RELATIONS` to `other`. O(documents)."""
        method = relation.decode().lower()
        return {document for document, shape in self._shapes.items() if getattr(shape, method)(other)}
