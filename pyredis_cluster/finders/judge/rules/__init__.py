"""The rules that decide whether a faulted run shows a bug."""

from __future__ import annotations

from itertools import islice
from types import ModuleType
from typing import Final

from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.rules import atomicity, dismissals, failures, handlers, recovery, risks
from pyredis_cluster.finders.judge.rules.rule import Match, Rule


def _declared_in(*modules: ModuleType) -> list[Rule]:
    return [each for module in modules for each in vars(module).values() if isinstance(each, Rule)]


_DEFECTS: Final = _declared_in(atomicity, handlers, recovery)
_EXPLANATIONS: Final = _declared_in(risks, dismissals, failures)
RULES: Final = {rule.name: rule for rule in (*_DEFECTS, *_EXPLANATIONS)}
"""All rules by name, in the order in which they are tried."""


def judge(evidence: Evidence) -> list[tuple[Rule, Match]]:
    """All defects that match, or else the first other rule. Only a passed test can match none."""
    explanations = ((rule, match) for rule in _EXPLANATIONS for match in rule.matches(evidence))
    return [(rule, match) for rule in _DEFECTS for match in rule.matches(evidence)] or [
        *islice(explanations, 1)
    ]
