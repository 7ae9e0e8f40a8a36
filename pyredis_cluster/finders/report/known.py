"""Matches findings with a baseline, also one in the first format, which lists kinds of faults, not rules."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.finders.baseline import Baseline
from pyredis_cluster.finders.faults import Fault, Trait
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.rules import atomicity, handlers, recovery
from pyredis_cluster.finders.judge.rules.rule import Match, Rule
from pyredis_cluster.finders.plan.steps import Step

_MOST_REQUESTS: Final = 300


def entry_of(step: Step, rule: Rule, match: Match) -> str:
    """The line of a baseline for a finding."""
    return f"{rule.name} {match.place.function if match.place else step.function}"


def is_listed(baseline: Baseline, step: Step, evidence: Evidence, rule: Rule, match: Match) -> bool:
    """Whether the baseline has a finding, under its present name or an earlier one."""
    sent, raised_at = step.subject, evidence.failure.place if evidence.failure else None
    functions = [place.function for place in (match.place, match.call_site) if place] or [step.function]
    former = [*functions, step.function, *([raised_at.function] if raised_at else [])]
    entries = [f"{rule.name} {function}" for function in functions]
    entries += [f"{name} {function}" for name in rule.formerly for function in former]
    return any(map(baseline.has, [*entries, old_entry(step)])) or baseline.had(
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
        or evidence.fault.has(Trait.OF_SEARCH)
        or evidence.hit.number > _MOST_REQUESTS
    ):
        return False  # It tried few or none of these.
    if rule in (atomicity.lost_ttl, atomicity.stuck_lock):  # It saw only declared keys, at the end.
        left = {key for sent in run.requests for key in sent.keys if run.whole.after.get(key)}
        is_flushed = any(sent.command.startswith("flush") for sent in run.requests[evidence.hit.number :])
        return not is_flushed and all(key in left for key, state in evidence.call.after.items() if state)
    if failure is None:
        return rule not in (handlers.wrong_except, handlers.broken_handler)
    if rule is recovery.no_recovery:
        return failure.is_of_connection
    has_expired = bool(run.injection.expired) or evidence.fault is Fault.EXPIRY
    is_excused = has_expired and not (failure.slip or failure.last_error)
    return not (run.breaks or failure.is_of_connection or is_excused)  # An error may have been logged.
