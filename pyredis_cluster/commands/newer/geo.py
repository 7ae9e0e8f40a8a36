"""Changes to the geospatial commands: shorter coordinates in Redis 8, searches in polygons in Valkey 9."""

from __future__ import annotations

from functools import partial

from pyredis_cluster.commands.geo import UNITS, point
from pyredis_cluster.commands.geo_query import Query, Words, answer, check_storing, take_option
from pyredis_cluster.commands.geo_search import NoMemberError, store_keys
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.command import Handler
from pyredis_cluster.execution.keyspec import OW, UPDATE, VARIABLE_FLAGS
from pyredis_cluster.execution.personality import reworded
from pyredis_cluster.keyspace.geo_polygon import Polygon
from pyredis_cluster.keyspace.types.sorted_set import SortedSet
from pyredis_cluster.protocol.errors import SYNTAX_ERROR, CommandError, c_string
from pyredis_cluster.protocol.numbers import integer_between
from pyredis_cluster.protocol.reply import PlainDouble, Reply

geo = Additions("geo")

_BAD_VERTEX_COUNT = CommandError("ERR invalid number of vertices")
_TOO_FEW_VERTICES = CommandError("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices")

_AROUND_MEMBER = ("GEORADIUSBYMEMBER", "GEORADIUSBYMEMBER_RO", "GEOSEARCH")
_POLYGON_ADDED = "Added support for the BYPOLYGON option."
_SEARCH = (
    "from=[FROMMEMBER member | FROMLONLAT longitude latitude] "
    f"by=<circle=(BYRADIUS radius {UNITS}) | box=(BYBOX width height {UNITS}) | "
    "polygon=(BYPOLYGON num-vertices:integer vertices=(longitude latitude) ...)@valkey-9.0.0> "
    "[ASC | DESC] [COUNT count [ANY]]"
)


def _with_short_coordinates(handler: Handler) -> Handler:
    """Wrap a geo handler to format coordinates in the shortest form, not with 17 decimals."""
    return lambda call, argv: _shortened(handler(call, argv))


def _shortened(reply: Reply) -> Reply:
    if type(reply) is list:
        return [each if type(each) is bytes else _shortened(each) for each in reply]
    return float(reply) if type(reply) is PlainDouble else reply


def _naming_missing_member(handler: Handler) -> Handler:
    """Wrap a geo search handler, so that the error for a missing centre member includes its name."""

    def run(call: Call, argv: list[bytes]) -> Reply:
        try:
            return handler(call, argv)
        except NoMemberError as error:
            raise CommandError(b"ERR member %s does not exist" % c_string(error.member)) from None

    return run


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
            raise SYNTAX_ERROR
    check_storing(query, "GEOSEARCHSTORE")
    return query


def _take_polygon(words: Words) -> Polygon:
    if words.remaining < 2:
        raise SYNTAX_ERROR
    count = integer_between(words.take(1)[0], -(1 << 31), (1 << 31) - 1, _BAD_VERTEX_COUNT)
    if not 3 <= count <= words.remaining // 2:
        raise _TOO_FEW_VERTICES
    return Polygon.of([point(*words.take(2)) for _ in range(count)])


geo.since("8.0.0", "GEOPOS", "GEORADIUS", "GEORADIUS_RO", *_AROUND_MEMBER, wrap=_with_short_coordinates)
geo.since("valkey-9.0.0", *_AROUND_MEMBER, "GEOSEARCHSTORE", wrap=_naming_missing_member)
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
geo.since("valkey-9.1.0", "GEORADIUS", keys=store_keys(6, OW | UPDATE | VARIABLE_FLAGS))
geo.since("valkey-9.1.0", "GEORADIUSBYMEMBER", keys=store_keys(5, OW | UPDATE | VARIABLE_FLAGS))
