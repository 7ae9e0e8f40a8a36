"""Checks whether the nodes restarted from a --dir form a complete cluster or replication group."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

from pyredis_cluster.cli.up.nodes.obstacles import obstacle_message
from pyredis_cluster.cli.up.nodes.up_node import UpNode
from pyredis_cluster.deployment.node import get_cluster_driver
from pyredis_cluster.deployment.readiness import are_serving, collect_states, exclude_removed_nodes
from pyredis_cluster.deployment.surveying import collect_node_facts, describe_problems
from pyredis_cluster.diagnosis.gaps import gaps, remarks
from pyredis_cluster.diagnosis.survey import Survey


class ReadinessMessages(NamedTuple):
    """Messages for the user. `problems` say why the nodes are not ready, and `notes` are only information."""

    problems: list[str]
    notes: list[str]


async def check_completeness(nodes: Sequence[Any]) -> ReadinessMessages:
    """Check whether the running nodes form a complete cluster or replication group. O(nodes²).

    A cluster is incomplete if, for example, the primary of some slots is missing.
    """
    states = exclude_removed_nodes(await collect_states(nodes))
    if not states:
        return ReadinessMessages(["No node answers."], [])
    ports = {state.port for state in states}
    members = [node for node in nodes if node.port in ports]
    problems: list[str] = []
    notes: list[str] = []
    if states[0].view:  # Only cluster nodes have a view of the cluster.
        survey = Survey([facts for node in members if (facts := await node.query(collect_node_facts))])
        connected_ids = {
            node_id for node in members for node_id in await node.query(_connected_node_ids) or ()
        }
        problems += gaps(survey, connected_ids)
        notes += remarks(survey, connected_ids)
    if not problems and not are_serving(states):
        problems = await _explain_not_serving(members)
    return ReadinessMessages(problems, notes)


def _connected_node_ids(node: UpNode) -> list[str]:
    """Return the ids of the nodes that have connected to this one over the cluster bus."""
    known_nodes = get_cluster_driver(node).core.state.nodes.values()
    return [other.node_id for other in known_nodes if other.inbound_link is not None]


async def _explain_not_serving(nodes: Sequence[Any]) -> list[str]:
    """Return at least one reason why these nodes do not serve clients."""
    messages = []
    for node in nodes:
        status = await node.query(UpNode.status)
        if status is not None and status.obstacle and not status.is_serving:
            messages.append(obstacle_message(f"{node.host}:{node.port}", status))
    return messages or await describe_problems(nodes) or ["The nodes do not agree on their roles yet."]
