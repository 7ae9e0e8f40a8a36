"""Detects the format of a file, and the time when it was saved, from its content."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Final

from pyredis_cluster.persistence.aof.stream import AofFormatError, CommandReader
from pyredis_cluster.persistence.rdb.header_fields import read_header_fields

_RDB_HEADER: Final = re.compile(rb"REDIS\d{4}|VALKEY\d{3}")
_RESP: Final = re.compile(rb"(#TS:\d+\r\n)*\*\d+\r\n\$")
_RESP_WITHOUT_CR: Final = re.compile(rb"(#TS:\d+\n)*\*\d+\n\$")
_START_OF_AOF: Final = re.compile(rb"#TS:\d+\r\n|\*2\r\n\$6\r\nSELECT\r\n")
_TIMESTAMP: Final = re.compile(rb"#TS:(\d{1,12})\r\n\*")
_CHUNK_BYTES: Final = 1 << 20


def is_rdb(content: bytes) -> bool:
    """Return whether `content` begins with RDB data."""
    return _RDB_HEADER.match(content) is not None


def is_aof_preamble(content: bytes) -> bool:
    """Return whether the RDB data at the start of `content` says that it is part of an AOF."""
    fields = read_header_fields(content)
    return b"1" in (fields.get(b"aof-base"), fields.get(b"aof-preamble"))


def has_commands_at(content: bytes, position: int) -> bool:
    """Return whether commands in the form of an AOF begin at `position`."""
    return _RESP.match(content, position) is not None


def has_lost_carriage_returns(content: bytes) -> bool:
    """Return whether `content` is RESP whose line ends were converted to LF, as git does on Windows."""
    return _RESP_WITHOUT_CR.match(content) is not None


def is_written_by_server(content: bytes, is_data_command: Callable[[list[bytes]], bool]) -> bool:
    """Return whether `content` is an AOF, rather than RESP that a user has made for `redis-cli --pipe`.

    An AOF begins with a timestamp or SELECT, and `is_data_command` is true for all its commands. O(size).
    """
    if not _START_OF_AOF.match(content):
        return False
    reader = CommandReader(content)
    try:
        while requests := reader.read(_CHUNK_BYTES):
            if not all(map(is_data_command, requests)):
                return False
    except AofFormatError:
        return False
    return True


def find_save_time_ms(contents: Sequence[bytes]) -> int | None:
    """Return the latest Unix time that is recorded in a dump or the files of an AOF, or None."""
    times_s = [int(text) for content in contents for text in _TIMESTAMP.findall(content)[-1:]]
    created = read_header_fields(contents[0]).get(b"ctime", b"")
    if created.isdigit() and len(created) <= 12:  # A longer number is no plausible time in seconds.
        times_s.append(int(created))
    return 1000 * max(times_s) if times_s else None
