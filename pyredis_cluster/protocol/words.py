"""Splits lines into words and quotes words, by Redis's rules for text that people write or read.

`split_words` is used for inline requests, redis.conf and the command line; `quote_word` for MONITOR, the log
and CONFIG REWRITE. `split_words(quote_word(data)) == [data]` for every `data`.
"""

import re

_NEEDS_CARE = re.compile(rb"[\"'\0\v\f]").search
_BLANKS = b" \t\n\v\f\r"
_WORD_ENDS = b" \t\n\r"
_TOKEN = re.compile(rb"[^ \t\n\r\"']+")
_IN_DOUBLE = re.compile(rb'[^\\"]+')
_IN_SINGLE = re.compile(rb"[^\\']+")
_HEX = re.compile(rb"\\x([0-9a-fA-F]{2})")

_UNESCAPED = {ord("n"): b"\n", ord("r"): b"\r", ord("t"): b"\t", ord("b"): b"\b", ord("a"): b"\a"}
_ESCAPES = {"\\": "\\\\", '"': '\\"', "\n": "\\n", "\r": "\\r", "\t": "\\t", "\a": "\\a", "\b": "\\b"}
_QUOTED = [
    _ESCAPES.get(chr(byte), chr(byte) if 0x20 <= byte < 0x7F else f"\\x{byte:02x}") for byte in range(256)
]
_PLAIN = re.compile(rb"[ !#-\[\]-~]*").fullmatch


class UnbalancedQuotes(ValueError):  # noqa: N818 - named for what is wrong
    """A quote is not closed, or its end is directly followed by another character."""


def split_words(line: bytes, *, joins_quotes: bool = False) -> list[bytes]:
    r"""The words of `line`, with quotes and escapes resolved.

    Words are separated by blanks. ``"…"`` supports ``\n \r \t \b \a \xHH`` and ``\`` before any other byte;
    ``'…'`` supports only ``\'``. A quote may begin within a word, and its end is the end of the word. A NUL
    byte ends the line, since it is a C string in Redis. Raises `UnbalancedQuotes`.

    With `joins_quotes`, a word goes on after a quote has ended, as in a shell and in Valkey 9.
    """
    if _NEEDS_CARE(line) is None:
        return line.split()
    line = line.partition(b"\0")[0]
    words: list[bytes] = []
    end = len(line)
    at = 0
    while True:
        while at < end and line[at] in _BLANKS:
            at += 1
        if at >= end:
            return words
        word, at = _next_word(line, at)
        while at < end and line[at] not in _BLANKS:
            if not joins_quotes:
                raise UnbalancedQuotes("unbalanced quotes")
            rest, at = _next_word(line, at)
            word += rest
        words.append(word)


def _next_word(line: bytes, at: int) -> tuple[bytes, int]:
    pieces: list[bytes] = []
    end = len(line)
    while at < end:
        byte = line[at]
        if byte in _WORD_ENDS:
            break
        if byte == 0x22:
            at = _double_quoted(line, at + 1, pieces)
            break
        if byte == 0x27:
            at = _single_quoted(line, at + 1, pieces)
            break
        match = _TOKEN.match(line, at)
        assert match is not None
        pieces.append(match[0])
        at = match.end()
    return b"".join(pieces), at


def _double_quoted(line: bytes, at: int, pieces: list[bytes]) -> int:
    end = len(line)
    while at < end:
        byte = line[at]
        if byte == 0x22:
            return at + 1
        if byte == 0x5C:
            if match := _HEX.match(line, at):
                pieces.append(bytes.fromhex(match[1].decode()))
                at += 4
            elif at + 1 < end:
                pieces.append(_UNESCAPED.get(line[at + 1], line[at + 1 : at + 2]))
                at += 2
            else:
                break
        else:
            match = _IN_DOUBLE.match(line, at)
            assert match is not None
            pieces.append(match[0])
            at = match.end()
    raise UnbalancedQuotes("unbalanced quotes")


def _single_quoted(line: bytes, at: int, pieces: list[bytes]) -> int:
    end = len(line)
    while at < end:
        byte = line[at]
        if byte == 0x27:
            return at + 1
        if byte == 0x5C:
            escaped = line[at + 1 : at + 2] == b"'"
            pieces.append(b"'" if escaped else b"\\")
            at += 2 if escaped else 1
        else:
            match = _IN_SINGLE.match(line, at)
            assert match is not None
            pieces.append(match[0])
            at = match.end()
    raise UnbalancedQuotes("unbalanced quotes")


def quote_word(data: bytes) -> bytes:
    """`data` in double quotes, with everything escaped except printable ASCII."""
    if _PLAIN(data):
        return b'"%b"' % data
    return b'"%b"' % data.decode("latin-1").translate(_QUOTED).encode()
