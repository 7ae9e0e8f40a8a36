"""Commands that add, remove and return entries of a stream."""

from __future__ import annotations

from pyredis_cluster.commands.streams.ids import (
    INVALID_ID,
    parse_end,
    parse_id,
    parse_partial_id,
    parse_start,
)
from pyredis_cluster.commands.streams.trim_options import TrimOptions
from pyredis_cluster.config.events import NOTIFY_STREAM, NOTIFY_UNTOUCHED
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import DENYOOM, FAST, READONLY, WRITE, Category
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.execution.declarations.keyspec import ACCESS, DELETE, RO, RW, UPDATE, KeyRange
from pyredis_cluster.execution.declarations.wrappers import reworded
from pyredis_cluster.keyspace.types.stream import Stream
from pyredis_cluster.keyspace.types.stream_id import HIGHEST, MAX_ID, MIN_ID, StreamId
from pyredis_cluster.protocol.errors import NO_SUCH_KEY, SYNTAX_ERROR, CommandError, wrong_arity
from pyredis_cluster.protocol.numbers import integer
from pyredis_cluster.protocol.reply import NULL_ARRAY, OK, Raw, Reply

streams = Group("stream", Category.STREAM)

NewEntry = tuple[list[bytes], StreamId | None, bool, bool]
"""The parsed arguments of XADD.

The items are: fields and values, the id (None for `*`), whether the server chooses the sequence number, and
whether a missing stream is created.
"""

_ZERO_ID = "ERR The ID specified in XADD must be greater than 0-0"
_NO_ID_LEFT = "ERR The stream has exhausted the last possible ID, unable to add more items"
_ID_TOO_SMALL = "ERR The ID specified in XADD is equal or smaller than the target stream top item"
_ADDED_NEGATIVE = "ERR entries_added must be positive"
_BELOW_GIVEN_DELETED = "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id"
_BELOW_DELETED = "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id"
_BELOW_NEWEST = "ERR The ID specified in XSETID is smaller than the target stream top item"
_ADDED_BELOW_LENGTH = "ERR The entries_added specified in XSETID is smaller than the target stream length"

_KEY_OF_XADD = KeyRange(
    1, flags=RW | UPDATE, notes="UPDATE instead of INSERT because of the optional trimming feature"
)
TRIMMING = "strategy=<MAXLEN | MINID@6.2.0> operator=[= | ~] threshold:string [LIMIT count]@6.2.0"


@streams.command(
    "XADD",
    arity=-5,
    flags=WRITE | DENYOOM | FAST,
    keys=_KEY_OF_XADD,
    since="5.0.0",
    tips=("nondeterministic_output",),
    syntax=f"key [NOMKSTREAM@6.2.0] trim=[{TRIMMING}] id-selector=<* | id> field value [field value ...]",
    summary="Adds an entry at the end of a stream, which is created if it does not exist.",
    complexity=(
        "O(1) when adding a new entry, O(N) when trimming where N being the number of entries evicted."
    ),
    history=(
        ("6.2.0", "Added the `NOMKSTREAM` option, `MINID` trimming strategy and the `LIMIT` option."),
        ("7.0.0", "Added support for the `<ms>-*` explicit ID form."),
    ),
)
def xadd(call: Call, argv: list[bytes], options_type: type[TrimOptions] = TrimOptions) -> Reply:
    """XADD key [NOMKSTREAM] [<MAXLEN | MINID> [= | ~] threshold [LIMIT count]] <* | id> field value [...]

    The id of the new entry; nil with NOMKSTREAM if there is no stream.
    """
    if argv[2] != b"*":
        trimming = options_type()
        return add_entry(call, argv, trimming, parse_add(call, argv, trimming))
    if not len(argv) & 1:
        raise wrong_arity("xadd")
    key = argv[1]
    db = call.db
    stream = db.write(key, Stream)
    if stream is None:
        stream = _new_stream(call, key)
    text = _add(call, key, stream, _next_id(call, stream), argv[3:])
    if db.keyspace.propagate is not None:
        call.propagate(b"XADD", key, text, *argv[3:])
    return text


def _new_stream(call: Call, key: bytes) -> Stream:
    stream = Stream(call.keyspace.limits.new_producers())
    call.db.add(key, stream)
    return stream


def _next_id(call: Call, stream: Stream) -> StreamId:
    """The id of a new entry for which `*` was given. Raises an error if no higher id is left."""
    now_ms = call.keyspace.now_ms
    last_ms, last_seq = stream.last_id
    if now_ms > last_ms:
        return now_ms, 0
    if last_seq < HIGHEST:
        return last_ms, last_seq + 1
    if last_ms == HIGHEST:
        raise CommandError(_NO_ID_LEFT)
    return last_ms + 1, 0


def _add(call: Call, key: bytes, stream: Stream, entry_id: StreamId, item: list[bytes]) -> bytes:
    """Add an entry and wake the clients that wait for it. Returns its id as text."""
    db = call.db
    keyspace = db.keyspace
    stream.append(entry_id, item, keyspace.limits)
    db.changed(key, NOTIFY_STREAM, b"xadd")
    if keyspace.observer is not None:
        call.signal_ready(key)
    return b"%d-%d" % entry_id


def parse_add(call: Call, argv: list[bytes], trimming: TrimOptions) -> NewEntry:
    """Parse a request of XADD, and store its options in `trimming`. Raises CommandError."""
    given: StreamId | None = None
    is_partial = True
    makes_stream = True
    at = 2
    while at < len(argv) and argv[at] != b"*":
        following = trimming.take(argv, at)
        if following == at:
            if argv[at].lower() != b"nomkstream":
                given, is_partial = parse_partial_id(argv[at])
                break
            makes_stream = False
            following += 1
        at = following
    trimming.check(call)
    item = argv[at + 1 :]
    if len(item) < 2 or len(item) % 2:
        raise wrong_arity("xadd")
    if given == MIN_ID and not is_partial:
        raise CommandError(_ZERO_ID)
    return item, given, is_partial, makes_stream


def add_entry(call: Call, argv: list[bytes], trimming: TrimOptions, entry: NewEntry) -> Reply:
    """Run a parsed request of XADD. Raises CommandError."""
    item, given, is_partial, makes_stream = entry
    key = argv[1]
    stream = call.db.write(key, Stream)
    if stream is None:
        if not makes_stream:
            return None
        stream = _new_stream(call, key)
    text = _add(call, key, stream, _checked_id(call, stream, given, is_partial=is_partial), item)
    if trimming.threshold_at:
        trimming.trim(call, key, stream)
    if call.keyspace.propagate is not None and (is_partial or trimming.is_approximate):
        exact = argv.copy()
        exact[-len(item) - 1] = text
        if trimming.is_approximate:
            trimming.make_exact(exact, stream)
        call.propagate(*exact)
    return text


def _checked_id(call: Call, stream: Stream, given: StreamId | None, *, is_partial: bool) -> StreamId:
    """The id of a new entry. `given` is the requested one, None for `*`.

    If `is_partial` is set (`ms-*`), this function chooses the sequence number. Raises an error if the id is
    not higher than that of the last entry.
    """
    last_ms, last_seq = last_id = stream.last_id
    if last_id == MAX_ID:
        raise CommandError(_NO_ID_LEFT)
    if given is None:
        return _next_id(call, stream)
    if is_partial and given[0] == last_ms and last_seq < HIGHEST:
        return last_ms, last_seq + 1
    if given <= last_id:
        raise CommandError(_ID_TOO_SMALL)
    return given


class _OptionsOf62(TrimOptions):
    """Refuses `ms-*` after the options of XADD."""

    def take(self, argv: list[bytes], at: int) -> int:
        if argv[at].endswith(b"-*"):
            raise CommandError(INVALID_ID)
        return super().take(argv, at)


@streams.before("7.0.0", "XADD", wrap=reworded("for 'xadd' command$", "for XADD"))
def xadd_of_6_2(call: Call, argv: list[bytes]) -> Reply:
    """Like `xadd`, but raises an error for an id such as `5-*`."""
    return xadd(call, argv, _OptionsOf62)


@streams.command(
    "XTRIM",
    arity=-4,
    flags=WRITE,
    keys=KeyRange(1, flags=RW | DELETE),
    since="5.0.0",
    tips=("nondeterministic_output",),
    syntax=f"key trim=<{TRIMMING}>",
    summary="Removes the oldest entries of a stream.",
    complexity=(
        "O(N), with N being the number of evicted entries. Constant times are very small however, since "
        "entries are organized in macro nodes containing multiple entries that can be released with a "
        "single deallocation."
    ),
    history=(("6.2.0", "Added the `MINID` trimming strategy and the `LIMIT` option."),),
)
def xtrim(call: Call, argv: list[bytes], options_type: type[TrimOptions] = TrimOptions) -> Reply:
    """XTRIM key <MAXLEN | MINID> [= | ~] threshold [LIMIT count]

    The number of entries removed. MAXLEN removes the oldest ones until `threshold` are left, MINID those with
    ids below `threshold`. With `~`, some of these entries may stay.
    """
    trimming = options_type()
    at = 2
    while at < len(argv):
        following = trimming.take(argv, at)
        if following == at:
            raise CommandError(SYNTAX_ERROR)
        at = following
    trimming.check(call, must_trim=True)
    key = argv[1]
    stream = call.db.write(key, Stream)
    if stream is None:
        return 0
    removed = trimming.trim(call, key, stream)
    if removed:
        call.keyspace.dirty += removed
        if trimming.is_approximate and call.keyspace.propagate is not None:
            exact = argv.copy()
            trimming.make_exact(exact, stream)
            call.propagate(*exact)
    return removed


@streams.command(
    "XDEL",
    arity=-3,
    flags=WRITE | FAST,
    keys=KeyRange(1, flags=RW | DELETE),
    since="5.0.0",
    syntax="key id:string [id:string ...]",
    summary="Removes entries from a stream.",
    complexity="O(1) for each single item to delete in the stream, regardless of the stream size.",
)
def xdel(call: Call, argv: list[bytes]) -> Reply:
    """XDEL key id [id ...]

    The number of entries removed. The stream stays, even if it is empty.
    """
    db = call.db
    stream = db.write(argv[1], Stream)
    if stream is None:
        return 0
    removed = sum(map(stream.delete, list(map(parse_id, argv[2:]))))
    if removed:
        db.changed(argv[1], NOTIFY_STREAM, b"xdel", removed)
    return removed


@streams.command(
    "XLEN",
    arity=2,
    flags=READONLY | FAST,
    keys=KeyRange(1, flags=RO),
    since="5.0.0",
    syntax="key",
    summary="Returns the number of entries of a stream.",
)
def xlen(call: Call, argv: list[bytes]) -> Reply:
    """XLEN key

    The number of entries, 0 if there is no stream.
    """
    stream = call.db.read(argv[1], Stream)
    return 0 if stream is None else stream.length


_RANGE_COMPLEXITY = (
    "O(N) with N being the number of elements {}returned. If N is constant (e.g. always asking for the "
    "first 10 elements with COUNT), you can consider it O(1)."
)


@streams.command(
    "XRANGE",
    arity=-4,
    flags=READONLY,
    keys=KeyRange(1, flags=RO | ACCESS),
    since="5.0.0",
    syntax="key start:string end:string [COUNT count]",
    summary="Returns the entries of a stream between two ids.",
    complexity=_RANGE_COMPLEXITY.format("being "),
    history=(("6.2.0", "Added exclusive ranges."),),
)
def xrange(call: Call, argv: list[bytes]) -> Reply:
    """XRANGE key start end [COUNT count]

    An array of the entries from `start` to `end`, each an array of its id and a flat array of its fields and
    values.
    """
    return _range(call, argv, argv[2], argv[3], backwards=False)


@streams.command(
    "XREVRANGE",
    arity=-4,
    flags=READONLY,
    keys=KeyRange(1, flags=RO | ACCESS),
    since="5.0.0",
    syntax="key end:string start:string [COUNT count]",
    summary="Returns the entries of a stream between two ids, the last one first.",
    complexity=_RANGE_COMPLEXITY.format(""),
    history=(("6.2.0", "Added exclusive ranges."),),
)
def xrevrange(call: Call, argv: list[bytes]) -> Reply:
    """XREVRANGE key end start [COUNT count]

    An array of the entries from `end` down to `start`, each an array of its id and a flat array of its fields
    and values.
    """
    return _range(call, argv, argv[3], argv[2], backwards=True)


def _range(call: Call, argv: list[bytes], start_text: bytes, end_text: bytes, *, backwards: bool) -> Reply:
    start = parse_start(start_text)
    end = parse_end(end_text)
    count: int | None = None
    for at in range(4, len(argv), 2):
        if argv[at].lower() != b"count" or at + 1 == len(argv):
            raise CommandError(SYNTAX_ERROR)
        count = max(integer(argv[at + 1]), 0)
    stream = call.db.read(argv[1], Stream)
    if stream is None:
        return []
    if count == 0:
        return NULL_ARRAY
    spans = stream.spans_backwards if backwards else stream.spans
    return Raw(stream.reply(spans(start, end, count or 0)))


@streams.command(
    "XSETID",
    arity=-3,
    flags=WRITE | DENYOOM | FAST,
    keys=KeyRange(1, flags=RW | UPDATE),
    since="5.0.0",
    syntax=(
        "key last-id:string [ENTRIESADDED entries-added:integer]@7.0.0 "
        "[MAXDELETEDID max-deleted-id:string]@7.0.0"
    ),
    summary="Sets the last id and the counters of a stream; used by replication.",
    history=(("7.0.0", "Added the `entries_added` and `max_deleted_entry_id` arguments."),),
)
def xsetid(call: Call, argv: list[bytes]) -> Reply:
    """XSETID key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id]

    `OK`: the next entry must have a higher id than `last-id`. Raises errors if there is no stream, and for
    values that contradict the entries of the stream.
    """
    last_id = parse_id(argv[2])
    entries_added: int | None = None
    max_deleted_id = MIN_ID
    for at in range(3, len(argv), 2):
        option = argv[at].lower()
        if at + 1 == len(argv) or option not in (b"entriesadded", b"maxdeletedid"):
            raise CommandError(SYNTAX_ERROR)
        if option == b"entriesadded":
            entries_added = integer(argv[at + 1])
            if entries_added < 0:
                raise CommandError(_ADDED_NEGATIVE)
        else:
            max_deleted_id = parse_id(argv[at + 1])
            if last_id < max_deleted_id:
                raise CommandError(_BELOW_GIVEN_DELETED)
    stream = call.db.write(argv[1], Stream)
    if stream is None:
        raise CommandError(NO_SUCH_KEY)
    if last_id < stream.max_deleted_id:
        raise CommandError(_BELOW_DELETED)
    if stream.length:
        if last_id < stream.newest_id():
            raise CommandError(_BELOW_NEWEST)
        if entries_added is not None and entries_added < stream.length:
            raise CommandError(_ADDED_BELOW_LENGTH)
    stream.set_last_id(last_id)
    if entries_added is not None:
        stream.entries_added = entries_added
    if max_deleted_id != MIN_ID:
        stream.max_deleted_id = max_deleted_id
    call.db.changed(argv[1], NOTIFY_STREAM | NOTIFY_UNTOUCHED, b"xsetid")
    return OK


streams.before("7.0.0", "XSETID", arity=3)
