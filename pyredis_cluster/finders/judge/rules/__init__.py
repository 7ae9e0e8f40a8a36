"""The rules that decide whether a faulted run shows a bug."""

from __future__ import annotations

from types import ModuleType
from typing import Final

from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.rules import (
    atomicity,
    dismissals,
    failures,
    handlers,
    recovery,
    refusals,
    risks,
    scans,
    ttls,
)
from pyredis_cluster.finders.judge.rules.rule import FollowUp, Match, Rule


def _declared_in(*modules: ModuleType) -> list[Rule]:
    return [each for module in modules for each in vars(module).values() if isinstance(each, Rule)]


_DEFECTS: Final = _declared_in(atomicity, ttls, handlers, refusals, recovery, scans)
_EXPLANATIONS: Final = _declared_in(risks, dismissals, failures)
RULES: Final = {rule.name: rule for rule in (*_DEFECTS, *_EXPLANATIONS)}
"""All rules by name, in the order in which they are tried."""


def follow_up_for(evidence: Evidence) -> FollowUp | None:
    """The further run that a rule needs before `judge`. No two rules ask about the same failure."""
    for rule in RULES.values():
        if rule.follow_up is not None and (follow_up := rule.follow_up(evidence)):
            return follow_up
    return None


def judge(evidence: Evidence) -> list[tuple[Rule, Match]]:
    """All defects that match, or else the first other rule. Only a passed test can match none."""
    if defects := [(rule, match) for rule in _DEFECTS for match in rule.matches(evidence)]:
        return defects
    for rule in _EXPLANATIONS:
        if matches := rule.matches(evidence):
            return [(rule, matches[0])]
    return []
