"""Normalizes configuration text that was saved by an editor or on Windows, or copied from a web page.

Redis reads configuration files as bytes. So a byte-order mark, a non-breaking space or typographic quotes can
make a correct-looking line invalid, or become part of a password. This module replaces such characters by
their ASCII equivalents if the meaning is unambiguous. Otherwise the line is refused, with a message that
names the character.
"""

from __future__ import annotations

import codecs
import re
from collections.abc import Iterator

_MARKS = (
    # UTF-32 comes first, because its little-endian mark begins with that of UTF-16.
    (codecs.BOM_UTF32_LE, "utf-32"),
    (codecs.BOM_UTF32_BE, "utf-32"),
    (codecs.BOM_UTF16_LE, "utf-16"),
    (codecs.BOM_UTF16_BE, "utf-16"),
    (codecs.BOM_UTF8, "utf-8-sig"),
)
_SPACES = frozenset(
    "\u00a0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a\u202f\u205f\u3000"
)
_INVISIBLE = frozenset(
    "\u00ad\u200b\u200e\u200f\u2060\ufeff\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069"
)
"""Zero-width characters, except the joiners, which emoji and several writing systems need."""
_DASHES = frozenset("\u2010\u2011\u2012\u2013\u2014\u2015\u2212")
_QUOTES = {
    **dict.fromkeys("\u201c\u201d\u201e\u201f\u00ab\u00bb", '"'),
    **dict.fromkeys("\u2018\u2019\u201a\u201b", "'"),
}
_FRENCH = "\u00ab\u00bb"
_APOSTROPHE = "\u2019"
_BLANKS = " \t\n\v\f\r"
_WORDS_OF_NAMES = {"sentinel": 2}
"""Directives whose name has more than one word, with the number of words."""


class OddCharacterError(ValueError):
    """A line has a character whose meaning is unclear. The message names it and says what to do."""


def as_utf8(content: bytes) -> bytes:
    """Convert a text file to UTF-8 with LF line ends, without a byte-order mark.

    Raises ValueError if the content does not have the encoding that its byte-order mark names.
    """
    for mark, encoding in _MARKS:
        if content.startswith(mark):
            try:
                content = content.decode(encoding).encode()
            except UnicodeDecodeError:
                name = encoding.removesuffix("-sig").upper()
                raise ValueError(f"the file is marked as {name}, but it is damaged or not {name}") from None
            break
    else:
        content = _without_nulls(content)
    return content.replace(b"\r\n", b"\n").replace(b"\r", b"\n") if b"\r" in content else content


def _without_nulls(content: bytes) -> bytes:
    """Convert UTF-16 without a byte-order mark to UTF-8, and return any other content unchanged.

    Content is taken for UTF-16 if every second byte is NUL and no other byte is.
    """
    for first, encoding in ((1, "utf-16-le"), (0, "utf-16-be")):
        if content and len(content) % 2 == 0 and not any(content[first::2]) and all(content[1 - first :: 2]):
            return content.decode(encoding).encode()
    return content


def plain_line(line: bytes) -> bytes:
    """Replace non-breaking spaces, curly quotes and long dashes in a configuration line by plain ones.

    Text between plain quotes is not changed. Raises OddCharacterError if a character's meaning is unclear.
    """
    if line.isascii():
        return line
    text = line.decode("utf-8", "surrogateescape")
    if text.lstrip(_BLANKS + "".join(_SPACES | _INVISIBLE)).startswith("#"):
        return b"#"
    return "".join(_Plain(text).pieces()).encode("utf-8", "surrogateescape")


class _Plain:
    """Replaces curly quotes, long dashes and non-breaking spaces in one line by plain characters."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._at = 0
        self._word = ""
        """The part of the present word that was read already."""
        self._words_of_name = 1
        self._word_count = 0

    def pieces(self) -> Iterator[str]:
        """Convert the line, and yield the result in parts."""
        while self._at < len(self._text):
            character = self._text[self._at]
            if character in _BLANKS or character in _SPACES:
                self._end_word()
                self._at += 1
                yield " " if character in _SPACES else character
            elif character in ("'", '"'):
                yield self._quoted(character)
            elif character in _QUOTES:
                yield self._typographic(character)
            elif character in _INVISIBLE:
                self._drop(character)
            else:
                if character in _DASHES and self._is_in_name:
                    character = "-"
                self._word += character
                self._at += 1
                yield character

    @property
    def _is_in_name(self) -> bool:
        return self._word_count < self._words_of_name

    def _end_word(self) -> None:
        if self._word:
            self._words_of_name = max(self._words_of_name, _WORDS_OF_NAMES.get(self._word.lower(), 1))
            self._word_count += 1
            self._word = ""

    def _quoted(self, quote: str) -> str:
        """Read text between plain quotes, and return it unchanged."""
        pattern = r"\"(?:[^\"\\]|\\.)*\"?" if quote == '"' else r"'(?:[^'\\]|\\.)*'?"
        match = re.compile(pattern, re.DOTALL).match(self._text, self._at)
        assert match is not None
        self._at = match.end()
        self._word += match[0]
        return match[0]

    def _typographic(self, character: str) -> str:
        """Read text between curly quotes, and return it between plain quotes."""
        quote = _QUOTES[character]
        if self._word:
            if character == _APOSTROPHE:
                self._word += character
                self._at += 1
                return character
            raise self._odd(character)
        for end in range(self._at + 1, len(self._text)):
            closing = self._text[end]
            if _QUOTES.get(closing, closing) == quote and self._ends_word(end + 1):
                inner = self._text[self._at + 1 : end]
                if character in _FRENCH:
                    # Editors put a non-breaking space between French quotes and the text inside.
                    inner = inner.strip("".join(_SPACES))
                if quote in inner:
                    break
                self._at = end + 1
                self._word += quote
                return f"{quote}{inner}{quote}"
        raise self._odd(character)

    def _ends_word(self, at: int) -> bool:
        rest = self._text[at:].lstrip("".join(_INVISIBLE))
        return not rest or rest[0] in _BLANKS or rest[0] in _SPACES

    def _drop(self, character: str) -> None:
        """Skip an invisible character. Raises OddCharacterError if it is inside a value."""
        if self._word and not self._is_in_name and not self._ends_word(self._at):
            raise self._odd(character)
        self._at += 1

    def _odd(self, character: str) -> OddCharacterError:
        return OddCharacterError(
            f"the line has {_name(character)}: remove it, or put the value between plain double quotes if"
            " it belongs there"
        )


def odd_characters(line: bytes) -> str:
    """The names of all characters in a line that look like a plain blank, quote or dash, or are invisible."""
    if line.isascii():
        return ""
    odd = _SPACES | _INVISIBLE | _DASHES | _QUOTES.keys()
    text = line.decode("utf-8", "surrogateescape")
    return ", ".join([_name(each) for each in dict.fromkeys(text) if each in odd])


def odd_option(word: str) -> str:
    """An error message if the command-line option `word` begins with a Unicode dash, not `--`; else empty."""
    if word[:1] not in _DASHES:
        return ""
    return f"{word} begins with {_name(word[0])}: options begin with two hyphens (--)."


def _name(character: str) -> str:
    # Imported here, as few files have such characters.
    import unicodedata

    names = {"\u00a0": "non-breaking space", "\ufeff": "byte-order mark"}
    name = names.get(character) or unicodedata.name(character, "character").lower()
    article = "an" if name[0] in "aeio" else "a"
    return f"{article} {name} (U+{ord(character):04X})"
