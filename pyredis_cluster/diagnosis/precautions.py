"""Guards the advice to replace a primary or give up its keys, which loses data if it is still running."""

from __future__ import annotations

from collections.abc import Iterable

from pyredis_cluster.diagnosis.survey import Belief, Survey
from pyredis_cluster.diagnosis.wording import agreeing, listed


def guard_remedy(survey: Survey, primaries: Iterable[Belief], remedy: str) -> str:
    """Return `remedy` as it is only if all these missing primaries are known to be down.

    If one of them shows a sign of life, return other advice. If their state is unknown, ask to check it.
    """
    unknown = []
    for primary in primaries:
        if sign := _sign_of_life(survey, primary):
            return f"{sign}. Restore contact with it, or stop it before you replace it."
        node = survey.facts_of(primary)
        if primary.has_address and (node is None or node.state != "down"):
            unknown.append(survey.name(primary))
    if not unknown:
        return remedy
    verb = agreeing(len(unknown), "is", "are")
    return f"First make sure that {listed(unknown)} {verb} down, and not just out of reach. {remedy}"


def _sign_of_life(survey: Survey, primary: Belief) -> str:
    """A clause that says why a primary seems to be running; empty if nothing suggests that."""
    node = survey.facts_of(primary)
    if node is None or node.state == "down":
        return ""
    if node.state != "unreachable" or node.is_listening:
        return f"{node.address} is still running"
    witness = survey.witness_of(primary)
    return f"{witness.address} is still connected to {node.address}" if witness is not None else ""
