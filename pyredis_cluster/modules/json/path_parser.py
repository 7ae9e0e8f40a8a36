"""Parses paths. Spaces may stand between any two tokens.

The dialect is that of the real module, which no library has. jsonpath-ng, the nearest, lacks legacy paths and
the module's errors and comparisons, and takes 25 times as long for a new path.

path        "$" steps
steps       [first] {".." selector | "." selector | bracket}    `first` is a selector without a dot
selector    name | "*" | bracket
bracket     "[" ("*" | string {"," string} | [integer] ":" [integer] [":" [stride]]
            | integer {"," integer} | "?" any) "]"
any         all {"||" all}
all         test {"&&" test}
test        "(" any ")" | operand [comparison operand]
operand     number | string | "true" | "false" | "null" | "@" steps | "$" steps
"""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import lru_cache
from typing import Final, NoReturn

from pyredis_cluster.modules.json import paths
from pyredis_cluster.modules.json.paths import Condition, Operand, Path, Step
from pyredis_cluster.modules.json.text import parse

MAX_NESTING: Final = 32
"""How many filters and parentheses may be nested."""
_MAX_CACHED_BYTES: Final = 512

_NAME: Final = r"[A-Za-z0-9_\-`~#$%^:;/+]+"
_INTEGER: Final = r"-?(?:0|[1-9][0-9]{0,18})(?![0-9])"
_STRING: Final = r""""(?:[^"\\]|\\["'\\])*+"|'(?:[^'\\]|\\["'\\])*+'"""
_CONSTANT: Final = r"-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?|true|false|null"

_IN_BRACKET: Final = "'<string>[,<string>,...]', '<number>', ['start:end:steps'], '*'"
_OPERANDS: Final = "decimal, from_current, from_root, boolean_true, boolean_false, null"


def parse_path(given: bytes) -> Path:
    """Parse a JSONPath or a legacy path. Raises ValueError."""
    return _cached(given) if len(given) <= _MAX_CACHED_BYTES else _parsed(given)


def _parsed(given: bytes) -> Path:
    text = original = given.decode()
    if text == ".":
        text = "$"
    elif text[:2] not in ("$", "$.", "$["):
        text = "$." + text.removeprefix(".")
    return Path(original, text, _Parser(text).path())


_cached = lru_cache(maxsize=1024)(_parsed)


class _Parser:
    """Each method consumes the part of the grammar that it is named after, or raises ValueError."""

    def __init__(self, text: str) -> None:
        self._text = text
        self._position = 1
        self._nesting = 0

    def _accept(self, pattern: str) -> str:
        """Consume and return the next token if it matches. Otherwise the result is empty."""
        while self._text.startswith(" ", self._position):
            self._position += 1
        found = re.compile(pattern).match(self._text, self._position)
        self._position = found.end() if found else self._position
        return found[0] if found else ""

    def _expect(self, pattern: str, expected: str) -> str:
        return self._accept(pattern) or self._fail(expected)

    def _fail(self, expected: str, position: int | None = None) -> NoReturn:
        position = self._position if position is None else position
        before, rest = self._text[:position], self._text[position:]
        marked = f"{before} ---->>>> {rest}" if rest else f"{before} <<<<----"
        where = f'Error occurred on position {len(before.encode())}, "{marked}"'
        raise ValueError(f"{where}, expected one of the following: {expected}.")

    def path(self) -> list[Step]:
        steps = self._steps()
        if self._position < len(self._text):
            self._fail("EOI, '..'")
        return steps

    def _steps(self) -> list[Step]:
        steps: list[Step] = [paths.Names([name])] if (name := self._accept(_NAME)) else []
        while True:
            dots = self._accept(r"\.\.?")
            if dots == "..":
                steps.append(paths.descendants)
            if self._accept(r"\["):
                steps.append(self._bracket())
            elif not dots:
                return steps
            elif self._accept(r"\*"):
                steps.append(paths.members)
            else:
                steps.append(paths.Names([self._expect(_NAME, "<string>, '*'")]))

    def _bracket(self) -> Step:
        opening = self._position - 1
        step: Step
        if self._accept(r"\?"):
            step = paths.Filter(self._any())
            self._expect(r"\]", "and, or")
            return step
        start = self._position
        if self._accept(r"\*"):
            step, others = paths.members, "'<string>[,<string>,...]', '<number>', ['start:end:steps']"
        elif string := self._accept(_STRING):
            step = paths.Names([_unquoted(each) for each in self._list(string, _STRING, "<string>")])
            others = "'<number>', ['start:end:steps']"
        else:
            step, others = self._numbers(), "['start:end:steps']"
        if not self._accept(r"\]"):
            self._fail(*(("EOI, '..'", opening) if isinstance(step, paths.Range) else (others, start)))
        return step

    def _list(self, first: str, pattern: str, expected: str) -> list[str]:
        items = [first]
        while self._accept(","):
            items.append(self._expect(pattern, expected))
        return items

    def _numbers(self) -> Step:
        first = self._accept(_INTEGER)
        if not self._accept(":"):
            return paths.Indexes(
                [*map(int, self._list(first or self._fail(_IN_BRACKET), _INTEGER, "'<number>'"))]
            )
        end = self._accept(_INTEGER)
        has_stride = self._accept(":") and not self._text[self._position :].lstrip(" ").startswith("]")
        stride = self._expect("[1-9][0-9]{0,18}", "pos_number") if has_stride else ""
        return paths.Range(slice(*[int(each) if each else None for each in (first, end, stride)]))

    def _any(self) -> Condition:
        self._nesting += 1
        if self._nesting > MAX_NESTING:
            raise ValueError(f"ERR the path has more than {MAX_NESTING} nested filters and parentheses")
        choices = self._joined(lambda: self._joined(self._test, "&&", all), r"\|\|", any)
        self._nesting -= 1
        return choices

    def _joined(self, part: Callable[[], Condition], symbol: str, combine: Callable[..., bool]) -> Condition:
        parts = [part()]
        while self._accept(symbol):
            parts.append(part())
        if len(parts) == 1:
            return parts[0]
        return lambda node, budget: combine(each(node, budget) for each in parts)

    def _test(self) -> Condition:
        if self._accept(r"\("):
            condition = self._any()
            self._expect(r"\)", "and, or")
            return condition
        left = self._operand("single_filter")
        if not (symbol := self._accept("[<>=!]=|[<>]|=~")):
            return lambda node, budget: paths.exists(left(node, budget), budget)
        right = self._operand(_OPERANDS)
        return lambda node, budget: paths.compares(symbol, left(node, budget), right(node, budget), budget)

    def _operand(self, expected: str) -> Operand:
        if origin := self._accept("[@$]"):
            steps = self._steps()
            return lambda node, budget: [
                each for _, each in paths.follow(steps, node if origin == "@" else budget.root, budget)
            ]
        string = self._accept(_STRING)
        constant = [_unquoted(string) if string else parse(self._expect(_CONSTANT, expected).encode())]
        return lambda node, budget: constant


def _unquoted(string: str) -> str:
    return re.sub(r"\\(.)", r"\1", string[1:-1])
