"""Signing in, and following a cluster's redirections: for `pyredis-cli`, and for the page."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from pyredis_cluster.cli.client.connection import Endpoint
from pyredis_cluster.cli.client.output import bytes_of, text_of
from pyredis_cluster.cli.client.replies import Reply

ASKING: Final = (b"ASKING",)
_REDIRECTION: Final = re.compile(r"(MOVED|ASK) ([0-9]{1,5}) (\S*):([0-9]{1,5})")
_MOST_REDIRECTIONS: Final = 16
"""Nodes that disagree about a slot may send a client back and forth."""


class Redirection(NamedTuple):
    """A reply that sends the client to `target`. `kind` is `MOVED` or `ASK`."""

    kind: str
    slot: int
    target: Endpoint


def login_request(user: str | None, password: str | None) -> list[bytes]:
    """The AUTH request; empty without a password. An empty password is one, too."""
    return [] if password is None else [b"AUTH", *([bytes_of(user)] if user else []), bytes_of(password)]


def follow(
    request: Sequence[bytes],
    host: str,
    ask: Callable[[Sequence[bytes]], Reply],
    accepts: Callable[[Redirection], bool],
) -> Reply:
    """Send a request to a node at `host`, follow the redirections, and return the last reply.

    `ask` sends to the current node. `accepts` makes the target the current node, or returns False.
    """
    reply = ask(request)
    for _ in range(_MOST_REDIRECTIONS):
        if not (found := reply.is_error and _REDIRECTION.fullmatch(text_of(reply.text))):
            break
        # The host is empty if the node does not know the address at which clients reach the other one.
        target = Endpoint(found[3] or host, int(found[4]))
        if not accepts(Redirection(found[1], int(found[2]), target)):
            break
        host = target.host
        if found[1] == "ASK":
            ask(ASKING)
        reply = ask(request)
    return reply
