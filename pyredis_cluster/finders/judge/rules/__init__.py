"""The rules that decide whether a run with a fault shows a bug."""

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
    """Return the rules of these modules, in the order in which they are defined."""
    return [member for module in modules for member in vars(module).values() if isinstance(member, Rule)]


_BUG_RULES: Final = _collect_rules(atomicity, ttls, handlers, refusals, recovery, scans)
"""The rules that name a specific bug in the application, such as a lost TTL."""
_FALLBACK_RULES: Final = _collect_rules(risks, dismissals, failures)
"""The fallback rules: general risks, failures that the fault is expected to cause, and all others."""
RULES: Final = {rule.name: rule for rule in (*_BUG_RULES, *_FALLBACK_RULES)}
"""All rules by name, in the order in which they are tried."""


def find_follow_up(evidence: Evidence) -> FollowUp | None:
    """Return the first additional run of the test that a rule needs before it can decide, or None."""
    for rule in RULES.values():
        if rule.follow_up is not None and (follow_up := rule.follow_up(evidence)):
            return follow_up
    return None


def judge(evidence: Evidence) -> list[tuple[Rule, Match]]:
    """Apply the rules to a run, and return a (rule, match) pair for each thing that they find.

    The rules for specific bugs, such as a lost TTL, come first, and all their matches are returned. If they
    find nothing, the fallback rules are tried, and only the first match is returned. A fallback rule gives a
    general warning, or says that the fault was expected to make the test fail.
    """
    if bugs := [(rule, match) for rule in _BUG_RULES for match in rule.matches(evidence)]:
        return bugs
    for rule in _FALLBACK_RULES:
        if matches := rule.matches(evidence):
            return [(rule, matches[0])]
    return []
