"""Free ports for the servers of tests, reserved until they are released.

See `pyredis_cluster.deployment.ports`.
"""

from __future__ import annotations

import atexit
import os

from pyredis_cluster.deployment.ports import PORTS, PortReservation
from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET as BUS_OFFSET

__all__ = ["BUS_OFFSET", "RANGE_VARIABLE", "free_port", "free_ports", "release_port"]

RANGE_VARIABLE = "PYREDIS_TEST_PORTS"

_reservations: dict[int, PortReservation] = {}


def port_range() -> range:
    """The ports to choose from. ``PYREDIS_TEST_PORTS=20300-20999`` restricts them.

    Raises ValueError if that variable is not a valid range.
    """
    text = os.environ.get(RANGE_VARIABLE)
    if not text:
        return PORTS
    low, high = (int(part) for part in text.split("-"))
    if not 0 < low <= high < PORTS.stop:
        raise ValueError(f"{RANGE_VARIABLE}={text}: expected LOW-HIGH, at most {PORTS.stop - 1}")
    return range(low, high + 1)


def release_port(port: int) -> None:
    """Release a port, and its bus port if it has one."""
    reservation = _reservations.pop(port, None)
    if reservation is not None:
        reservation.close()


@atexit.register
def _release_all() -> None:
    for port in list(_reservations):
        release_port(port)


def free_ports(count: int, *, with_bus: bool = False) -> list[int]:
    """Reserve ``count`` free ports. With ``with_bus``, the port + 10000 of each is free, too.

    Raises RuntimeError if the range has too few free ports.
    """
    ports: list[int] = []
    try:
        for _ in range(count):
            ports.append(free_port(with_bus=with_bus))
    except RuntimeError:
        for port in ports:
            release_port(port)
        raise
    return ports


def free_port(*, with_bus: bool = False) -> int:
    """Reserve one free port; see ``free_ports``."""
    reservation = PortReservation(1, with_bus=with_bus, among=port_range())
    port = reservation.ports[0]
    _reservations[port] = reservation
    return port
