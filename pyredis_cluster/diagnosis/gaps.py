"""What a cluster lacks after some of its nodes were started from their files, and what to do about it."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from pyredis_cluster.diagnosis.outlook import ALL_SLOTS, Outlook
from pyredis_cluster.diagnosis.survey import Belief, Survey
from pyredis_cluster.diagnosis.wording import slots_text


def gaps(survey: Survey, heard: Collection[str]) -> Iterator[str]:
    """A text for each reason why slots cannot be served.

    The survey has the nodes that were started. `heard` has the ids of the nodes that are connected to them.
    """
    if survey.viewer is None:
        return
    outlook = Outlook(survey, survey.viewer)
    fix = f"pyredis-cluster cluster fix {survey.viewer.address}"
    for primary in _absent(survey, heard):
        if not primary.slots:
            continue
        replicas = [each for each in outlook.replicas_of(primary) if survey.facts_of(each)]
        if replicas:
            remedy = f"send CLUSTER FAILOVER TAKEOVER to its replica {replicas[0].address}"
        else:
            remedy = f"give up its keys: `{fix} --cluster-fix-with-unreachable-masters`"
        absence = _explain_absence(primary, remedy)
        yield f"{_name(primary)} owns {slots_text(primary.slots)}, but {absence}"
    if outlook.unowned == ALL_SLOTS:
        yield "No node owns a slot. `pyredis-cluster cluster create` forms a cluster."
    elif outlook.unowned:
        yield f"No node owns {slots_text(outlook.unowned)}. `{fix}` finds an owner."


def remarks(survey: Survey, heard: Collection[str]) -> Iterator[str]:
    """A text for each thing that is worth knowing, but keeps no slot from being served."""
    if survey.viewer is None:
        return
    absent = _absent(survey, heard)
    for node in survey.viewer.beliefs.values():
        if node in absent and not node.slots:
            forget = f"pyredis-cluster cluster call {survey.viewer.address} CLUSTER FORGET {node.node_id}"
            absence = _explain_absence(node, f"remove it: `{forget}`")
            yield f"{_name(node)} {absence}"
        elif node.slots and node not in absent and not survey.facts_of(node):
            yield f"{_name(node)} runs elsewhere, and owns {slots_text(node.slots)}."
    if open_slots := {each.slot for node in survey.running for each in node.open_slots}:
        slots = slots_text(sum(1 << slot for slot in open_slots))
        yield f"The migration of {slots} is unfinished. `pyredis-cluster cluster fix` completes it."


def _absent(survey: Survey, heard: Collection[str]) -> list[Belief]:
    """The members of the cluster that were not started with the others, and do not answer."""
    viewer = survey.viewer
    assert viewer is not None
    started = {node.node_id for node in survey.running}
    others = [each for each in viewer.beliefs.values() if each.node_id not in started]
    # Doubts alone would come too late: the first ping may be sent only after half the node timeout.
    return [each for each in others if each.doubt or each.node_id not in heard]


def _explain_absence(node: Belief, remedy: str) -> str:
    """Complete a sentence about an absent node, and say what to do."""
    if node.has_address:
        return f"is missing. Start it, or {remedy}."
    return (
        "is gone. A node with another id has taken its address, as after the loss of nodes.conf."
        f" Unless you can restore that file, {remedy}."
    )


def _name(node: Belief) -> str:
    return f"Node {node.address}" if node.has_address else f"Node {node.node_id[:8]}"
