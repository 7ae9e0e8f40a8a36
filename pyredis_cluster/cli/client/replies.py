"""Replies as a server sent them.

Client libraries make the same Python value of a status and a bulk string, or of an array and a set, and turn
the digits of a double into a float. redis-cli shows these differences, so they are kept here.

Source: https://redis.io/docs/latest/develop/reference/protocol-spec/
"""

from __future__ import annotations

from enum import Enum
from typing import Final, NamedTuple, Protocol

from pyredis_cluster.protocol.numbers import integer_or_none
from pyredis_cluster.protocol.reply_reader import BadReplyError
from pyredis_cluster.protocol.words import quote_word

_MAX_DEPTH: Final = 200
_FORMAT_LENGTH: Final = len(b"txt:")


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
    """A reply. An aggregate has `items`, for a map keys and values in turn. Other replies have `text`."""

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
    """Received bytes, such as an `io.BytesIO`."""

    def readline(self) -> bytes:
        """Return the next line with its end."""

    def read(self, count: int, /) -> bytes:
        """Return the next `count` bytes."""


def read_reply(source: Source, depth: int = 0) -> Reply:
    """Read one reply. Attributes before it are dropped. Raises BadReplyError."""
    line = source.readline()
    first, text = line[:1], line[1:-2]
    kind = _KINDS.get(first)
    if kind is None:
        raise BadReplyError(f"Protocol error, got {quote_word(first).decode()} as reply type byte")
    if kind not in AGGREGATES and kind not in (Kind.BULK, Kind.VERBATIM) and first != _BULK_ERROR:
        return Reply(kind, text)
    size = integer_or_none(text)
    if size is None or size < -1:
        raise BadReplyError("Protocol error, bad length")
    if size == -1:
        return Reply(Kind.NULL)
    if kind not in AGGREGATES:
        return Reply(kind, source.read(size + 2)[_FORMAT_LENGTH if kind is Kind.VERBATIM else 0 : -2])
    if depth == _MAX_DEPTH:
        raise BadReplyError(f"The reply is nested more than {_MAX_DEPTH} levels deep")
    items = tuple([read_reply(source, depth + 1) for _ in range(2 * size if kind is Kind.MAP else size)])
    return read_reply(source, depth + 1) if first == _ATTRIBUTES else Reply(kind, items=items)
