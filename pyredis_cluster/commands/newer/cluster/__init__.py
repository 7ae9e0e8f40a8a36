"""Cluster commands that were added or changed after Redis 7.2."""

from __future__ import annotations

from typing import cast

from pyredis_cluster.commands.cluster import cluster_node
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.interfaces.newer_cluster import NewerCluster


def newer_node(call: Call) -> NewerCluster:
    """The cluster interface of a server after 7.2.

    Raises CommandError if the server is not a cluster node.
    """
    return cast(NewerCluster, cluster_node(call))
