"""Parses replies, and keeps their exact RESP types and texts.

Client libraries turn a status and a bulk string, or an array and a set, into the same Python value, and the
digits of a double into a float. redis-cli shows these differences, so they are kept here.

Source: https://redis.io/docs/latest/develop/reference/protocol-spec/
"""

from __future__ import annotations

from enum import Enum
from typing import Final, NamedTuple, Protocol

from pyredis_cluster.protocol.numbers import integer_or_none
from pyredis_cluster.protocol.reply_reader import BadReplyError
from pyredis_cluster.protocol.words import quote_word

_MAX_DEPTH: Final = 200
_VERBATIM_PREFIX_LENGTH: Final = len(b"txt:")


class Kind(Enum):
    """The types of replies, with their first byte in RESP3."""

    STATUS = b"+"
    ERROR = b"-"
    INTEGER = b":"
    DOUBLE = b","
    BIG_NUMBER = b"("
    BOOLEAN = b"#"
    NULL = b"_"
    BULK = b"$"
    VERBATIM = b"="
    ARRAY = b"*"
    SET = b"~"
    MAP = b"%"
    PUSH = b">"


AGGREGATES: Final = frozenset({Kind.ARRAY, Kind.SET, Kind.MAP, Kind.PUSH})
_BULK_ERROR, _ATTRIBUTES = b"!", b"|"
_KINDS: Final = {kind.value: kind for kind in Kind} | {_BULK_ERROR: Kind.ERROR, _ATTRIBUTES: Kind.MAP}


class Reply(NamedTuple):
    """A parsed reply. An array, set, map or push has `items`, and any other reply has `text`.

    The `items` of a map are its keys and values, alternating.
    """

    kind: Kind
    text: bytes = b""
    items: tuple[Reply, ...] = ()

    @property
    def is_error(self) -> bool:
        """Whether this is an error reply."""
        return self.kind is Kind.ERROR

    @property
    def pairs(self) -> list[tuple[Reply, Reply]]:
        """The keys and values of a map, or of an array that stands for one in RESP2."""
        return list(zip(self.items[::2], self.items[1::2], strict=False))


class Source(Protocol):
    """A stream of received bytes from which replies are read, such as a `Connection` or an `io.BytesIO`."""

    def readline(self) -> bytes:
        """Return the next line, including its line end."""

    def read(self, count: int, /) -> bytes:
        """Return the next `count` bytes."""


def read_reply(source: Source, depth: int = 0) -> Reply:
    """Read and parse one reply. RESP3 attributes before it are skipped. Raises BadReplyError.

    `depth` is the nesting level in recursive calls.
    """
    line = source.readline()
    type_byte, text = line[:1], line[1:-2]
    kind = _KINDS.get(type_byte)
    if kind is None:
        raise BadReplyError(f"Protocol error, got {quote_word(type_byte).decode()} as reply type byte")
    is_sized_string = kind in (Kind.BULK, Kind.VERBATIM) or type_byte == _BULK_ERROR
    if kind not in AGGREGATES and not is_sized_string:
        return Reply(kind, text)
    size = integer_or_none(text)
    if size is None or size < -1:
        raise BadReplyError("Protocol error, the server's reply declares an invalid length")
    if size == -1:
        return Reply(Kind.NULL)
    if is_sized_string:
        start = _VERBATIM_PREFIX_LENGTH if kind is Kind.VERBATIM else 0
        return Reply(kind, source.read(size + 2)[start:-2])
    if depth == _MAX_DEPTH:
        raise BadReplyError(f"The reply is nested more than {_MAX_DEPTH} levels deep")
    item_count = 2 * size if kind is Kind.MAP else size
    items = tuple([read_reply(source, depth + 1) for _ in range(item_count)])
    return read_reply(source, depth + 1) if type_byte == _ATTRIBUTES else Reply(kind, items=items)
