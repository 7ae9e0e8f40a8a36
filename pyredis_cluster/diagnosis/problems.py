"""The symptoms that `status` lists, each in a few words. `reasons.py` gives their causes."""

from __future__ import annotations

from collections.abc import Iterator

from pyredis_cluster.diagnosis.outlook import Outlook
from pyredis_cluster.diagnosis.survey import Facts, Survey
from pyredis_cluster.diagnosis.wording import agreeing, some_ranges
from pyredis_cluster.protocol.slot_ranges import ranges_of, runs

_WORDS = {"failed": "failed", "suspected": "failing", "joining": "joining", "lost": "lost"}


def state_word(doubt: str, *, answers: bool) -> str:
    """What is wrong with a node, such as `failed` or `no answer`; empty if nothing is."""
    return _WORDS.get(doubt) or ("" if answers else "no answer")


def problems(survey: Survey) -> Iterator[str]:
    """Yield all symptoms, the most severe first."""
    if survey.viewer is None:
        return
    outlook = Outlook(survey, survey.viewer)
    if survey.is_cluster:
        if not survey.viewer.is_ok:
            yield "the cluster is down: cluster_state is not ok"
        if slots := outlook.unowned:
            yield f"{slots.bit_count()} slots have no owner: {some_ranges(runs(slots))}"
    refusals = list(outlook.refusals())
    for name, refusal, _ in refusals:
        yield f"{name}: {refusal.label}"
    refusing = {name for name, _, _ in refusals}
    for each in outlook.known:
        node = survey.facts_of(each) or Facts(each.address, state="unreachable")
        if word := state_word(each.doubt, answers=node.is_up or node.address in refusing):
            yield f"{each.address} {word}" + (f": {node.failure}" if node.failure else "")
    for replica, lag in outlook.lagging():
        yield f"{replica.address}: {lag}"
    for node in survey.running:
        yield from _open_slots(survey, node)
        for question in node.open_questions:
            yield f"{node.address}: unverified, because it refuses {question.command}"
    if others := [node.address for node in outlook.dissenters()]:
        who = f"{', '.join(others)} {agreeing(len(others), 'has', 'have')}"
        yield f"nodes disagree about the owners of slots: {who} another view than the rest"


def _open_slots(survey: Survey, node: Facts) -> Iterator[str]:
    ways: dict[str, list[int]] = {}
    for slot, is_migrating, other_id, _ in node.open_slots:
        way = f"{'migrating to' if is_migrating else 'importing from'} {survey.name_of(other_id)}"
        ways.setdefault(way, []).append(slot)
    for way, slots in ways.items():
        yield f"{node.address} has slots {some_ranges(ranges_of(slots))} open, {way}"
