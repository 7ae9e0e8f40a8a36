"""Reads the arguments of a subcommand of FAULT, so that none is dropped and each error names its word."""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Collection, Iterator
from typing import Final

from pyredis_cluster.diagnosis.wording import did_you_mean
from pyredis_cluster.execution.declarations.command import Command
from pyredis_cluster.protocol.errors import CommandError

_MAX_SHOWN_BYTES: Final = 64
_NOT_SHOWN: Final = re.compile(r"[a-z-]+=|[()]")
"""The parts of a declared syntax that only COMMAND DOCS needs."""
_KEYWORD: Final = re.compile(r"\b[A-Z][A-Z-]+\b")


def quote(word: bytes) -> str:
    """A user's word for an error message: in quotes, on one line, and not too long."""
    return repr(word[:_MAX_SHOWN_BYTES].decode("utf-8", "replace"))


class Words:
    """The words after the name of `subcommand`. All methods raise CommandError for a wrong word."""

    def __init__(self, subcommand: Command, argv: list[bytes]) -> None:
        self._subcommand = subcommand
        self._rest = deque(argv[2:])
        self._latest = argv[1]

    def __bool__(self) -> bool:
        return bool(self._rest)

    @property
    def upcoming(self) -> bytes | None:
        """The next word in upper case, without taking it; None at the end."""
        return self._rest[0].upper() if self._rest else None

    def take(self) -> bytes:
        """The next word."""
        if not self._rest:
            raise self.error(f"an argument is missing after {quote(self._latest)}")
        self._latest = self._rest.popleft()
        return self._latest

    def take_keyword(self, choices: Collection[bytes]) -> bytes:
        """The next word in upper case. It must be one of `choices`."""
        keyword = self.take().upper()
        if keyword not in choices:
            raise self.unexpected()
        return keyword

    def skip(self, keyword: bytes) -> bool:
        """Take the next word if it is `keyword`. Return whether it is."""
        is_next = self.upcoming == keyword
        if is_next:
            self.take()
        return is_next

    def options(self, repeatable: Collection[bytes] = ()) -> Iterator[bytes]:
        """Yield the name of each option in upper case. The caller takes its values."""
        seen = set()
        while self._rest:
            option = self.take().upper()
            if option in seen and option not in repeatable:
                raise self.error(f"{quote(self._latest)} is given twice")
            seen.add(option)
            yield option

    def end(self) -> None:
        """Refuse any further word."""
        if self._rest:
            self.take()
            raise self.unexpected()

    def unexpected(self, advice: str = "") -> CommandError:
        """The error for the word that was taken last. A similar keyword is suggested instead of `advice`."""
        keywords = [each.lower() for each in _KEYWORD.findall(self._subcommand.docs.syntax)]
        word = self._latest[:_MAX_SHOWN_BYTES].decode("utf-8", "replace").lower()
        suggestion = "" if word in keywords else did_you_mean(word, keywords)
        return self.error(f"unexpected {quote(self._latest)}{suggestion or (advice and f'. {advice}')}")

    def error(self, problem: str) -> CommandError:
        """A syntax error that states the `problem`, and shows the grammar of the subcommand."""
        name = self._subcommand.name.upper().replace("|", " ")
        grammar = _NOT_SHOWN.sub("", self._subcommand.docs.syntax)
        stop = "" if problem.endswith("?") else "."
        return CommandError(f"ERR syntax error: {problem}{stop} Usage: {name} {grammar}")
