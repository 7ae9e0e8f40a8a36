"""Random sequences of commands for geospatial indexes."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.properties.commands import (
    Argv,
    Servers,
    check_same,
    command,
    counts,
    doubles,
    keys,
    maybe,
    one_of,
    options,
    pairs,
    sequences,
    some,
    words,
)

pytestmark = pytest.mark.real_server

members = st.integers(0, 40).map(lambda number: b"m%d" % number)


def _coordinates(least: float, most: float) -> st.SearchStrategy[bytes]:
    return st.one_of(
        st.floats(least, most).map(lambda number: repr(number).encode()),
        st.integers(int(least), int(most)).map(lambda number: b"%d" % number),
        # These positions are near each other, so that a search finds some of them and not others.
        st.floats(13, 16).map(lambda number: repr(number).encode()),
        one_of(repr(least).encode(), repr(most).encode(), b"13.361389", b"x", b"200", b"0"),
    )


longitudes, latitudes = _coordinates(-180, 180), _coordinates(-85.05112878, 85.05112878)
place = st.tuples(longitudes, latitudes).map(list)
places = st.lists(st.tuples(longitudes, latitudes, members), min_size=1, max_size=8).map(
    lambda found: [word for entry in found for word in entry]
)
unit = one_of(b"m", b"km", b"ft", b"mi", b"KM", b"x")
lengths = st.one_of(
    st.floats(0, 1e7).map(lambda number: repr(number).encode()),
    one_of(b"0", b"100", b"500", b"5000", b"100000", b"-1", b"x", b"inf", b"1e300", b"0.001"),
)
shown = options(
    maybe(one_of(b"WITHDIST", b"WITHCOORD", b"WITHHASH", b"ASC", b"DESC", b"ANY")),
    maybe(b"COUNT", counts),
    maybe(b"ASC"),
    most=4,
)
stored = maybe(one_of(b"STORE", b"STOREDIST"), keys)
centre = st.one_of(command(b"FROMMEMBER", members), command(b"FROMLONLAT", place), st.just([]))
shape = st.one_of(command(b"BYRADIUS", lengths, unit), command(b"BYBOX", lengths, lengths, unit), st.just([]))

INDEXES = sequences(
    command(b"GEOADD", keys, places),
    command(b"GEOADD", keys, places),
    command(b"GEOADD", keys, options(maybe(one_of(b"NX", b"XX", b"CH"))), places),
    command(one_of(b"GEOPOS", b"GEOHASH"), keys, some(members, 0)),
    command(b"GEODIST", keys, members, members, maybe(unit)),
    command(b"GEOSEARCH", keys, centre, shape, shown),
    command(b"GEOSEARCH", keys, b"FROMLONLAT", b"15", b"15", b"BYRADIUS", lengths, b"km", shown),
    command(b"GEOSEARCH", keys, b"FROMLONLAT", place, b"BYBOX", lengths, lengths, b"km", b"WITHDIST", shown),
    command(b"GEOSEARCHSTORE", keys, keys, centre, shape, maybe(b"STOREDIST"), shown),
    command(one_of(b"GEORADIUS", b"GEORADIUS_RO"), keys, place, lengths, unit, shown, stored),
    command(
        one_of(b"GEORADIUSBYMEMBER", b"GEORADIUSBYMEMBER_RO"), keys, members, lengths, unit, shown, stored
    ),
    command(b"ZADD", keys, pairs(doubles, members)),
    command(b"ZRANGE", keys, b"0", b"-1", b"WITHSCORES"),
    command(b"OBJECT", b"ENCODING", keys),
    command(b"ZREM", keys, some(members)),
    command(one_of(b"SADD", b"ZCARD"), keys, words),
)


@given(sequence=INDEXES)
def test_geospatial_indexes(sequence: list[Argv], servers: Servers) -> None:
    """Any sequence of geospatial commands has the same replies as on a real server."""
    check_same(servers, sequence)
