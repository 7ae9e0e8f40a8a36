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
    for directive in ("requirepass", "masterauth"):
        if password := config.shown(directive):
            yield password
    for acl_rules in config.users:
        for rule in acl_rules:
            if rule.startswith(b">"):
                yield rule.removeprefix(b">")


def passwords_of(argv: list[bytes]) -> list[bytes]:
    """The password in `AUTH [user] password` or `HELLO version AUTH user password`; else an empty list."""
    command = argv[0].lower()
    if command == b"auth" and len(argv) > 1:
        return [argv[-1]]
    if command == b"hello" and len(argv) > 4 and argv[2].lower() == b"auth":
        return [argv[4]]
    return []


class PasswordCollector:
    """Collects the passwords of one run, so that its report can mask them."""

    def __init__(self) -> None:
        self.found: set[bytes] = set()

    def read_request(self, argv: list[bytes]) -> None:
        """Collect the password with which a request logs in, if any."""
        self.found.update(passwords_of(argv))

    def read_config(self, config: Config) -> None:
        """Collect the passwords in the configuration of a server."""
        self.found.update(passwords_in(config))


def quotable(text: str, passwords: Iterable[bytes]) -> str:
    """The text with its passwords masked, and with nothing that a terminal would obey."""
    text = _COLOUR.sub("", text)
    text = _IN_URL.sub(r"\1***", text)
    for password in passwords:
        if password:
            text = _masked(text, password)
    return printable(text)


def _masked(text: str, password: bytes) -> str:
    """The text with `***` for each spelling of a password."""
    plain = password.decode(errors="replace")
    in_str_literal = repr(plain)[1:-1]
    in_bytes_literal = repr(password)[2:-1]
    in_url = quote(password, safe="")
    is_short_word = password.isalnum() and len(password) < _LEAST_UNIQUE
    for spelling in (plain, in_str_literal, in_bytes_literal, in_url):
        pattern = re.escape(spelling)
        if is_short_word:
            pattern = rf"\b{pattern}\b"
        text = re.sub(pattern, "***", text)
    return text
