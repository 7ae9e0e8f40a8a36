"""Changes to XREAD and XREADGROUP."""

from __future__ import annotations

from pyredis_cluster.commands.stream_ids import INVALID_ID, parse_id
from pyredis_cluster.commands.stream_read_options import read_options
from pyredis_cluster.commands.stream_reads import NEWEST_IN_GROUP, xread, xreadgroup
from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.call import Call
from pyredis_cluster.keyspace.types.stream import Stream
from pyredis_cluster.keyspace.types.stream_id import MIN_ID, id_text, previous_id
from pyredis_cluster.protocol.errors import WRONG_TYPE, CommandError
from pyredis_cluster.protocol.reply import Reply

streams = Additions("stream")

_LAST_IN_GROUP = CommandError(NEWEST_IN_GROUP.message.replace(b"$", b"+"))


@streams.since("7.4.0,valkey-8.0.0", "XREAD")
def newer_xread(call: Call, argv: list[bytes]) -> Reply:
    """XREAD with the id `+`, which returns the last entry. In a script, BLOCK has no effect."""
    if b"+" not in argv:
        return xread(call, argv, True)
    options = read_options(argv, is_group=False, is_script=False)
    ids = [
        _before_last(call, key) if text == b"+" else text
        for key, text in zip(options.keys, options.ids, strict=True)
    ]
    return xread(call, [*argv[: -len(ids)], *ids], True)


def _before_last(call: Call, key: bytes) -> bytes:
    """The id before the last one of a stream, so that XREAD returns the last entry. Raises WRONG_TYPE.

    If the last entry was deleted, nothing comes after this id, as in Redis 7.4.
    """
    stream = call.db.peek(key)
    if stream is None:
        return id_text(MIN_ID)
    if not isinstance(stream, Stream):
        raise WRONG_TYPE
    return id_text(MIN_ID if stream.last_id == MIN_ID else previous_id(stream.last_id))


@streams.since("7.4.0,valkey-8.0.0", "XREADGROUP")
def newer_xreadgroup(call: Call, argv: list[bytes]) -> Reply:
    """XREADGROUP with an error text for the id `+`. In a script, BLOCK has no effect."""
    try:
        return xreadgroup(call, argv, True)
    except CommandError as error:
        if error is INVALID_ID:
            # Find the invalid id, because `+` has an error message of its own.
            for text in read_options(argv, is_group=True, is_script=False).ids:
                if text == b"+":
                    raise _LAST_IN_GROUP from None
                if text != b">":
                    parse_id(text)
        raise
