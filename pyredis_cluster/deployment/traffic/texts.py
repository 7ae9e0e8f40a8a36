"""Words and replies as short texts on one line. Letters of any script stay, and control codes are escaped."""

from __future__ import annotations

import io
import re
from typing import Final

from pyredis_cluster.diagnosis.wording import counted, shown_bytes
from pyredis_cluster.protocol.words import quote_word

_MOST_STRING_BYTES: Final = 40
_MOST_ELEMENTS: Final = 4
_MOST_CHARACTERS: Final = 100
_MOST_DEPTH: Final = 2
_needs_quotes = re.compile(r"""[ "'\\]|^$""").search


def word_text(word: bytes, most_bytes: int = 60) -> str:
    """Return a key or an argument, in quotes if redis-cli would need them. A long one is cut."""
    shown = word[:most_bytes]
    text = shown.decode(errors="surrogateescape")
    if not text.isprintable() or _needs_quotes(text):
        text = f'"{_escape(shown)}"'
    return text if shown == word else f"{text}..."


def _escape(data: bytes) -> str:
    if data.isascii():
        return quote_word(data)[1:-1].decode()
    return "".join(
        each if each.isprintable() and not each.isascii() else _escape_bytes(each)
        for each in data.decode(errors="surrogateescape")
    )


def _escape_bytes(character: str) -> str:
    return quote_word(character.encode(errors="surrogateescape"))[1:-1].decode()


def reply_text(wire: bytes) -> str:
    """Return a text such as `OK`, `(nil)` or `["a", 1, ...] (20 items)`. The reply may have been cut."""
    return _read_reply(io.BytesIO(wire), 0) if wire else "(no reply)"


def _read_reply(stream: io.BytesIO, depth: int) -> str:
    line = stream.readline()
    if depth and not line.endswith(b"\r\n"):
        return "..."
    kind, rest = line[:1], line[1:].removesuffix(b"\r\n")
    if kind == b"_" or (kind in b"$*" and rest == b"-1"):
        return "(nil)"
    if kind in b"$=" and rest.isdigit():
        return _read_string(stream, int(rest))
    if kind in b"*~>%" and rest.isdigit():
        return _read_elements(stream, int(rest) * (2 if kind == b"%" else 1), depth)
    text = _escape(rest).replace('\\"', '"')
    return f"(error) {text}" if kind == b"-" else text


def _read_string(stream: io.BytesIO, size: int) -> str:
    content = stream.read(size + 2)[:size]
    text = f'"{_escape(content[:_MOST_STRING_BYTES])}"'
    return text if len(content) == size <= _MOST_STRING_BYTES else f"{text}... ({shown_bytes(size)})"


def _read_elements(stream: io.BytesIO, count: int, depth: int) -> str:
    texts: list[str] = []
    while len(texts) < min(count, _MOST_ELEMENTS) and sum(map(len, texts)) < _MOST_CHARACTERS:
        if depth >= _MOST_DEPTH or (text := _read_reply(stream, depth + 1)) == "...":
            break
        texts.append(text)
    if len(texts) == count:
        return f"[{', '.join(texts)}]"
    stream.read()  # The elements that follow this array are unknown.
    return f"[{', '.join([*texts, '...'])}]" + ("" if depth else f" ({counted(count, 'item')})")
