"""XNACK: gives pending entries back to their group, so that any consumer can claim them at once."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from pyredis_cluster.commands.streams.claims import group_of
from pyredis_cluster.commands.streams.entries import streams
from pyredis_cluster.commands.streams.ids import parse_id
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import FAST, WRITE, HandlerOf
from pyredis_cluster.execution.declarations.keyspec import RW, UPDATE, KeyRange
from pyredis_cluster.execution.declarations.wrappers import around, inserted
from pyredis_cluster.keyspace.types.stream import Stream
from pyredis_cluster.protocol.errors import CommandError, c_string
from pyredis_cluster.protocol.numbers import INT64_MAX, integer, integer_between
from pyredis_cluster.protocol.reply import Reply

_BAD_MODE = "ERR mode must be SILENT, FAIL, or FATAL"
_BAD_NUMBER = "ERR numids must be a positive integer"
_TOO_FEW_IDS = "ERR number of IDs doesn't match numids"
_NO_IDS = "ERR syntax error, expected IDS keyword"
_NEGATIVE_COUNT = "ERR Invalid RETRYCOUNT value, must be >= 0"

_COUNT_CHANGES = {b"silent": -1, b"fail": 0, b"fatal": INT64_MAX}
"""What each mode adds to the delivery count, which stays between 0 and INT64_MAX."""


@dataclass(slots=True)
class _Options:
    ids: list[bytes]
    delivery_count: int | None = None
    is_forced: bool = False


def _parse_options(argv: list[bytes]) -> _Options:
    options, at = _Options([]), 4
    while at < len(argv):
        option, has_argument = argv[at].lower(), at + 1 < len(argv)
        if option == b"force":
            options.is_forced = True
        elif option == b"ids" and has_argument:
            count = integer_between(argv[at + 1], 1, INT64_MAX, _BAD_NUMBER)
            options.ids = argv[at + 2 : at + 2 + count]
            if len(options.ids) < count:
                raise CommandError(_TOO_FEW_IDS)
            at += 1 + count
        elif option == b"retrycount" and has_argument:
            at += 1
            options.delivery_count = integer(argv[at])
            if options.delivery_count < 0:
                raise CommandError(_NEGATIVE_COUNT)
        else:
            raise CommandError(b"ERR Unrecognized XNACK option '%b'" % c_string(argv[at]))
        at += 1
    if not options.ids:
        raise CommandError(_NO_IDS)
    return options


@streams.command(
    "XNACK",
    arity=-7,
    flags=WRITE | FAST,
    keys=KeyRange(1, flags=RW | UPDATE),
    since="8.8.0",
    syntax="key group:string mode=<SILENT | FAIL | FATAL> IDS ids=(numids:integer id:string [id:string ...]) "
    "[RETRYCOUNT count] [FORCE]",
    summary="Gives pending entries back to their consumer group.",
    complexity="O(1) for each message ID processed.",
)
def xnack(call: Call, argv: list[bytes]) -> Reply:
    """XNACK key group <SILENT | FAIL | FATAL> IDS numids id [id ...] [RETRYCOUNT count] [FORCE]

    The number of entries released. SILENT takes one delivery back, FAIL keeps their number, and FATAL sets it
    to the maximum. FORCE also releases entries of the stream that are not pending.
    """
    stream, group = group_of(call.db.read_to_change(argv[1], Stream), argv)
    change = _COUNT_CHANGES.get(argv[3].lower())
    if change is None:
        raise CommandError(_BAD_MODE)
    options = _parse_options(argv)
    released = 0
    for entry_id in list(map(parse_id, options.ids)):
        entry = group.pending.get(entry_id)
        if entry is None and not (options.is_forced and entry_id in stream):
            continue
        count = options.delivery_count
        if count is None:
            count = min(max((0 if entry is None else entry.delivery_count) + change, 0), INT64_MAX)
        group.release(entry_id, count)
        released += 1
    if released:
        call.keyspace.dirty += released
        call.db.resized(argv[1])
        call.signal_ready(argv[1])
    return released


@around
def _counting_released(handler: HandlerOf[dict[str, Any]], call: Call, argv: list[bytes]) -> Reply:
    facts = handler(call, argv)
    if len(argv) > 3:
        stream = call.db.peek(argv[2])
        assert isinstance(stream, Stream)
        facts["groups"] = [
            inserted(each, "pel-count", {"nacked-count": len(stream.groups[each["name"]].released)})
            for each in facts["groups"]
        ]
    return facts


streams.since(
    "8.8.0",
    "XINFO STREAM",
    wrap=_counting_released,
    history="Added the `nacked-count` field to consumer groups in `FULL` output.",
)
