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
"""The rules that name a specific bug in the application, such as a lost TTL."""
_EXPLANATIONS: Final = _collect_rules(risks, dismissals, failures)
"""The fallback rules: general risks, failures that the fault is expected to cause, and all others."""
RULES: Final = {rule.name: rule for rule in (*_DEFECTS, *_EXPLANATIONS)}
"""All rules by name, in the order in which they are tried."""


def find_follow_up(evidence: Evidence) -> FollowUp | None:
    """Return the first additional run of the test that a rule needs before it can decide, or None."""
    for rule in RULES.values():
        if rule.follow_up is not None and (follow_up := rule.follow_up(evidence)):
            return follow_up
    return None


def judge(evidence: Evidence) -> list[tuple[Rule, Match]]:
    """Apply the rules to a run, and return each matching rule with its match.

    All matches of the rules for specific bugs are returned. If there are none, return only the first match of
    a fallback rule, which gives a general warning, or classifies the failure as an expected result of the
    fault.
    """
    if defects := [(rule, match) for rule in _DEFECTS for match in rule.matches(evidence)]:
        return defects
    for rule in _EXPLANATIONS:
        if matches := rule.matches(evidence):
            return [(rule, matches[0])]
    return []
