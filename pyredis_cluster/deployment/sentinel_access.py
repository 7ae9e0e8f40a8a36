"""Keeps other machines away from a sentinel that has no password, if its servers have one.

Anyone who can use a sentinel can fail its servers over, and can have it send their password to another host.
Protected mode cannot prevent that here: if the nodes listen only on an address such as 10.0.0.5, it would
also refuse the other sentinels and the clients on this machine.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.server.clients.limits import is_loopback

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server

_DENIED: Final = (
    "DENIED This sentinel accepts only clients on its own machine, because its servers have a password and it"
    " has none. Give it one with --sentinel-password, or with `requirepass` in `sentinel_config`."
)


def check_sentinel_client(server: Server, peer_host: str, own_host: str) -> CommandError | None:
    """Return the error for a connection from `peer_host` to the sentinel's `own_host`, or None to accept."""
    if is_loopback(peer_host) or peer_host == own_host:
        return None
    if not server.state.authentication.default_user.is_anonymous:
        return None
    assert server.sentinel is not None
    if any(primary.auth_pass for primary in server.sentinel.core.state.masters.values()):
        return CommandError(_DENIED)
    return None
