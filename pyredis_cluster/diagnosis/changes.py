"""The events that two surveys reveal: all that polling can know of a cluster's story.

The events have the texts that `deployment/events/timeline.py` gives them in servers of this package.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from pyredis_cluster.diagnosis.survey import Facts, Survey
from pyredis_cluster.diagnosis.wording import listed, slots_text

Happening = tuple[str, str]
"""The name of a node, and the text of its event."""

_DOUBTS = {"suspected": "PFAIL of {}", "failed": "FAIL of {}", "": "hears {} again"}


class Changes:
    """Compares each survey with the last answers of the nodes."""

    def __init__(self) -> None:
        self._answers: dict[str, Facts] = {}
        self._survey: Survey | None = None

    def since_last(self, survey: Survey, reporting: Collection[str] = ()) -> list[Happening]:
        """The events since the last survey, in the order of a failover. The first survey has none.

        Events that the nodes at the addresses in `reporting` report themselves are left out.
        """
        before, self._survey = self._survey, survey
        pairs = [(old, new) for new in survey.running if (old := self._answers.get(new.address))]
        self._answers = {
            node.address: last
            for node in survey.nodes
            if (last := node if node.is_up else self._answers.get(node.address))
        }
        if before is None:
            return []
        silent = [(old, new) for old, new in pairs if new.address not in reporting]
        return [
            *_partitions(before, survey),
            *_presence(before, survey),
            *_doubts(silent, survey),
            *[(new.address, "cluster state: fail") for old, new in silent if old.is_ok and not new.is_ok],
            *[(new.address, f"votes in epoch {new.epoch}") for old, new in silent if new.votes > old.votes],
            # Servers outside a cluster report no change of their role.
            *_roles(silent if survey.is_cluster else pairs, survey),
            *[(new.address, "cluster state: ok") for old, new in silent if new.is_ok and not old.is_ok],
            *_membership(before, survey),
        ]


def _partitions(before: Survey, survey: Survey) -> Iterator[Happening]:
    for side in survey.sides[1:]:
        if side not in before.sides:
            yield "A partition", f"cuts off {listed(sorted(side))}"
    if len(survey.sides) == 1 < len(before.sides):
        yield "The partition", "is over"


def _presence(before: Survey, survey: Survey) -> Iterator[Happening]:
    for node in survey.nodes:
        old = before.at(node.address)
        if old is not None and old.is_up and node.state == "unreachable":
            yield node.address, "does not answer"
        elif old is not None and node.is_up and old.state == "unreachable":
            yield node.address, "answers again"


def _doubts(pairs: list[tuple[Facts, Facts]], survey: Survey) -> list[Happening]:
    found = [
        (new.address, _DOUBTS[belief.doubt].format(survey.name(belief)))
        for old, new in pairs
        for node_id, belief in new.beliefs.items()
        if (had := old.beliefs.get(node_id)) and had.doubt != belief.doubt
        if had.doubt in _DOUBTS and belief.doubt in _DOUBTS
    ]
    return sorted(found, key=lambda each: not each[1].startswith("PFAIL"))


def _roles(pairs: list[tuple[Facts, Facts]], survey: Survey) -> Iterator[Happening]:
    for old, new in pairs:
        was, me = old.itself, new.itself
        if was is None or me is None or was.primary_id == me.primary_id:
            continue
        if primary := new.beliefs.get(me.primary_id):
            yield new.address, f"is a replica of {survey.name(primary)}"
        else:
            yield new.address, f"is a primary, epoch {me.epoch}" if new.is_cluster else "is a primary"
            if me.slots:
                yield new.address, f"owns {slots_text(me.slots)} now"


def _membership(before: Survey, survey: Survey) -> Iterator[Happening]:
    had, has = _members(before), _members(survey)
    if had and has and survey.is_cluster:
        yield from ((name, "joins the cluster") for node_id, name in has.items() if node_id not in had)
        yield from ((name, "leaves the cluster") for node_id, name in had.items() if node_id not in has)


def _members(survey: Survey) -> dict[str, str]:
    """By id, the names of the nodes that any node knows."""
    known = {each.node_id: each for node in survey.running for each in node.beliefs.values()}
    return {node_id: survey.name(each) for node_id, each in known.items() if each.doubt != "joining"}
