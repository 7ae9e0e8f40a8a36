"""Says why the nodes of `up` are not ready, after a restart from --dir and for `ps`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from pyredis_cluster.cli.up.nodes.obstacles import obstacle_message
from pyredis_cluster.cli.up.nodes.up_node import UpNode
from pyredis_cluster.deployment.node_state import collect_states
from pyredis_cluster.deployment.readiness import Kind, Obstacle, exclude_removed_nodes, find_obstacles
from pyredis_cluster.deployment.surveying import collect_node_facts, describe_problems, take_survey
from pyredis_cluster.diagnosis.gaps import gaps, remarks
from pyredis_cluster.diagnosis.reasons import reasons
from pyredis_cluster.diagnosis.refusals import LABELS
from pyredis_cluster.diagnosis.survey import Survey

AT_START: Final = Kind.NOT_SERVING | Kind.SECOND_PRIMARY
"""The obstacles that `up` reports. A primary may run elsewhere, so `gaps` looks for missing ones instead."""
WHILE_RUNNING: Final = AT_START | Kind.STALE_VIEW
"""Just after a restart, stale views are normal: they come from the nodes' files."""


class ReadinessMessages(NamedTuple):
    """Messages for the user. `problems` say why the nodes are not ready, and `notes` are only information."""

    problems: list[str]
    notes: list[str]


async def check_completeness(nodes: Sequence[Any], kinds: Kind = AT_START) -> ReadinessMessages:
    """Check the running nodes for obstacles of these kinds, and for slots without a primary. O(nodes²)."""
    states = exclude_removed_nodes(await collect_states(nodes))
    if not states:
        return ReadinessMessages(["No node answers."], [])
    ports = {state.port for state in states}
    members = [node for node in nodes if node.port in ports]
    problems: list[str] = []
    notes: list[str] = []
    if states[0].view:  # Only cluster nodes have a view of the cluster.
        survey = Survey([facts for node in members if (facts := await node.query(collect_node_facts))])
        heard_ids = {node_id for state in states for node_id in state.heard_ids}
        problems += gaps(survey, heard_ids)
        notes += remarks(survey, heard_ids)
    if not problems and (obstacle := next(find_obstacles(states, kinds), None)):
        problems = await _explain(obstacle, members)
    return ReadinessMessages(problems, notes)


async def list_refusals(nodes: Sequence[Any]) -> list[dict[str, str]]:
    """Return the code, label and sentence of each reason why a running server refuses or delays clients."""
    return [
        {"code": reason.code, "label": LABELS[reason.code], "text": str(reason)}
        for reason in reasons(await take_survey(nodes))
        if reason.code in LABELS
    ]


async def _explain(obstacle: Obstacle, nodes: Sequence[Any]) -> list[str]:
    """Return the causes of an obstacle if any are known, and otherwise its own text."""
    messages = []
    for node in nodes:
        status = await node.query(UpNode.status)
        if status is not None and status.obstacle and not status.is_serving:
            messages.append(obstacle_message(f"{node.host}:{node.port}", status))
    return messages or await describe_problems(nodes) or [str(obstacle)]
