"""Builds frames: JSON snapshots of the cluster for the web page. `static/types.js` describes the fields."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from pyredis_cluster.diagnosis.letters import number_nodes
from pyredis_cluster.diagnosis.moves import Move
from pyredis_cluster.diagnosis.outlook import Outlook
from pyredis_cluster.diagnosis.reasons import reasons
from pyredis_cluster.diagnosis.survey import Belief, Facts, Survey
from pyredis_cluster.protocol.slot_ranges import runs

Json = dict[str, Any]
_MOST_TOLD = 4


class FrameBuilder:
    """Builds the JSON snapshots that the page draws.

    Between snapshots, it remembers each node's number (which decides its letter and colour) and its last
    known role.
    """

    def __init__(self) -> None:
        self._numbers: dict[str, int] = {}
        self._overview: dict[str, Belief] = {}

    def frame(self, survey: Survey, selected: str, moves: Iterable[Move]) -> Json:
        """Build a frame from the view of the node at `selected`, or else from the views of all nodes."""
        self._overview = _merge_beliefs(survey, self._overview)
        number_nodes(self._numbers, self._overview.items())
        moving = [{"text": str(move), "slots": runs(move.slots)} for move in moves]
        return _build_frame(survey, selected, dict(self._overview), self._numbers) | {"moves": moving}


def _build_frame(
    survey: Survey, selected: str, beliefs: dict[str, Belief], numbers: Mapping[str, int]
) -> Json:
    viewer = survey.at(selected)
    is_own_view = viewer is not None and bool(viewer.beliefs)
    if viewer is not None and is_own_view:
        survey = survey.seen_by(viewer)
        beliefs |= {survey.name(each): each for each in viewer.beliefs.values()}
    outlook = Outlook(survey, survey.viewer or Facts(""))
    witnesses = [outlook.viewer]
    if not is_own_view:
        witnesses += [node for each in outlook.able_voters if (node := survey.facts_of(each))]
    return {
        "isCluster": survey.is_cluster,
        "isOk": survey.viewer is not None and survey.viewer.is_ok,
        "epoch": outlook.viewer.epoch,
        "viewer": selected if is_own_view else "",
        "reasons": [reason._asdict() for reason in reasons(survey)[:_MOST_TOLD]],
        "nodes": [
            _describe_node(outlook, name, belief, witnesses, is_own_view=is_own_view)
            | {"number": numbers[name]}
            for name, belief in beliefs.items()
            if name in numbers
        ],
        "transfers": [each._asdict() for each in outlook.transfers()[:_MOST_TOLD]],
    }


def _merge_beliefs(survey: Survey, last: Mapping[str, Belief]) -> dict[str, Belief]:
    """Return the role and slots to show for each node, by address, as a `Belief`.

    The view of the best-informed node is preferred, then the node's own view, then the `last` result.
    """
    viewer = survey.viewer or Facts("")
    beliefs = {survey.name(each): each for each in viewer.beliefs.values() if each.doubt != "joining"}
    for node in survey.nodes:
        known = beliefs.get(node.address)
        if node.itself is None:
            former = last.get(node.address) or Belief(node.address, node.address, "primary")
            beliefs[node.address] = known or former._replace(slots=0)
        elif known is None:
            beliefs[node.address] = node.itself._replace(slots=0)
        elif not node.is_cluster:
            # A server's own role counts, whatever the sentinels would like it to be.
            beliefs[node.address] = known._replace(role=node.itself.role, primary_id=node.itself.primary_id)
    return beliefs


def _describe_node(
    outlook: Outlook, name: str, belief: Belief, witnesses: Sequence[Facts], *, is_own_view: bool
) -> Json:
    """Return the JSON with which the page draws one node.

    The node is shown as suspected if any of `witnesses` (the nodes whose views count) suspects that it has
    failed.
    """
    survey = outlook.survey
    facts = survey.facts_of(belief) or Facts(name, state="unreachable")
    seen = [(each, known) for each in witnesses if (known := each.beliefs.get(belief.node_id))]
    is_suspected = any(known.doubt == "suspected" for _, known in seen)
    waits = [known.silent_ms / each.rules.timeout_ms for each, known in seen if each.rules.timeout_ms]
    primary = outlook.viewer.beliefs.get(belief.primary_id)
    lag = survey.lag(belief) if belief.role == "replica" else None
    return {
        "name": name,
        "state": facts.state,
        "role": belief.role,
        "primary": survey.name(primary) if primary is not None else belief.primary_id,
        "epoch": belief.epoch,
        "slots": runs(belief.slots),
        "isDead": bool(belief.slots) and outlook.is_missing(belief),
        "isKnown": not is_own_view or belief.node_id in outlook.viewer.beliefs,
        "doubt": belief.doubt or ("suspected" if is_suspected else ""),
        "wait": round(min(max(waits, default=0), 1), 2),
        "keys": facts.keys if facts.beliefs and belief.role != "sentinel" else None,
        "lag": str(lag or ""),
        "side": next((at for at, side in enumerate(survey.sides) if name in side), 0),
    }
