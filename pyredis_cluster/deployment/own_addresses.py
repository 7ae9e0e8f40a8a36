"""The addresses of `bind`: which of them this machine has, and whether other machines reach them."""

from __future__ import annotations

import errno
from collections.abc import Iterable, Sequence

from pyredis_cluster.config.bind import are_loopback
from pyredis_cluster.server.net.sockets import tcp_socket

_CANNOT_TELL = (errno.EMFILE, errno.ENFILE, errno.EADDRINUSE)


def select_own_addresses(addresses: Sequence[str]) -> tuple[str, ...]:
    """Return the words of `bind` without those that name nothing on this machine.

    An optional address, such as `-::1`, stays unless it comes first: clients connect to the first one.
    """
    own: list[str] = []
    for address in addresses:
        if (own and address.startswith("-")) or _is_own(address.removeprefix("-")):
            own.append(address)
    return tuple(own)


def list_exposed(addresses: Iterable[str]) -> list[str]:
    """Return those of the addresses in `bind` that other machines may reach."""
    return [address.removeprefix("-") for address in addresses if not are_loopback([address])]


def describe_exposure(addresses: Iterable[str]) -> str:
    """Return the warning, without a full stop, for nodes of which `list_exposed` has any address."""
    return f"nodes are open to the network, because they listen on {', '.join(list_exposed(addresses))}"


def _is_own(address: str) -> bool:
    try:
        tcp_socket(address, 0, backlog=1).close()
    except OSError as error:
        return error.errno in _CANNOT_TELL
    return True
