"""Turns replies into the texts that redis-cli prints. The caller adds the final line end."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Final

from pyredis_cluster.cli.client.replies import AGGREGATES, Kind, Reply
from pyredis_cluster.protocol.words import quote_word

_TYPE_LABELS: Final = {
    Kind.ERROR: b"(error) ",
    Kind.INTEGER: b"(integer) ",
    Kind.DOUBLE: b"(double) ",
    Kind.BIG_NUMBER: b"(big number) ",
    Kind.NULL: b"(nil)",
}
_EMPTY_TYPE_NAMES: Final = {Kind.ARRAY: b"array", Kind.SET: b"set", Kind.MAP: b"hash", Kind.PUSH: b"push"}
_MARKS_AFTER_NUMBER: Final = {Kind.ARRAY: b")", Kind.SET: b"~", Kind.MAP: b"#", Kind.PUSH: b")"}
_STRING_KINDS: Final = frozenset({Kind.STATUS, Kind.BULK, Kind.VERBATIM})

_PLAIN_TEXT_COMMANDS: Final = frozenset(
    {
        *(b"info", b"lolwut", b"client info", b"client list", b"cluster info", b"cluster nodes"),
        *(b"debug client-eviction", b"debug htstats", b"debug htstats-key"),
        *(b"latency doctor", b"latency graph", b"memory doctor", b"memory malloc-stats"),
    }
)


def is_report(request: Sequence[bytes]) -> bool:
    """Return whether the reply to `request` is plain text, like that of INFO, and is printed unformatted."""
    return (
        request[0].lower() in _PLAIN_TEXT_COMMANDS or b" ".join(request[:2]).lower() in _PLAIN_TEXT_COMMANDS
    )


def format_for_terminal(reply: Reply, indent: bytes = b"") -> bytes:
    """Format a reply as redis-cli does on a terminal: with types, quotes and numbered elements.

    Every line after the first begins with `indent`.
    """
    kind = reply.kind
    if kind is Kind.BULK:
        return quote_word(reply.text)
    if kind is Kind.BOOLEAN:
        return b"(%b)" % _format_boolean(reply)
    if kind not in AGGREGATES:
        return _TYPE_LABELS.get(kind, b"") + reply.text
    if not reply.items:
        return b"(empty %b)" % _EMPTY_TYPE_NAMES[kind]
    number_width = len(str(len(reply.pairs if kind is Kind.MAP else reply.items)))
    inner_indent = indent + b" " * (number_width + 2)
    if kind is Kind.MAP:
        entries = [_format_map_entry(key, value, inner_indent) for key, value in reply.pairs]
    else:
        entries = [format_for_terminal(item, inner_indent) for item in reply.items]
    numbered = [
        b"%*d%b %b" % (number_width, number, _MARKS_AFTER_NUMBER[kind], entry)
        for number, entry in enumerate(entries, 1)
    ]
    return (b"\n" + indent).join(numbered)


def _format_map_entry(key: Reply, value: Reply, indent: bytes) -> bytes:
    """Format `key => value`. A value of several lines begins on a new line."""
    gap = b"\n" + indent if _takes_several_lines(value) else b""
    return b"%b => %b%b" % (format_for_terminal(key, indent), gap, format_for_terminal(value, indent))


def _takes_several_lines(reply: Reply) -> bool:
    values = reply.items[1::2] if reply.kind is Kind.MAP else reply.items
    return len(values) > 1 or any(map(_takes_several_lines, values))


def format_invalidation(push: Reply) -> bytes | None:
    """Format an invalidation message of client tracking. Return None for other messages."""
    match push.items:
        case (Reply(text=b"invalidate"), Reply(kind=Kind.ARRAY, items=keys)):
            return b"-> invalidate: " + b", ".join([b"'%b'" % key.text for key in keys])
    return None


def format_raw(reply: Reply, delimiter: bytes = b"\n") -> bytes:
    """Format a reply for a pipe: only the values, with `delimiter` between them."""
    if reply.kind is Kind.MAP:
        return delimiter.join(
            [format_raw(key, delimiter) + b" " + format_raw(value, delimiter) for key, value in reply.pairs]
        )
    if reply.kind in AGGREGATES:
        return delimiter.join([format_raw(item, delimiter) for item in reply.items])
    if reply.kind is Kind.BOOLEAN:
        return b"(%b)" % _format_boolean(reply)
    return reply.text + b"\n" if reply.is_error else reply.text


def format_csv(reply: Reply) -> bytes:
    """Format a reply as one line of comma-separated values."""
    kind = reply.kind
    if kind in AGGREGATES:
        return b",".join(map(format_csv, reply.items))
    if kind is Kind.ERROR:
        return b"ERROR," + quote_word(reply.text)
    if kind in _STRING_KINDS:
        return quote_word(reply.text)
    if kind is Kind.BOOLEAN:
        return _format_boolean(reply)
    return b"NULL" if kind is Kind.NULL else reply.text


def format_json(reply: Reply) -> bytes:
    """Format a reply as JSON. An error becomes `error:"…"`. Non-ASCII bytes in strings are not escaped."""
    kind = reply.kind
    if kind is Kind.MAP:
        return b"{%b}" % b",".join([_json_key(key) + b":" + format_json(value) for key, value in reply.pairs])
    if kind in AGGREGATES:
        return b"[%b]" % b",".join(map(format_json, reply.items))
    if kind is Kind.ERROR:
        return b"error:" + _json_string(reply.text)
    if kind in _STRING_KINDS:
        return _json_string(reply.text)
    if kind is Kind.BOOLEAN:
        return _format_boolean(reply)
    return b"null" if kind is Kind.NULL else reply.text


def _json_key(key: Reply) -> bytes:
    """Format the key of a map. JSON allows only strings as keys, so any other value is put in quotes."""
    return format_json(key) if key.kind in _STRING_KINDS else _json_string(format_json(key))


def _json_string(text: bytes) -> bytes:
    """Quote `text` as a JSON string. Going through Latin-1 leaves all non-ASCII bytes unchanged."""
    return json.dumps(text.decode("latin-1"), ensure_ascii=False).encode("latin-1")


def _format_boolean(reply: Reply) -> bytes:
    return b"true" if reply.text == b"t" else b"false"
