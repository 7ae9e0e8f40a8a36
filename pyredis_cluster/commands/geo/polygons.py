"""The option BYPOLYGON of GEOSEARCH and GEOSEARCHSTORE, which Valkey 9 has."""

from __future__ import annotations

from functools import partial

from pyredis_cluster.commands.geo.members import UNITS, point
from pyredis_cluster.commands.geo.query import Query, Words, answer, check_storing, take_option
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import Handler
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.execution.declarations.wrappers import reworded
from pyredis_cluster.keyspace.geo_polygon import Polygon
from pyredis_cluster.keyspace.types.sorted_set import SortedSet
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError
from pyredis_cluster.protocol.numbers import integer_between
from pyredis_cluster.protocol.reply import Reply

geo = Group("geo")

_BAD_VERTEX_COUNT = "ERR invalid number of vertices"
_TOO_FEW_VERTICES = "ERR GEOSEARCH BYPOLYGON must have at least 3 vertices"
_POLYGON_ADDED = "Added support for the BYPOLYGON option."
_SEARCH = (
    "from=[FROMMEMBER member | FROMLONLAT longitude latitude] "
    f"by=<circle=(BYRADIUS radius {UNITS}) | box=(BYBOX width height {UNITS}) | "
    "polygon=(BYPOLYGON num-vertices:integer vertices=(longitude latitude) ...)@valkey-9.0.0> "
    "[ASC | DESC] [COUNT count [ANY]]"
)


def _with_polygons(handler: Handler, *, stores: bool) -> Handler:
    """Add `BYPOLYGON num-vertices longitude latitude ...` to GEOSEARCH or, if `stores`, to GEOSEARCHSTORE."""
    around_centre = reworded("BYRADIUS and BYBOX", "BYRADIUS, BYBOX and BYPOLYGON")(handler)
    source_at = 2 if stores else 1

    def run(call: Call, argv: list[bytes]) -> Reply:
        options = argv[source_at + 1 :]
        if not _is_by_polygon(options):
            return around_centre(call, argv)
        index = call.db.read(argv[source_at], SortedSet)
        return answer(call, index, _parse_query(options, argv[1] if stores else None), b"geosearchstore")

    return run


def _is_by_polygon(options: list[bytes]) -> bool:
    """Whether the first BY... or FROM... option is BYPOLYGON. A later `bypolygon` may be a member name."""
    about_area = (word for word in map(bytes.lower, options) if word.startswith((b"by", b"from")))
    return next(about_area, None) == b"bypolygon"


def _parse_query(options: list[bytes], destination: bytes | None) -> Query:
    query = Query(destination=destination)
    words = Words(options)
    for word in words:
        if word == b"bypolygon":
            query.area = _take_polygon(words)
        elif word == b"storedist" and destination is not None:
            query.stores_distance = True
        elif not take_option(query, word, words):
            raise CommandError(SYNTAX_ERROR)
    check_storing(query, "GEOSEARCHSTORE")
    return query


def _take_polygon(words: Words) -> Polygon:
    if words.remaining < 2:
        raise CommandError(SYNTAX_ERROR)
    count = integer_between(words.take(1)[0], -(1 << 31), (1 << 31) - 1, _BAD_VERTEX_COUNT)
    if not 3 <= count <= words.remaining // 2:
        raise CommandError(_TOO_FEW_VERTICES)
    return Polygon.of([point(*words.take(2)) for _ in range(count)])


geo.since(
    "valkey-9.0.0",
    "GEOSEARCH",
    wrap=partial(_with_polygons, stores=False),
    syntax=f"key {_SEARCH} [WITHCOORD] [WITHDIST] [WITHHASH]",
    history=_POLYGON_ADDED,
)
geo.since(
    "valkey-9.0.0",
    "GEOSEARCHSTORE",
    wrap=partial(_with_polygons, stores=True),
    syntax=f"destination source {_SEARCH} [STOREDIST]",
    history=_POLYGON_ADDED,
)
