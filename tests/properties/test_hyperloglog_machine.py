"""Random HyperLogLog commands get the same replies as on a real server.

GET is among them, so the stored bytes must be equal, too.
"""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.properties.commands import (
    Argv,
    Servers,
    check_same,
    command,
    keys,
    one_of,
    sequences,
    some,
    values,
)

pytestmark = pytest.mark.real_server

HEADER = b"HYLL\1\0\0\0" + b"\xff" * 8
broken = one_of(
    HEADER[:12],
    HEADER,
    HEADER + b"\x7f\xfe",
    HEADER + b"\x7f\xff\x00",
    HEADER + b"\x7f\xfc\x83",
    HEADER + b"\x7f\xfc\x82",
    HEADER.replace(b"\1", b"\2") + b"\x7f\xff",
    HEADER.replace(b"\1", b"\0") + b"\xff" * 12288,
    HEADER.replace(b"\1", b"\0") + b"\xb2\x2c\xcb" * 4096,
    HEADER.replace(b"\1", b"\0") + b"\x11" * 12287,
)


def _elements(start: int, count: int) -> Argv:
    return [b"element:%d" % number for number in range(start, start + count)]


many = st.builds(_elements, st.integers(0, 3000), one_of(10, 100, 400, 1500))

HYPERLOGLOGS = sequences(
    command(b"PFADD", keys, some(values, 0)),
    command(b"PFADD", keys, many),
    command(b"PFCOUNT", some(keys, 1, 3)),
    command(b"PFCOUNT", keys),
    command(b"PFMERGE", some(keys, 1, 4)),
    command(b"PFDEBUG", one_of(b"ENCODING", b"DECODE", b"TODENSE", b"GETREG", b"x"), keys),
    command(b"GET", keys),
    command(b"OBJECT", b"ENCODING", keys),
    command(b"CONFIG", b"SET", b"hll-sparse-max-bytes", one_of(b"3000", b"300", b"0", b"16000")),
    command(b"SET", keys, broken),
    command(one_of(b"COPY", b"RENAME"), keys, keys),
    command(one_of(b"SADD", b"APPEND"), keys, values),
    command(b"DEL", keys),
)


@given(sequence=HYPERLOGLOGS)
def test_hyperloglogs(sequence: list[Argv], servers: Servers) -> None:
    """Any sequence of HyperLogLog commands has the same replies as on a real server."""
    check_same(servers, [[b"CONFIG", b"SET", b"hll-sparse-max-bytes", b"3000"], *sequence])
