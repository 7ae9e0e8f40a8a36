"""Reads the URL of a server on a command line."""

from __future__ import annotations

from typing import NamedTuple
from urllib.parse import unquote, urlsplit


class Url(NamedTuple):
    """The parts of a URL. `login` has the words before the `@`: none, one, or a user and a password."""

    is_tls: bool
    login: list[str]
    host: str | None
    port: int | None
    database: str


def split_url(text: str) -> Url:
    """Split a redis:// or rediss:// URL into its parts.

    Everything up to the last `@` is the login, so a password may contain `/`, `#` and `?`, as in redis-cli.
    Raises ValueError, whose message quotes nothing, since any part may belong to a password.
    """
    scheme, separator, rest = text.partition("://")
    if not separator or scheme.lower() not in ("redis", "rediss"):
        raise ValueError("it must begin with redis:// or rediss://")
    login, at, place = rest.rpartition("@")
    words = [unquote(word, errors="surrogateescape") for word in login.split(":", 1)] if at else []
    try:
        parts = urlsplit(f"//{place}")
        return Url(scheme.lower() == "rediss", words, parts.hostname, parts.port, parts.path[1:])
    except ValueError:
        raise ValueError("its host or port is invalid") from None
