"""Random sequences of stream commands."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.properties.commands import (
    KEYS,
    Argv,
    Servers,
    check_same,
    command,
    counts,
    integers,
    keys,
    maybe,
    not_numbers,
    one_of,
    options,
    pairs,
    sequences,
    some,
    words,
)

pytestmark = pytest.mark.real_server

HIGHEST = b"18446744073709551615"

small_ids = st.builds(lambda ms, seq: b"%d-%d" % (ms, seq), st.integers(0, 12), st.integers(0, 3))
ids = st.one_of(small_ids, small_ids, st.integers(0, 12).map(lambda ms: b"%d" % ms))
odd_ids = st.one_of(
    one_of(b"0-0", b"-", b"+", b"$", b">", b"", b"5-", b"-5", b"5-x", b"5-*", b"1-1-1", b"007-03", b"+5-+3"),
    one_of(HIGHEST, HIGHEST + b"-" + HIGHEST, b"18446744073709551616", b"5--3", b"5--03", b" 5"),
    integers,
)
any_ids = st.one_of(ids, ids, ids, odd_ids)
new_ids = st.one_of(ids, ids, st.integers(0, 30).map(lambda ms: b"%d-*" % ms), odd_ids)
bounds = st.one_of(
    ids, one_of(b"-", b"+"), ids.map(lambda one: b"(" + one), odd_ids.map(lambda one: b"(" + one)
)
items = pairs(one_of(b"f", b"f", b"g", b"7"), words, 3)
count = maybe(b"COUNT", counts)
trims = st.one_of(
    command(b"MAXLEN", maybe(one_of(b"~", b"=")), counts),
    command(b"MINID", maybe(one_of(b"~", b"=")), any_ids),
)
trim_options = options(trims, trims, maybe(b"LIMIT", counts), most=2)
groups = one_of(b"g", b"g", b"h")
consumers = one_of(b"anna", b"bert", b"carl")
min_idle = st.one_of(one_of(b"0", b"0", b"0", b"-1", b"1000000"), not_numbers)
claim_options = options(
    maybe(one_of(b"FORCE", b"JUSTID")),
    maybe(b"IDLE", integers),
    maybe(b"TIME", integers),
    maybe(b"RETRYCOUNT", counts),
    maybe(b"LASTID", any_ids),
)

BUSY_GROUPS: list[Argv] = [
    *([b"XADD", key, b"%d-1" % ms, b"f", b"v"] for key in KEYS for ms in range(1, 9)),
    *([b"XGROUP", b"CREATE", key, b"g", b"0"] for key in KEYS),
    *(
        [b"XREADGROUP", b"GROUP", b"g", consumer, b"COUNT", b"2", b"STREAMS", key, b">"]
        for key in KEYS[:2]
        for consumer in (b"anna", b"bert")
    ),
]
"""Commands that create groups whose consumers have pending entries, which random commands seldom do."""

ANY_COMMANDS = sequences(
    command(b"XADD", keys, ids, items),
    command(b"XADD", keys, new_ids, items),
    command(b"XADD", keys, maybe(b"NOMKSTREAM"), trim_options, new_ids, items),
    command(b"XTRIM", keys, trims),
    command(b"XTRIM", keys, trim_options),
    command(b"XDEL", keys, some(any_ids)),
    command(b"XLEN", keys),
    command(one_of(b"XRANGE", b"XREVRANGE"), keys, bounds, bounds, count),
    command(b"XREAD", count, b"STREAMS", keys, any_ids),
    command(b"XREAD", count, b"STREAMS", keys, keys, any_ids, any_ids),
    command(
        b"XGROUP",
        b"CREATE",
        keys,
        groups,
        any_ids,
        options(maybe(b"MKSTREAM"), maybe(b"ENTRIESREAD", counts)),
    ),
    command(b"XGROUP", b"CREATE", keys, groups, one_of(b"0", b"$"), maybe(b"MKSTREAM")),
    command(b"XGROUP", b"SETID", keys, groups, any_ids, maybe(b"ENTRIESREAD", counts)),
    command(b"XGROUP", b"DESTROY", keys, groups),
    command(b"XGROUP", one_of(b"CREATECONSUMER", b"DELCONSUMER"), keys, groups, consumers),
    command(b"XREADGROUP", b"GROUP", groups, consumers, count, maybe(b"NOACK"), b"STREAMS", keys, b">"),
    command(b"XREADGROUP", b"GROUP", groups, consumers, count, maybe(b"NOACK"), b"STREAMS", keys, any_ids),
    command(b"XREADGROUP", b"GROUP", groups, consumers, b"STREAMS", keys, keys, b">", one_of(b">", b"0")),
    command(b"XACK", keys, groups, some(any_ids)),
    command(b"XCLAIM", keys, groups, consumers, min_idle, some(ids), claim_options),
    command(b"XAUTOCLAIM", keys, groups, consumers, min_idle, any_ids, options(count, maybe(b"JUSTID"))),
    command(b"XPENDING", keys, groups),
    command(b"XPENDING", keys, groups, maybe(b"IDLE", min_idle), bounds, bounds, counts, maybe(consumers)),
    command(b"XINFO", one_of(b"STREAM", b"GROUPS"), keys),
    command(b"XINFO", b"STREAM", keys, b"FULL", count),
    command(b"XINFO", b"CONSUMERS", keys, groups),
    command(
        b"XSETID", keys, any_ids, options(maybe(b"ENTRIESADDED", counts), maybe(b"MAXDELETEDID", any_ids))
    ),
    command(one_of(b"COPY", b"RENAME"), keys, keys),
    command(b"DEBUG", b"RELOAD"),
    command(b"SET", keys, words),
)

STREAMS = st.one_of(ANY_COMMANDS, ANY_COMMANDS.map(lambda sequence: [*BUSY_GROUPS, *sequence]))

PROBES: list[Argv] = [
    *([b"XINFO", b"STREAM", key, b"FULL", b"COUNT", b"0"] for key in KEYS),
    [b"DEBUG", b"DIGEST"],
]


@given(sequence=STREAMS)
def test_streams(sequence: list[Argv], servers: Servers) -> None:
    """Stream commands have the same replies as on a real server, and leave the same streams and groups."""
    check_same(servers, [*sequence, *PROBES])
