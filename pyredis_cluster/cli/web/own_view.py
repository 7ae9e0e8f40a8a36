"""What the selected node believes, where that differs from the state of the whole deployment."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pyredis_cluster.diagnosis.outlook import Outlook
from pyredis_cluster.diagnosis.survey import Belief, Facts, Survey
from pyredis_cluster.diagnosis.wording import counted
from pyredis_cluster.protocol.slot_ranges import runs


def describe_view(survey: Survey, node: Facts, shown: Mapping[str, Belief]) -> dict[str, Any]:
    """Return the `View` of `static/types.js`. `shown` has what the page draws for each node, by name."""
    own = {survey.name(belief): belief for belief in node.beliefs.values()}
    knows_all = bool(own) and (node.is_cluster or node.role == "sentinel")
    differences = {
        name: _compare(own.get(name), belief, knows_all=knows_all and name != node.address)
        for name, belief in shown.items()
    }
    owners = {name: belief.slots for name, belief in own.items() if belief.slots}
    has_other_owners = bool(own) and owners != {
        name: each.slots for name, each in shown.items() if each.slots
    }
    return {
        "node": node.address,
        "text": _summarise(survey, node, differs=has_other_owners or any(differences.values())),
        "differences": {name: text for name, text in differences.items() if text},
        "slots": {name: runs(slots) for name, slots in owners.items()} if has_other_owners else None,
    }


def _compare(own: Belief | None, shown: Belief, *, knows_all: bool) -> str:
    """Return in a few words how a node's `own` belief differs. A server outside a cluster knows few nodes."""
    if own is None:
        return "unknown" if knows_all else ""
    words: list[str] = []
    if own.role != shown.role:
        words.append(own.role)
    if knows_all and own.doubt != shown.doubt:
        words.append(own.doubt or "healthy")
    return ", ".join(words)


def _summarise(survey: Survey, node: Facts, *, differs: bool) -> str:
    """Return a sentence about the node's view. It says nothing about the state of the deployment."""
    name = node.address
    if node.itself is None:
        return f"{name} does not answer, so its view is unknown."
    if not node.is_up:
        return f"{name} is paused, and hears no news."
    outlook = Outlook(survey, node)
    if node.is_cluster and outlook.voters and not outlook.has_majority:
        voters = counted(len(outlook.voters), "primary", "primaries")
        return f"{name} reaches {len(outlook.able_voters)} of {voters}, which is no majority."
    if node.is_cluster:
        return f"{name} {'disagrees' if differs else 'agrees'} with the other nodes."
    primary = next((each for each in node.beliefs.values() if each.role == "primary"), None)
    if primary is None:
        return f"{name} knows no primary."
    return f"{name} takes {'itself' if primary is node.itself else survey.name(primary)} for the primary."
