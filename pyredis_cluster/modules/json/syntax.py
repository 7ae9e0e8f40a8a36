"""Finds the first error in JSON text, and words it as the real module does.

The standard library parses faster, but has other messages and accepts more. So this check runs only on text
that the library has refused, or may have accepted wrongly.
"""

from __future__ import annotations

import re
from typing import Final, NoReturn

from pyredis_cluster.modules.json.numbers import read_double

MAX_DEPTH: Final = 127
"""How many arrays and objects may be nested."""

_SPACE = re.compile(rb"[ \t\r\n]*")
_DIGITS = re.compile(rb"\d+")
_PLAIN = re.compile(rb'[^"\\\x00-\x1f]*')
_WORDS: Final = {b"t": b"true", b"f": b"false", b"n": b"null"}
_HIGH_SURROGATES: Final = range(0xD800, 0xDC00)
_LOW_SURROGATES: Final = range(0xDC00, 0xE000)


def check_syntax(text: bytes, *, allows_rest: bool) -> None:
    """Raise ValueError unless `text` is one value. With `allows_rest`, anything may follow it."""
    checker = _Checker(text)
    checker.value(depth=0)
    if not allows_rest and checker.peek():
        checker.fail("trailing characters", ahead=1)


class _Checker:
    """Each method consumes the part of the grammar that it is named after, or raises ValueError."""

    def __init__(self, text: bytes) -> None:
        self._text = text
        self._position = 0

    def fail(self, reason: str, ahead: int = 0) -> NoReturn:
        before = self._text[: self._position + ahead]
        line, column = before.count(b"\n") + 1, len(before.rpartition(b"\n")[2])
        raise ValueError(f"{reason} at line {line} column {column}")

    def peek(self) -> bytes:
        """Skip white space, and return the next byte. It is empty at the end."""
        self._skip(_SPACE)
        return self._text[self._position : self._position + 1]

    def _skip(self, pattern: re.Pattern[bytes]) -> bytes:
        found = pattern.match(self._text, self._position)
        self._position = found.end() if found else self._position
        return found[0] if found else b""

    def _accept(self, *choices: bytes) -> bool:
        found = self._text.startswith(choices, self._position)
        self._position += found
        return found

    def _take(self, inside: str) -> bytes:
        if self._position == len(self._text):
            self.fail(f"EOF while parsing {inside}")
        self._position += 1
        return self._text[self._position - 1 : self._position]

    def _token(self, inside: str) -> bytes:
        self.peek()
        return self._take(inside)

    def value(self, depth: int) -> None:
        first = self._token("a value")
        if first in b"[{":
            if depth == MAX_DEPTH:
                self.fail("recursion limit exceeded")
            self._container(depth + 1, is_object=first == b"{")
        elif first == b'"':
            self._string()
        elif first in b"-0123456789":
            self._position -= 1
            self._number()
        elif first not in _WORDS:
            self.fail("expected value")
        elif any(self._take("a value")[0] != letter for letter in _WORDS[first][1:]):
            self.fail("expected ident")

    def _container(self, depth: int, *, is_object: bool) -> None:
        end, inside = (b"}", "an object") if is_object else (b"]", "a list")
        if self.peek() in (end, b""):
            self._take(inside)
            return
        while True:
            if is_object:
                self._key()
            self.value(depth)
            if (separator := self._token(inside)) == end:
                return
            if separator != b",":
                self.fail(f"expected `,` or `{end.decode()}`")
            if self.peek() == end:
                self.fail("trailing comma", ahead=1)

    def _key(self) -> None:
        if self._token("a value") != b'"':
            self.fail("key must be a string")
        self._string()
        if self._token("an object") != b":":
            self.fail("expected `:`")

    def _number(self) -> None:
        start, ahead = self._position, 0
        self._accept(b"-")
        if (whole := self._digits()).startswith(b"0") and len(whole) > 1:
            self.fail("invalid number", ahead=2 - len(whole))
        if self._accept(b"."):
            self._digits()
        if self._accept(b"e", b"E"):
            self._accept(b"+", b"-")
            digits = self._digits()
            # The real module stops at the digit with which the exponent exceeds 32 bits.
            length = len(digits) - len(digits.lstrip(b"0")) + 10
            ahead = min(0, length + (int(digits[length - 10 : length] or 0) < 1 << 31) - len(digits))
        try:
            read_double(self._text[start : self._position].decode())
        except ValueError as error:
            self.fail(str(error), ahead)

    def _digits(self) -> bytes:
        if not (digits := self._skip(_DIGITS)):
            self._take("a value")
            self.fail("invalid number")
        return digits

    def _string(self) -> None:
        while True:
            self._skip(_PLAIN)
            if (special := self._take("a string")) == b'"':
                return
            if special != b"\\":
                self.fail(r"control character (\u0000-\u001F) found while parsing a string")
            if (escaped := self._take("a string")) == b"u":
                self._code_point()
            elif escaped not in b'"\\/bfnrt':
                self.fail("invalid escape")

    def _code_point(self) -> None:
        unit = self._code_unit()
        if unit in _HIGH_SURROGATES and (self._take("a string") != b"\\" or self._take("a string") != b"u"):
            self.fail("unexpected end of hex escape")
        if unit in _LOW_SURROGATES or (unit in _HIGH_SURROGATES and self._code_unit() not in _LOW_SURROGATES):
            self.fail("lone leading surrogate in hex escape")

    def _code_unit(self) -> int:
        digits = b"".join([self._take("a string") for _ in range(4)])
        if rest := digits.lstrip(b"0123456789abcdefABCDEF"):
            self.fail("invalid escape", ahead=1 - len(rest))
        return int(digits, 16)
