"""The events that two surveys reveal: all that polling can know of a cluster's timeline."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from pyredis_cluster.diagnosis.event_kinds import Fields
from pyredis_cluster.diagnosis.survey import Belief, Facts, Survey
from pyredis_cluster.diagnosis.wording import listed, some_ranges
from pyredis_cluster.protocol.slot_ranges import runs

Change = tuple[str, str, Fields]
"""The name of a node, and the kind and the fields of its event."""

_DOUBTS = {"suspected": "suspected", "failed": "marked_failed", "": "heard_again"}


class Changes:
    """Compares each survey with the last answers of the nodes."""

    def __init__(self) -> None:
        self._answers: dict[str, Facts] = {}
        self._survey: Survey | None = None

    def since_last(self, survey: Survey, reporting: Collection[str] = ()) -> list[Change]:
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
            *[(new.address, "cluster_down", {}) for old, new in silent if old.is_ok and not new.is_ok],
            *[
                (new.address, "vote_counted", {"epoch": new.epoch})
                for old, new in silent
                if new.votes > old.votes
            ],
            # Servers outside a cluster report no change of their role.
            *_roles(silent if survey.is_cluster else pairs, survey),
            *[(new.address, "cluster_ok", {}) for old, new in silent if new.is_ok and not old.is_ok],
            *_membership(before, survey),
        ]


def _partitions(before: Survey, survey: Survey) -> Iterator[Change]:
    for side in survey.sides[1:]:
        if side not in before.sides:
            yield "A partition", "partition_began", {"nodes": listed(sorted(side))}
    if len(survey.sides) == 1 < len(before.sides):
        yield "The partition", "partition_ended", {}


def _presence(before: Survey, survey: Survey) -> Iterator[Change]:
    for node in survey.nodes:
        old = before.at(node.address)
        if old is not None and old.is_up and node.state == "unreachable":
            yield node.address, "unreachable", {}
        elif old is not None and node.is_up and old.state == "unreachable":
            yield node.address, "reachable", {}


def _doubts(pairs: list[tuple[Facts, Facts]], survey: Survey) -> list[Change]:
    found = [
        (new.address, _DOUBTS[belief.doubt], {"peer": survey.name(belief)})
        for old, new in pairs
        for node_id, belief in new.beliefs.items()
        if (had := old.beliefs.get(node_id)) and _is_news(had, belief, new, survey)
    ]
    return sorted(found, key=lambda each: each[1] != "suspected")


def _is_news(had: Belief, belief: Belief, observer: Facts, survey: Survey) -> bool:
    """Whether the observer's doubt about a node has changed for a reason that concerns this node."""
    if had.doubt == belief.doubt or had.doubt not in _DOUBTS or belief.doubt not in _DOUBTS:
        return False
    if observer.role != "sentinel":
        return True
    if belief.doubt:
        return had.doubt != "failed"
    # After a failover or a restart, a sentinel has new records, which begin without a doubt.
    node = survey.facts_of(belief)
    return (node is not None and node.is_up) or observer.is_connected_to(belief.node_id)


def _roles(pairs: list[tuple[Facts, Facts]], survey: Survey) -> Iterator[Change]:
    for old, new in pairs:
        was, me = old.itself, new.itself
        if was is None or me is None or was.primary_id == me.primary_id:
            continue
        if primary := new.beliefs.get(me.primary_id):
            yield new.address, "became_replica", {"primary": survey.name(primary)}
        else:
            yield new.address, "became_primary", {"epoch": me.epoch} if new.is_cluster else {}
            if me.slots:
                ranges = some_ranges(runs(me.slots))
                yield new.address, "slots_gained", {"slots": ranges, "slot_count": me.slots.bit_count()}


def _membership(before: Survey, survey: Survey) -> Iterator[Change]:
    had, has = _members(before), _members(survey)
    if had and has and survey.is_cluster:
        yield from ((name, "joined", {}) for node_id, name in has.items() if node_id not in had)
        yield from ((name, "left", {}) for node_id, name in had.items() if node_id not in has)


def _members(survey: Survey) -> dict[str, str]:
    """By id, the names of the nodes that any node knows."""
    known = {each.node_id: each for node in survey.running for each in node.beliefs.values()}
    return {node_id: survey.name(each) for node_id, each in known.items() if each.doubt != "joining"}
