"""The host under which primaries and sentinels know a server, such as that in `replica-announce-ip`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.config.bind import ALL_ADDRESSES
from pyredis_cluster.deployment.own_addresses import is_own_address
from pyredis_cluster.server.net.network import is_same_host, resolved

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config


def is_name_of(announced: str, host: str) -> bool:
    """Return whether `announced` is a host name, not an IP address, that leads to `host`. This may block.

    A name from a production file, such as that of a pod, usually leads elsewhere or nowhere.
    """
    is_name = bool(announced) and resolved(announced, by_name=False) is None
    return is_name and is_same_host(announced, host)


def get_announced_host(config: Config) -> str:
    """Return the host under which a primary lists a replica with this `config`; empty for the usual one."""
    return config.text("replica-announce-ip") or config.text("bind-source-addr")


def choose_watched_address(config: Config, host: str) -> str:
    """Return the IP address at which sentinels watch the servers on `host`, and at which those replicate.

    That is the announced address if this machine has it. A sentinel that knew a server by two addresses would
    make it a replica of itself.
    """
    announced = get_announced_host(config)
    is_address = announced not in ("", *ALL_ADDRESSES) and resolved(announced, by_name=False) is not None
    return announced if is_address and is_own_address(announced) else host
