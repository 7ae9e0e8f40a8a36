"""The host name in `replica-announce-ip`, under which primaries and sentinels know a server."""

from __future__ import annotations

from pyredis_cluster.server.net.network import is_same_host, resolved


def is_name_of(announced: str, host: str) -> bool:
    """Return whether `announced` is a host name, not an IP address, that leads to `host`. This may block.

    A name from a production file, such as that of a pod, usually leads elsewhere or nowhere.
    """
    is_name = bool(announced) and resolved(announced, by_name=False) is None
    return is_name and is_same_host(announced, host)
