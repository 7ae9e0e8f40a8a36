"""Keeps passwords and terminal escapes out of the texts that a report quotes."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final
from urllib.parse import quote

from pyredis_cluster.printable import printable

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config

_COLOUR: Final = re.compile(r"\x1b\[[0-9;]*m")
_IN_URL: Final = re.compile(r"(://[^\s:/@]*:)(?:[^\s/@]+(?=@)|[^\s/@\d][^\s/@]*(?=\.\.\.))")
"""pytest shortens long texts, so the `@` may be missing."""
_LEAST_UNIQUE: Final = 8
"""A shorter password is only masked as a whole word."""


def passwords_in(config: Config) -> Iterator[bytes]:
    """The passwords in the configuration of a server."""
    yield from filter(None, map(config.shown, ("requirepass", "masterauth")))
    yield from (rule[1:] for rules in config.users for rule in rules if rule.startswith(b">"))


def passwords_of(argv: list[bytes]) -> list[bytes]:
    """The password with which a request logs in, if any."""
    command = argv[0].lower()
    is_hello = command == b"hello" and b"auth" in map(bytes.lower, argv[2:3])
    return argv[1:][-1:] if command == b"auth" else argv[4:5] * is_hello


def quotable(text: str, passwords: Iterable[bytes]) -> str:
    """The text with its passwords masked, and with nothing that a terminal would obey."""
    text = _IN_URL.sub(r"\1***", _COLOUR.sub("", text))
    for password in filter(None, passwords):
        plain, edge = (
            password.decode(errors="replace"),
            r"\b" * (password.isalnum() and len(password) < _LEAST_UNIQUE),
        )
        for form in (plain, repr(plain)[1:-1], repr(password)[2:-1], quote(password, safe="")):
            text = re.sub(edge + re.escape(form) + edge, "***", text)
    return printable(text)
