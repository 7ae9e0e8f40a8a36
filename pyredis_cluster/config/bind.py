"""Finds an address at which clients can reach a server, from the addresses in its `bind` directive."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

ALL_ADDRESSES: Final = frozenset(("*", "0.0.0.0", "::", "::*"))
"""Addresses that stand for all addresses of this host."""


def client_host(addresses: Sequence[str]) -> str:
    """The address at which clients on this host reach a server that listens on `addresses`: the first one.

    If the first one means all addresses, like `*`, or if the list is empty, the result is 127.0.0.1 or ::1.
    """
    address = addresses[0].removeprefix("-") if addresses else "*"
    if address in ALL_ADDRESSES:
        return "::1" if address.startswith("::") else "127.0.0.1"
    return address


def are_loopback(addresses: Sequence[str]) -> bool:
    """Whether only clients on this host reach a server that listens on `addresses`."""
    hosts = [address.removeprefix("-") for address in addresses]
    return all(host == "::1" or host.startswith(("127.", "localhost")) for host in hosts)


def is_loopback_alias(host: str) -> bool:
    """Whether `host` is one like 127.0.0.2. A server that listens there still connects from 127.0.0.1."""
    return host.startswith("127.") and host != "127.0.0.1"
