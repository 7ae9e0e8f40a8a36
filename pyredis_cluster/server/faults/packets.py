"""Makes the kernel drop all packets that arrive for a socket, as a firewall does, but without root.

Linux drops a packet whose time to live is below the minimum of its socket. Packets start with 64 or 128, so a
minimum of 255 lets none pass. The peer then gets no acknowledgements: its keepalive and TCP_USER_TIMEOUT
fire, and for a listening socket its `connect` hangs. What this side sends, also its FIN, still arrives.
"""

from __future__ import annotations

import contextlib
import socket
import struct
import sys
from typing import Final

CAN_DROP: Final = sys.platform == "linux"

_MINIMUM: Final = {
    socket.AF_INET: (socket.IPPROTO_IP, 21),  # IP_MINTTL
    socket.AF_INET6: (41, 73),  # IPPROTO_IPV6, IPV6_MINHOPCOUNT
}
_ABOVE_ALL: Final = 255
_SO_MEMINFO: Final = 55
_MEMINFO: Final = struct.Struct("32xI")
"""The ninth number of SO_MEMINFO counts the dropped packets."""


def drop_packets(sock: socket.socket | None, on: bool) -> None:
    """Begin or end to drop packets. Does nothing on other systems, and without an open TCP socket."""
    if CAN_DROP and sock is not None and sock.family in _MINIMUM:
        with contextlib.suppress(OSError):
            sock.setsockopt(*_MINIMUM[sock.family], _ABOVE_ALL * on)


def drops_packets(sock: socket.socket) -> bool:
    """Whether `drop_packets` is on for an open TCP socket."""
    return CAN_DROP and sock.getsockopt(*_MINIMUM[sock.family]) == _ABOVE_ALL


class DropCounter:
    """Counts the packets that the kernel drops for one socket."""

    def __init__(self, sock: socket.socket | None) -> None:
        self.socket = sock
        self._total = 0

    def count_new(self) -> int:
        """The number of packets since the previous call; 0 on other systems, or if the socket is closed."""
        previous = self._total
        if CAN_DROP and self.socket is not None and self.socket.family in _MINIMUM:
            with contextlib.suppress(OSError, struct.error):
                (self._total,) = _MEMINFO.unpack(
                    self.socket.getsockopt(socket.SOL_SOCKET, _SO_MEMINFO, _MEMINFO.size)
                )
        return self._total - previous
