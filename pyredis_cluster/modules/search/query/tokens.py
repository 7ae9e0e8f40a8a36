"""Splits a query into tokens. Punctuation without a meaning only separates them."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from pyredis_cluster.protocol.errors import CommandError

MAX_TOKENS: Final = 100_000

_WORD: Final = rb"(?:[\w\x80-\xff]|\\[^A-Za-z0-9\x80-\xff])+"
_NUMBER: Final = rb"(?:-?\d+(?:\.\d+)?|%b)(?:[eE][-+]?\d+)?|[-+]?(?i:inf)"
_WORD_GOES_ON: Final = rb"(?![\w\x80-\xff*]|\\[^A-Za-z0-9])"


def _pattern(kinds: dict[str, bytes]) -> re.Pattern[bytes]:
    return re.compile(
        b"|".join([b"(?P<%b>%b)" % (kind.encode(), text) for kind, text in kinds.items()]), re.DOTALL
    )


_FIRST: Final = _pattern(
    {
        "number": rb"(?:%b)%b" % (_NUMBER % rb"(?!)", _WORD_GOES_ON),
        "pattern": rb"\*%b\*?|%b\*" % (_WORD, _WORD),
        "word": _WORD,
        "field": b"@" + _WORD,
        "parameter": rb"\$" + _WORD,
        "sign": rb'=>|[-~|():;{}\[\]*%"]',
    }
)
_STRING: Final = rb"""(?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*')"""
_SECOND: Final = _pattern(
    {
        "wildcard": rb"w'(?:\\.|[^'\\])+'",
        "number": rb"(?:\+?%b)%b" % (_NUMBER % rb"-?\.\d+", _WORD_GOES_ON),
        "pattern": rb"\*(?:\$?%b|%b)\*?|(?:\$?%b|%b)\*" % (_WORD, _STRING, _WORD, _STRING),
        "string": _STRING,
        "word": _WORD,
        "field": b"@" + _WORD,
        "parameter": rb"\$" + _WORD,
        "sign": rb'=>|[=!<>]=|[-~|():;{}\[\]*%"<>]',
    }
)


class Token(NamedTuple):
    """A token as it stands in the query. The kind of a sign is the sign itself, such as `|`."""

    kind: str
    text: bytes
    offset: int


END: Final = Token("end", b"", 0)


class Tokens:
    """The tokens of a query, and how many of them the parser has taken."""

    def __init__(self, query: bytes, dialect: int) -> None:
        self._tokens: list[Token] = []
        for found in (_FIRST if dialect == 1 else _SECOND).finditer(query):
            kind = found[0].decode() if found.lastgroup == "sign" else str(found.lastgroup)
            self._tokens.append(Token(kind, found[0], found.start()))
            if len(self._tokens) > MAX_TOKENS:
                raise CommandError(f"The query is too long: it has more than {MAX_TOKENS} parts")
        self._at = 0

    def peek(self, ahead: int = 0) -> Token:
        """The next token, or one after it."""
        at = self._at + ahead
        return self._tokens[at] if at < len(self._tokens) else END

    def accept(self, *kinds: str) -> Token | None:
        """Take the next token if it is of one of these kinds."""
        token = self.peek()
        if token.kind not in kinds:
            return None
        self._at += 1
        return token

    def accept_word(self, word: bytes) -> bool:
        """Take the next token if it is this word, in any case."""
        return self.peek().text.upper() == word and self.accept("word") is not None

    def expect(self, *kinds: str) -> Token:
        """Take the next token, which must be of one of these kinds. Raises CommandError."""
        token = self.accept(*kinds)
        if token is None:
            raise self.syntax_error()
        return token

    def syntax_error(self) -> CommandError:
        """The error for the next token. It quotes the last one that is no sign."""
        seen = self._tokens[: self._at + 1]
        if self.peek().kind == "=>" and self.peek(1).kind == "[":  # KNN in dialect 1, or in the wrong place
            return CommandError(b"Syntax error at offset %d near >[" % self.peek().offset)
        near = next((each for each in reversed(seen) if each.kind.isalpha()), END)
        text = near.text.strip(b"@$*\"'")
        return CommandError(b"Syntax error at offset %d near %b" % (seen[-1].offset if seen else 0, text))
