"""Translates the addresses in a sentinel's events for one client, see `cluster-announce-to-clients`."""

from __future__ import annotations

import re
from typing import Final

from pyredis_cluster.execution.clients.announced_addresses import AnnouncedAddresses

_ADDRESS: Final = re.compile(rb"(?<= )(?P<host>\S+)(?P<gap> port | )(?P<port>\d{1,5})(?= |$)")
"""Matches `<ip> <port>`, and the `<ip> port <port>` of +sentinel-address-switch."""

_REPLICA_NAME: Final = re.compile(rb"^slave \[?(?P<host>[^\s\]]+)\]?:(?P<port>\d{1,5})(?= )")


def announced_payload(payload: bytes, announced: AnnouncedAddresses) -> bytes:
    """The payload of an event with the addresses that a client is shown."""

    def address(found: re.Match[bytes]) -> bytes:
        own = found["host"], int(found["port"])
        host, port = announced.of_bytes(*own)
        if (host, port) == own:
            return found[0]
        return b"%b%b%d" % (host, found["gap"], port)

    def name(found: re.Match[bytes]) -> bytes:
        return b"slave " + replica_name(*announced.of_bytes(found["host"], int(found["port"])))

    return _REPLICA_NAME.sub(name, _ADDRESS.sub(address, payload))


def replica_name(host: bytes, port: int) -> bytes:
    """The name of the replica at an address: `host:port`, with brackets around an IPv6 address."""
    if b":" in host:
        return b"[%b]:%d" % (host, port)
    return b"%b:%d" % (host, port)
