"""Matches findings with a baseline, also one in the first format, which lists kinds of faults, not rules."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.finders.baseline import Baseline
from pyredis_cluster.finders.faults import Fault, Trait
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.rules import defects
from pyredis_cluster.finders.judge.rules.rule import Match, Rule
from pyredis_cluster.finders.plan.steps import Step

_MOST_REQUESTS: Final = 300


def entry_of(step: Step, rule: Rule, match: Match) -> str:
    """The line of a baseline for a finding."""
    return f"{rule.name} {match.place.function if match.place else step.function}"


def is_listed(baseline: Baseline, step: Step, rule: Rule, match: Match) -> bool:
    """Whether the baseline has a finding, under its present name or an earlier one."""
    sent = step.subject
    return any(map(baseline.has, (entry_of(step, rule, match), old_entry(step)))) or baseline.had(
        step.point.fault.kind, sent.command.upper(), [sent.caller.wrapper]
    )


def is_excused(baseline: Baseline, rule: Rule, evidence: Evidence) -> bool:
    """Whether a finding must not fail the run, because the baseline's version may have missed it."""
    return baseline.is_outdated and not _was_findable(rule, evidence)


def old_entry(step: Step) -> str:
    """The line in the first format for any finding at this step."""
    return f"{step.point.fault.kind} {step.function}"


def _was_findable(rule: Rule, evidence: Evidence) -> bool:
    run, failure = evidence.run, evidence.failure
    if (
        evidence.fault.has(Trait.SLOW)
        or evidence.fault.has(Trait.OF_CALL)
        or evidence.hit.number > _MOST_REQUESTS
    ):
        return False  # It tried few or none of these.
    if rule in (defects.lost_ttl, defects.stuck_lock):  # It saw only declared keys, at the end of the test.
        left = {key for sent in run.requests for key in sent.keys if run.whole.after.get(key)}
        is_flushed = any(sent.command.startswith("flush") for sent in run.requests[evidence.hit.number :])
        return not is_flushed and all(key in left for key, state in evidence.call.after.items() if state)
    if failure is None:
        return rule not in (defects.wrong_except, defects.broken_handler)
    if rule is defects.no_recovery:
        return failure.is_of_connection
    has_expired = bool(run.injection.expired) or evidence.fault is Fault.EXPIRY
    is_excused = has_expired and not (failure.slip or failure.last_error)
    return not (run.breaks or failure.is_of_connection or is_excused)  # An error may have been logged.
