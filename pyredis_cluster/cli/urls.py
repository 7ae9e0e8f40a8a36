"""Reads the URL of a server on a command line."""

from __future__ import annotations

from typing import NamedTuple
from urllib.parse import unquote, urlsplit


class Url(NamedTuple):
    """The parts of a redis:// URL.

    `login` is the text before the `@`, split at the first colon: no item, one item, or a user and a password.
    """

    is_tls: bool
    login: list[str]
    host: str | None
    port: int | None
    database: str


def split_url(text: str) -> Url:
    """Split a redis:// or rediss:// URL into its parts.

    Everything up to the last `@` is the login, so a password may contain `/`, `#` and `?`, as in redis-cli.
    Raises ValueError for an invalid URL. The message does not quote the URL, since it may contain a password.
    """
    scheme, separator, rest = text.partition("://")
    if not separator or scheme.lower() not in ("redis", "rediss"):
        raise ValueError("it must begin with redis:// or rediss://")
    login, at_sign, location = rest.rpartition("@")
    login_parts = [unquote(word, errors="surrogateescape") for word in login.split(":", 1)] if at_sign else []
    try:
        parts = urlsplit(f"//{location}")
        return Url(scheme.lower() == "rediss", login_parts, parts.hostname, parts.port, parts.path[1:])
    except ValueError:
        raise ValueError("its host or port is invalid") from None
