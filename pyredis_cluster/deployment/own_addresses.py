"""Tells whether an IP address belongs to this machine."""

from __future__ import annotations

import errno

from pyredis_cluster.server.net.sockets import tcp_socket

_CANNOT_TELL = (errno.EMFILE, errno.ENFILE, errno.EADDRINUSE)


def is_own_address(address: str) -> bool:
    """Whether a server on this machine can listen on `address`."""
    try:
        tcp_socket(address, 0, backlog=1).close()
    except OSError as error:
        return error.errno in _CANNOT_TELL
    return True
