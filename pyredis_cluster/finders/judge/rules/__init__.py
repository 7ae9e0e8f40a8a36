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


def _collect_rules(*modules: ModuleType) -> list[Rule]:
    return [each for module in modules for each in vars(module).values() if isinstance(each, Rule)]


_DEFECTS: Final = _collect_rules(atomicity, ttls, handlers, refusals, recovery, scans)
_EXPLANATIONS: Final = _collect_rules(risks, dismissals, failures)
RULES: Final = {rule.name: rule for rule in (*_DEFECTS, *_EXPLANATIONS)}
"""All rules by name, in the order in which they are tried."""


def find_follow_up(evidence: Evidence) -> FollowUp | None:
    """Return the extra run that a rule needs before `judge`, or None."""
    for rule in RULES.values():
        if rule.follow_up is not None and (follow_up := rule.follow_up(evidence)):
            return follow_up
    return None


def judge(evidence: Evidence) -> list[tuple[Rule, Match]]:
    """Return all matching defects, or else the first matching warning or dismissal."""
    if defects := [(rule, match) for rule in _DEFECTS for match in rule.matches(evidence)]:
        return defects
    for rule in _EXPLANATIONS:
        if matches := rule.matches(evidence):
            return [(rule, matches[0])]
    return []
