"""The chunks of SCANDUMP and LOADCHUNK.

A cursor is 1 plus an offset into the tables of a filter, laid end to end. A chunk lies within one table, and
comes with the cursor of its end.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

_MAX_CHUNK_BYTES: Final = 16 << 20


def locate(tables: Iterable[bytearray], cursor: int) -> tuple[bytearray, int] | None:
    """The table and the offset in it at which `cursor` points, if there is one."""
    offset = cursor - 1
    for table in tables:
        if 0 <= offset < len(table):
            return table, offset
        offset -= len(table)
    return None


def chunk_at(tables: Iterable[bytearray], cursor: int) -> bytes:
    """The chunk that begins at `cursor`; empty at the end."""
    table, offset = locate(tables, cursor) or (bytearray(), 0)
    return bytes(table[offset : offset + _MAX_CHUNK_BYTES])


def store(table: bytearray, offset: int, chunk: bytes) -> bool:
    """Overwrite a part of `table`. Returns False, and changes nothing, if the chunk does not fit."""
    fits = offset + len(chunk) <= len(table)
    if fits:
        table[offset : offset + len(chunk)] = chunk
    return fits
