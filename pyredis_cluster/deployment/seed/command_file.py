"""Reads commands as people pipe them into redis-cli: one on each line, or in RESP."""

from __future__ import annotations

import codecs
import io
import re
from collections.abc import Iterator
from typing import Final

from pyredis_cluster.protocol.words import UnbalancedQuotes, split_words

_COMMENTS: Final = (b"#", b"//")
_LINE_ENDS: Final = (b"\r\n", b"\n", b"")
_ARRAY: Final = re.compile(rb"\*(\d{1,9})")
_BULK: Final = re.compile(rb"\$(\d{1,10})")


class LineError(ValueError):
    """The command that begins at the line `number` cannot be read, or has failed."""

    def __init__(self, number: int, cause: str) -> None:
        super().__init__(cause)
        self.number = number


def commands_in(content: bytes) -> Iterator[tuple[int, list[bytes]]]:
    """Yield each command after the number of its first line. Raises LineError."""
    file = io.BytesIO(_as_plain_bytes(content))
    number = 0
    while line := file.readline():
        number += 1
        line = line.removeprefix(codecs.BOM_UTF8).strip()
        if not line or line.startswith(_COMMENTS):
            continue
        if array := _ARRAY.fullmatch(line):
            argv = [_read_bulk(file, number) for _ in range(int(array[1]))]
            if argv:
                yield number, argv
            number += sum(2 + word.count(b"\n") for word in argv)
        else:
            yield number, _words_of(line, number)


def _as_plain_bytes(content: bytes) -> bytes:
    """Undo what some editors do to a text: PowerShell writes UTF-16, and old Macs end lines with CR."""
    if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        try:
            content = content.decode("utf-16").encode()
        except UnicodeError:
            raise LineError(1, "the file begins like UTF-16, but is not") from None
    if b"\n" not in content:
        return content.replace(b"\r", b"\n")
    return content


def _words_of(line: bytes, number: int) -> list[bytes]:
    name = line.split(maxsplit=1)[0]
    if b"\0" in line or not name.decode("latin-1").isprintable():
        raise LineError(number, "this is neither a command nor an RDB file. Is the file compressed?")
    try:
        return split_words(line)
    except UnbalancedQuotes:
        raise LineError(number, "unbalanced quotes") from None


def _read_bulk(file: io.BytesIO, number: int) -> bytes:
    header = _BULK.fullmatch(file.readline().strip())
    if header is None:
        raise LineError(number, "the RESP command has fewer arguments than it announces")
    size = int(header[1])
    word = file.read(size)
    if len(word) < size or file.readline() not in _LINE_ENDS:
        raise LineError(number, f"an argument does not have the {size} bytes that RESP announces")
    return word
