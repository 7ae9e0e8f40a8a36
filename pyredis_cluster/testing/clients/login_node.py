"""Chooses the node that tells a client of several nodes how to log in."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pyredis_cluster.testing.servers.node import Node


def choose_login_node(nodes: Sequence[Node]) -> Node:
    """Return the node whose login a client of all `nodes` uses. One that is down may have missed a change."""
    return next((node for node in nodes if node.is_up), nodes[0])
