"""Random sequences of bitmap commands."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.properties.commands import (
    Argv,
    Servers,
    check_same,
    command,
    integers,
    keys,
    maybe,
    one_of,
    options,
    positions,
    sequences,
    some,
    values,
)

pytestmark = pytest.mark.real_server

bits = one_of(b"0", b"1", b"1", b"2", b"x")
offsets = st.one_of(
    st.integers(0, 80).map(lambda number: b"%d" % number),
    one_of(b"-1", b"4294967296", b"4294967295000", b"x", b"700"),
)
unit = maybe(one_of(b"BIT", b"BYTE", b"bit", b"x"))
ends = st.integers(-70, 70).map(lambda number: b"%d" % number)
field_types = st.one_of(
    st.tuples(one_of(b"i", b"u"), st.integers(1, 64)).map(lambda pair: b"%b%d" % pair),
    one_of(b"i8", b"u8", b"u2", b"i0", b"i65", b"x8", b"i", b"", b"i08"),
)
field_offsets = st.one_of(
    offsets, st.integers(0, 9).map(lambda number: b"#%d" % number), one_of(b"#-1", b"#")
)
fields = st.one_of(
    command(b"GET", field_types, field_offsets),
    command(b"SET", field_types, field_offsets, integers),
    command(b"INCRBY", field_types, field_offsets, integers),
    command(b"OVERFLOW", one_of(b"WRAP", b"SAT", b"FAIL", b"x")),
)

BITMAPS = sequences(
    command(b"SET", keys, values),
    command(b"SETBIT", keys, offsets, bits),
    command(b"GETBIT", keys, offsets),
    command(b"BITCOUNT", keys),
    command(b"BITCOUNT", keys, positions, positions, unit),
    command(b"BITCOUNT", keys, ends, ends, b"BIT"),
    command(b"BITPOS", keys, bits, maybe(positions)),
    command(b"BITPOS", keys, bits, positions, positions, unit),
    command(b"BITPOS", keys, bits, ends, ends, b"BIT"),
    command(b"BITOP", one_of(b"AND", b"OR", b"XOR", b"NOT", b"x"), keys, some(keys)),
    command(b"BITOP", b"NOT", keys, keys),
    command(b"BITFIELD", keys, options(fields, most=5)),
    command(b"BITFIELD_RO", keys, options(fields, most=3)),
    command(one_of(b"GET", b"STRLEN", b"DEL"), keys),
    command(b"OBJECT", b"ENCODING", keys),
    command(b"APPEND", keys, values),
    command(b"SADD", keys, values),
)


@given(sequence=BITMAPS)
def test_bitmaps(sequence: list[Argv], servers: Servers) -> None:
    """Any sequence of bitmap commands has the same replies as on a real server."""
    check_same(servers, sequence)
