"""Builds the AUTH request and follows MOVED and ASK redirections, for `pyredis-cli` and the web page."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from pyredis_cluster.cli.client.connection import ServerAddress
from pyredis_cluster.cli.client.output import decode_text, encode_text
from pyredis_cluster.cli.client.replies import Reply

ASKING: Final = (b"ASKING",)
_REDIRECTION: Final = re.compile(r"(MOVED|ASK) ([0-9]{1,5}) (\S*):([0-9]{1,5})")
_MAX_REDIRECTIONS: Final = 16
"""A limit is needed, because nodes that disagree about a slot may send a client back and forth."""


class Redirection(NamedTuple):
    """A reply that sends the client to `target`. `kind` is `MOVED` or `ASK`."""

    kind: str
    slot: int
    target: ServerAddress


def login_request(user: str | None, password: str | None) -> list[bytes]:
    """Return the AUTH request, or an empty list if `password` is None. "" counts as a password."""
    if password is None:
        return []
    if user:
        return [b"AUTH", encode_text(user), encode_text(password)]
    return [b"AUTH", encode_text(password)]


def follow_redirections(
    request: Sequence[bytes],
    host: str,
    ask: Callable[[Sequence[bytes]], Reply],
    accepts: Callable[[Redirection], bool],
) -> Reply:
    """Send a request, follow MOVED and ASK redirections, and return the final reply.

    `ask` sends a request to the current node, which at first is on `host`. `accepts` is called with each
    redirection: it must switch to the target node and return True, or return False to stop.
    """
    reply = ask(request)
    for _ in range(_MAX_REDIRECTIONS):
        match = _REDIRECTION.fullmatch(decode_text(reply.text)) if reply.is_error else None
        if match is None:
            break
        kind, slot, target_host, target_port = match.groups()
        # The host is empty if the node does not know the address at which clients reach the other one.
        target = ServerAddress(target_host or host, int(target_port))
        if not accepts(Redirection(kind, int(slot), target)):
            break
        host = target.host
        if kind == "ASK":
            ask(ASKING)
        reply = ask(request)
    return reply
