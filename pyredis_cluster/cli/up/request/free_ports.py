"""Finds free ports for `--port auto`."""

from __future__ import annotations

import contextlib
import random

from pyredis_cluster.cli.up.errors import UpError
from pyredis_cluster.deployment.options.shape import Shape
from pyredis_cluster.deployment.ports import PORTS, PortReservation

_FIRST_PORT = 7000
_PORT_STEP = 10


def reserve_free_ports(shape: Shape, *, at_random: bool = False) -> PortReservation:
    """Reserve consecutive free ports for all nodes. Raises UpError if there are none.

    The cluster bus ports are reserved too, if --cluster-port has not chosen them. The search goes upward from
    port 7000. With `at_random`, it tries the port range for tests in random order. Other pyredis-cluster
    processes do not take reserved ports.
    """
    count = len(shape.consecutive_ports)
    with_bus = shape.is_cluster and not shape.cluster_port
    first_ports = list(range(PORTS.start if at_random else _FIRST_PORT, PORTS.stop - count, _PORT_STEP))
    if at_random:
        random.shuffle(first_ports)
    for first in first_ports:
        candidates = range(first, first + count)
        if shape.sentinel_port and not set(candidates).isdisjoint(shape.sentinel_ports):
            continue
        if shape.cluster_port and not set(candidates).isdisjoint(shape.bus_ports):
            continue
        with contextlib.suppress(RuntimeError):
            return PortReservation(count, with_bus=with_bus, among=candidates)
    raise UpError(f"Could not find {count} consecutive free ports. Choose the first port with --port.")
