"""Keeps a run green whose baseline lists kinds of faults, as the first format did, instead of rules."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.finders.faults import CALL_KINDS, SLOW, Fault
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.rules import defects
from pyredis_cluster.finders.judge.rules.rule import Rule
from pyredis_cluster.finders.plan.steps import Step

_MOST_REQUESTS: Final = 300


def old_entry(step: Step) -> str:
    """The line of such a baseline for any finding at this step."""
    return f"{step.point.fault.kind} {step.function}"


def was_findable(rule: Rule, evidence: Evidence) -> bool:
    """Whether the version that wrote such baselines would surely have reported this run."""
    run, failure = evidence.run, evidence.failure
    if evidence.fault in SLOW or evidence.fault.kind in CALL_KINDS or evidence.hit.number > _MOST_REQUESTS:
        return False  # It tried few or none of these.
    if rule in (defects.lost_ttl, defects.stuck_lock):  # It saw only declared keys, at the end of the test.
        return all(key in run.left for key, state in evidence.call.after.items() if state)
    if failure is None:
        return rule not in (defects.wrong_except, defects.broken_handler)
    if rule is defects.no_recovery:
        return failure.is_of_connection
    has_expired = bool(run.expired) or evidence.fault is Fault.EXPIRY
    is_excused = has_expired and not (failure.slip or failure.last_error)
    return not (run.breaks or failure.is_of_connection or is_excused)  # An error may have been logged.
