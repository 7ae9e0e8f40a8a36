"""Creates the directory of each node."""

from __future__ import annotations

import os
from collections.abc import Sequence

from pyredis_cluster.cli.up.options import (
    LOG_FILE,
    NodePlan,
    UpOptions,
)


def plan(options: UpOptions, directory: str, ports: Sequence[int] = ()) -> list[NodePlan]:
    """Plan the nodes on `ports`, by default all, and make their directories.

    Raises OSError if one is not writable.
    """
    plans = []
    for port in ports or options.shape.ports:
        home = os.path.join(directory, str(port))
        os.makedirs(home, exist_ok=True)
        _require_writable(home)
        log_file = os.path.join(home, LOG_FILE) if options.directory is not None else ""
        plans.append(NodePlan(port, home, log_file, port in options.shape.sentinel_ports, options.tls))
    return plans


def _require_writable(home: str) -> None:
    # Try to write a file, because permissions do not show read-only disks, quotas and access lists.
    path = os.path.join(home, ".writable")
    try:
        os.close(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600))
        os.unlink(path)
    except OSError as error:
        raise OSError(error.errno, error.strerror, home) from None
