"""Finds free ports for `--port auto`."""

from __future__ import annotations

import contextlib
import random

from pyredis_cluster.cli.taken_ports import taken
from pyredis_cluster.cli.up.shape import Shape, UpError
from pyredis_cluster.deployment.ports import PORTS, PortReservation

_FIRST = 7000
_STEP = 10


def reserve_free_ports(shape: Shape, *, at_random: bool = False) -> PortReservation:
    """Reserve consecutive free ports for all nodes, and their bus ports unless the user has chosen these.

    The search begins at 7000, or with `at_random` among the ports for tests. Other programs of this package
    do not take reserved ports. Raises UpError.
    """
    count = len(shape.consecutive_ports)
    with_bus = shape.is_cluster and not shape.cluster_port
    firsts = list(range(PORTS.start if at_random else _FIRST, PORTS.stop - count, _STEP))
    if at_random:
        random.shuffle(firsts)
    for first in firsts:
        row = range(first, first + count)
        if shape.sentinel_port and not set(row).isdisjoint(shape.sentinel_ports):
            continue
        if shape.cluster_port and not set(row).isdisjoint(shape.bus_ports):
            continue
        if taken("::1", row):  # A reservation covers only 127.0.0.1.
            continue
        with contextlib.suppress(RuntimeError):
            return PortReservation(count, with_bus=with_bus, among=row)
    raise UpError(f"There are no {count} free ports in a row.")
