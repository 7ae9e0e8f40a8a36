"""Decodes replies that a command returned as encoded bytes (`Raw`), since scripts need their values."""

from __future__ import annotations

from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import (
    FALSE,
    NULL_ARRAY,
    TRUE,
    BigNumber,
    Reply,
    SetReply,
    Status,
    Verbatim,
)


def decode(wire: bytes) -> Reply:
    """The Python value of an encoded reply, in the types that `protocol/reply.py` lists. O(bytes).

    Raises ValueError if `wire` is not a valid reply, which is a bug of the command.
    """
    reply, _ = _decode_at(wire, 0)
    return reply


def _decode_at(wire: bytes, at: int) -> tuple[Reply, int]:
    """The reply that begins at `at`, and where the next one begins."""
    end = wire.index(b"\r\n", at)
    kind, text, after = wire[at : at + 1], wire[at + 1 : end], end + 2
    match kind:
        case b"$" | b"=":
            size = int(text)
            if size < 0:
                return None, after
            data = wire[after : after + size]
            return Verbatim(data[4:], data[:3]) if kind == b"=" else data, after + size + 2
        case b"*" | b"~" | b"%":
            count = int(text)
            if count < 0:
                return NULL_ARRAY, after
            elements = []
            for _ in range(2 * count if kind == b"%" else count):
                element, after = _decode_at(wire, after)
                elements.append(element)
            if kind == b"%":
                return dict(zip(elements[::2], elements[1::2], strict=True)), after
            return SetReply(elements) if kind == b"~" else elements, after
        case b":":
            return int(text), after
        case b"+":
            return Status(text), after
        case b"-":
            return CommandError(text), after
        case b",":
            return float(text), after
        case b"(":
            return BigNumber(text), after
        case b"#":
            return TRUE if text == b"t" else FALSE, after
        case b"_":
            return None, after
    raise ValueError(f"not an encoded reply: {wire[at:end]!r}")
