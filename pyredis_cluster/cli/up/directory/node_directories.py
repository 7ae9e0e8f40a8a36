"""Creates the directory of each node."""

from __future__ import annotations

import os
from collections.abc import Sequence

from pyredis_cluster.cli.up.options import LOG_FILE, NodePlan, UpOptions


def create_node_directories(options: UpOptions, directory: str, ports: Sequence[int] = ()) -> list[NodePlan]:
    """Create a subdirectory of `directory` for each node, named after its port. Return the nodes' plans.

    `ports` selects the nodes; by default, all are included. Raises OSError if a directory is not writable.
    """
    plans = []
    for port in ports or options.shape.ports:
        node_directory = os.path.join(directory, str(port))
        os.makedirs(node_directory, exist_ok=True)
        _require_writable(node_directory)
        log_file = os.path.join(node_directory, LOG_FILE) if options.directory is not None else ""
        plans.append(
            NodePlan(port, node_directory, log_file, port in options.shape.sentinel_ports, options.tls)
        )
    return plans


def _require_writable(node_directory: str) -> None:
    # Try to write a file, because permissions do not show read-only disks, quotas and access lists.
    path = os.path.join(node_directory, ".writable")
    try:
        os.close(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600))
        os.unlink(path)
    except OSError as error:
        raise OSError(error.errno, error.strerror, node_directory) from None
