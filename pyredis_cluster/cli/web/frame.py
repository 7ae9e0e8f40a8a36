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
_MAX_LISTED = 4
"""A frame lists at most this many reasons, and this many transfers."""


class FrameBuilder:
    """Builds the JSON snapshots that the page draws.

    Between snapshots, it remembers each node's number (which decides its letter and colour) and its last
    known role.
    """

    def __init__(self) -> None:
        self._numbers: dict[str, int] = {}
        self._last_beliefs: dict[str, Belief] = {}

    def frame(self, survey: Survey, selected: str, moves: Iterable[Move]) -> Json:
        """Build a frame that shows the cluster as the node at the address `selected` sees it.

        If there is no such node, the views of all nodes are combined. `moves` are the slot migrations in
        progress.
        """
        self._last_beliefs = _merge_beliefs(survey, self._last_beliefs)
        number_nodes(self._numbers, self._last_beliefs.items())
        moves_json = [{"text": str(move), "slots": runs(move.slots)} for move in moves]
        return _build_frame(survey, selected, dict(self._last_beliefs), self._numbers) | {"moves": moves_json}


def _build_frame(
    survey: Survey, selected: str, beliefs: dict[str, Belief], numbers: Mapping[str, int]
) -> Json:
    """Build the part of a frame that describes the nodes and the state of the cluster.

    `beliefs` has the role and slots to show for each node, and `numbers` each node's number, both by address.
    If the node at `selected` has a view of the cluster, that view overrides `beliefs`.
    """
    viewer = survey.at(selected)
    shows_selected_view = viewer is not None and bool(viewer.beliefs)
    if viewer is not None and shows_selected_view:
        survey = survey.seen_by(viewer)
        beliefs |= {survey.name(belief): belief for belief in viewer.beliefs.values()}
    outlook = Outlook(survey, survey.viewer or Facts(""))
    witnesses = [outlook.viewer]
    if not shows_selected_view:
        witnesses += [node for voter in outlook.able_voters if (node := survey.facts_of(voter))]
    refusals = outlook.label_refusals()
    has_several_versions = len({node.title for node in survey.nodes if node.title}) > 1
    return {
        "hasSeveralVersions": has_several_versions,
        "isCluster": survey.is_cluster,
        "isOk": survey.viewer is not None and survey.viewer.is_ok,
        "epoch": outlook.viewer.epoch,
        "viewer": selected if shows_selected_view else "",
        "reasons": [reason._asdict() for reason in reasons(survey)[:_MAX_LISTED]],
        "nodes": [
            _describe_node(outlook, name, belief, witnesses, shows_selected_view=shows_selected_view)
            | {"number": numbers[name], "refusal": refusals.get(name, "")}
            for name, belief in beliefs.items()
            if name in numbers
        ],
        "transfers": [transfer._asdict() for transfer in outlook.transfers()[:_MAX_LISTED]],
    }


def _merge_beliefs(survey: Survey, previous: Mapping[str, Belief]) -> dict[str, Belief]:
    """Return the role and slots to show for each node, by address, as a `Belief`.

    They come from the view of the best-informed node, `survey.viewer`. A node that is missing from that view
    is shown without slots, in the role that it reports itself. If it does not answer either, its role comes
    from `previous`, the result of the last call.
    """
    viewer = survey.viewer or Facts("")
    beliefs = {survey.name(belief): belief for belief in viewer.beliefs.values() if belief.doubt != "joining"}
    for node in survey.nodes:
        viewers_belief = beliefs.get(node.address)
        if node.itself is None:
            former = previous.get(node.address) or Belief(node.address, node.address, "primary")
            beliefs[node.address] = viewers_belief or former._replace(slots=0)
        elif viewers_belief is None:
            beliefs[node.address] = node.itself._replace(slots=0)
        elif not node.is_cluster:
            # Show the role that the server itself reports, even if the sentinels expect another.
            beliefs[node.address] = viewers_belief._replace(
                role=node.itself.role, primary_id=node.itself.primary_id
            )
    return beliefs


def _describe_node(
    outlook: Outlook, name: str, belief: Belief, witnesses: Sequence[Facts], *, shows_selected_view: bool
) -> Json:
    """Return the JSON with which the page draws one node.

    The node is shown as suspected if any of `witnesses` (the nodes whose views count) suspects that it has
    failed.
    """
    survey = outlook.survey
    facts = survey.facts_of(belief) or Facts(name, state="unreachable")
    views = [(witness, view) for witness in witnesses if (view := witness.beliefs.get(belief.node_id))]
    is_suspected = any(view.doubt == "suspected" for _, view in views)
    # How long each witness has waited for a reply from this node, as a fraction of its timeout.
    timeout_fractions = [
        view.silent_ms / witness.rules.timeout_ms for witness, view in views if witness.rules.timeout_ms
    ]
    primary = outlook.viewer.beliefs.get(belief.primary_id)
    lag = survey.lag(belief) if belief.role == "replica" else None
    return {
        "name": name,
        "state": facts.state,
        "version": facts.title,
        "role": belief.role,
        "primary": survey.name(primary) if primary is not None else belief.primary_id,
        "epoch": belief.epoch,
        "slots": runs(belief.slots),
        "isDead": bool(belief.slots) and outlook.is_missing(belief),
        "isKnown": not shows_selected_view or belief.node_id in outlook.viewer.beliefs,
        "doubt": belief.doubt or ("suspected" if is_suspected else ""),
        "wait": round(min(max(timeout_fractions, default=0), 1), 2),
        "keys": facts.keys if facts.beliefs and belief.role != "sentinel" else None,
        "lag": str(lag or ""),
        "side": next((index for index, side in enumerate(survey.sides) if name in side), 0),
    }
