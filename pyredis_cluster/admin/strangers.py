"""Tells whether the server that answers at a node's address is that node.

Nodes name each other by the addresses of their own network. Outside a tunnel or a container, such an address
may lead to another server, whose answers say nothing about the node.
"""

from __future__ import annotations

from pyredis_cluster.admin.answers import Answers
from pyredis_cluster.admin.errors import AdminError
from pyredis_cluster.admin.surveying import doubt_in
from pyredis_cluster.admin.topology import Node


class StrangerError(AdminError):
    """The address of a node leads to another server."""

    def __init__(self) -> None:
        super().__init__("another server answers at this address")


def is_other_node(node: Node, answers: Answers) -> bool:
    """Whether the cluster is connected to `node`, but the `answers` from its address are not that node's."""
    if not node.is_linked or doubt_in(node.flags):
        return False
    return answers.itself is None or answers.itself.node_id != node.node_id


def is_other_primary(replica: Answers, answers: Answers) -> bool:
    """Whether `replica` has a link to its primary, but the `answers` from that address are another's."""
    return replica.has_link and not _are_related(replica, answers)


def is_other_replica(primary: Answers, answers: Answers) -> bool:
    """Whether the `answers` from the address of a replica that `primary` lists are another server's."""
    is_unsynced = answers.primary_address is not None and not answers.has_link  # It may have any id.
    return not is_unsynced and not _are_related(primary, answers)


def _are_related(one: Answers, other: Answers) -> bool:
    """Whether these are two different servers with a common replication id, now or before a promotion."""
    if one.text("run_id") and one.text("run_id") == other.text("run_id"):
        return False
    ids, other_ids = _replication_ids(one), _replication_ids(other)
    return not ids or not other_ids or bool(ids & other_ids)  # A provider may hide the ids.


def _replication_ids(answers: Answers) -> set[str]:
    ids = {answers.text("master_replid"), answers.text("master_replid2")}
    return {each for each in ids if each.strip("0")}
