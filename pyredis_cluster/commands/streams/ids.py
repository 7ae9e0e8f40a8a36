"""Parses ids of stream entries in requests."""

from __future__ import annotations

import re

from pyredis_cluster.keyspace.types.stream_id import HIGHEST, MAX_ID, MIN_ID, StreamId, next_id, previous_id
from pyredis_cluster.protocol.errors import CommandError, c_string

INVALID_ID = "ERR Invalid stream ID specified as stream command argument"
_INVALID_START = "ERR invalid start ID for the interval"
_INVALID_END = "ERR invalid end ID for the interval"

_MAX_TEXT_BYTES = 127
_SURELY_SMALL_DIGITS = 18
_NUMBER = re.compile(rb"[ \t-\r]*([+-]?)([0-9]+)")
_NEGATIVE = re.compile(rb"-[1-9][0-9]*")


def parse_id(text: bytes, missing_sequence: int = 0) -> StreamId:
    """Parse an id: `ms-seq`, or only `ms`, for which `missing_sequence` is the sequence number.

    Raises an error for anything else, also for `-` and `+`.
    """
    ms, dash, seq = text.partition(b"-")
    if ms.isdigit() and len(ms) <= _SURELY_SMALL_DIGITS:
        if seq.isdigit() and len(seq) <= _SURELY_SMALL_DIGITS:
            return int(ms), int(seq)
        if not dash:
            return int(ms), missing_sequence
    if len(text) > _MAX_TEXT_BYTES:
        raise CommandError(INVALID_ID)
    ms, dash, seq = c_string(text).partition(b"-")
    return _number(ms), _number(seq) if dash else missing_sequence


def _number(text: bytes) -> int:
    """Parse an unsigned 64-bit integer. Like Redis, accept blanks, a sign and zeros before it."""
    match = _NUMBER.fullmatch(text)
    if match is None:
        raise CommandError(INVALID_ID)
    number = int(match[2])
    # Like Redis, refuse `-5`, but let `-05` wrap around to a very large number.
    if number > HIGHEST or (_NEGATIVE.fullmatch(text) and number <= 1 << 63):
        raise CommandError(INVALID_ID)
    return -number & HIGHEST if match[1] == b"-" else number


def parse_partial_id(text: bytes) -> tuple[StreamId, bool]:
    """Parse the id in an XADD request. Also returns whether the server chooses its sequence number."""
    ms, dash, seq = text.partition(b"-")
    if dash and seq == b"*" and len(text) <= _MAX_TEXT_BYTES:
        return (_number(ms), 0), True
    return parse_id(text), False


def parse_bound(text: bytes, missing_sequence: int = 0) -> StreamId:
    """Parse an id, or `-` for the lowest and `+` for the highest one.

    An id without a sequence number gets `missing_sequence`. Raises an error for anything else.
    """
    if text == b"-":
        return MIN_ID
    if text == b"+":
        return MAX_ID
    return parse_id(text, missing_sequence)


def parse_start(text: bytes) -> StreamId:
    """Parse the start of an interval, and return the first id in it. A leading `(` excludes the given id."""
    if text[:1] != b"(" or len(text) == 1:
        return parse_bound(text)
    excluded = parse_id(text[1:])
    if excluded == MAX_ID:
        raise CommandError(_INVALID_START)
    return next_id(excluded)


def parse_end(text: bytes) -> StreamId:
    """Parse the end of an interval, and return the last id in it. A leading `(` excludes the given id.

    If the id has no sequence number, it gets the highest possible one.
    """
    if text[:1] != b"(" or len(text) == 1:
        return parse_bound(text, HIGHEST)
    excluded = parse_id(text[1:], HIGHEST)
    if excluded == MIN_ID:
        raise CommandError(_INVALID_END)
    return previous_id(excluded)
