"""Reads the comments with which users turn a rule off for one statement."""

from __future__ import annotations

import contextlib
import difflib
import re
import sys
import tokenize
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from pyredis_cluster.finders.judge.rules import RULES
from pyredis_cluster.finders.project import PROJECT

COMMENT: Final = "# pyredis-cluster: ignore[{}]"
_PATTERN: Final = re.compile(r"#\s*pyredis[-_]cluster\s*:\s*ignore\s*(?:\[([^]]*)\])?", re.I)


class IgnoreComments:
    """A comment applies to the statement that it is in or follows. On its own line, to the next one."""

    def __init__(self, problems: set[str]) -> None:
        """A message for each wrong comment is added to `problems`."""
        self._problems = problems
        self._files: dict[str, dict[int, set[str]]] = {}

    def rules_at(self, lines: Iterable[str]) -> set[str]:
        """The rules that are ignored at any of these lines, such as `shop.py:31`."""
        rules: set[str] = set()
        for name, _, number in (line.rpartition(":") for line in lines):
            if name not in self._files:
                self._files[name] = self._read(name)
            rules.update(self._files[name].get(int(number), ()) if number.isdecimal() else ())
        return rules

    def _read(self, name: str) -> dict[int, set[str]]:
        by_line: dict[int, set[str]] = {}
        rules: set[str] = set()
        first = 1
        for token in _tokens_of(name):
            if token.type == tokenize.COMMENT and (found := _PATTERN.search(token.string)):
                rules |= self._checked(found[1] or "", f"{name}:{token.start[0]}")
            elif token.type == tokenize.NEWLINE:
                by_line |= dict.fromkeys(range(first, token.start[0] + 1), rules)
                rules, first = set(), token.start[0] + 1
        return by_line

    def _checked(self, text: str, line: str) -> set[str]:
        names = set(text.lower().replace("-", "_").replace(",", " ").split())
        if not names:
            self._problems.add(f"{line}: the comment must name a rule, as in `{COMMENT.format('lost_ttl')}`.")
        for name in names.difference(RULES):
            hint = "".join(f" Did you mean {each}?" for each in difflib.get_close_matches(name, RULES, 1))
            self._problems.add(f"{line}: the bug search has no rule {name!r} to ignore.{hint}")
        return names


def _tokens_of(name: str) -> list[tokenize.TokenInfo]:
    """The tokens of a source file that mentions us."""
    for folder in (PROJECT.root, *sys.path):
        with contextlib.suppress(OSError, ValueError, SyntaxError, tokenize.TokenError):
            with tokenize.open(Path(folder, name)) as file:
                lines = file.readlines()
            return (
                list(tokenize.generate_tokens(iter(lines).__next__))
                if any(map(_PATTERN.search, lines))
                else []
            )
    return []
