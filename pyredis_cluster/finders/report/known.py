"""Matches findings with a baseline, including old baselines that list kinds of faults instead of rules."""

from __future__ import annotations

from typing import Final

from pyredis_cluster.finders.baseline import Baseline
from pyredis_cluster.finders.command_sets import FLUSHES
from pyredis_cluster.finders.faults import Fault, Trait
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.rules import handlers, recovery, ttls
from pyredis_cluster.finders.judge.rules.rule import Match, Rule
from pyredis_cluster.finders.plan.steps import Step
from pyredis_cluster.finders.record.runs import keys_of

_OLD_MAX_REQUESTS: Final = 300
"""The version that wrote old-format baselines tried few or no faults after this many requests."""


def baseline_entry(step: Step, rule: Rule, match: Match) -> str:
    """Return the line that lists a finding in a baseline, such as `lost_ttl shop.py::pay`."""
    function = match.location.function if match.location else step.function
    return f"{rule.name} {function}"


def is_listed(baseline: Baseline, step: Step, evidence: Evidence, rule: Rule, match: Match) -> bool:
    """Return whether the baseline lists a finding, in the current form or that of an earlier version."""
    if any(baseline.has(entry) for entry in _possible_entries(step, evidence, rule, match)):
        return True
    request = step.subject
    return baseline.has_legacy_entry(step.point.fault.kind, request.command.upper(), [request.caller.wrapper])


def _possible_entries(step: Step, evidence: Evidence, rule: Rule, match: Match) -> list[str]:
    """Return the lines with which this version or an earlier one may have listed a finding."""
    functions = [location.function for location in (match.location, match.call_site) if location]
    current_functions = functions or [step.function]
    entries = [f"{rule.name} {function}" for function in current_functions]
    former_functions = [*functions, step.function]
    if evidence.failure and evidence.failure.location:
        former_functions.append(evidence.failure.location.function)
    for former_rule in rule.formerly:
        entries += [f"{former_rule} {function}" for function in former_functions]
    return [*entries, legacy_entry(step)]


def is_newer_than_baseline(baseline: Baseline, rule: Rule, evidence: Evidence) -> bool:
    """Return whether the baseline is from an older version that could not have found this problem."""
    return baseline.is_outdated and not _was_findable(rule, evidence)


def legacy_entry(step: Step) -> str:
    """Return the line that lists this step's findings in an old-format baseline: its fault and function."""
    return f"{step.point.fault.kind} {step.function}"


def _was_findable(rule: Rule, evidence: Evidence) -> bool:
    """Return whether the version that wrote old-format baselines could have found this problem.

    If not, its absence from such a baseline does not mean that the problem is new.
    """
    fault = evidence.fault
    if (
        fault.has(Trait.SLOW)
        or fault.has(Trait.OF_SEARCH)
        or evidence.faulted_request.number > _OLD_MAX_REQUESTS
    ):
        return False  # That version tried few or none of these faults.
    if rule in (ttls.lost_ttl, ttls.stuck_lock):
        return _leaves_keys_until_end(evidence)
    failure = evidence.failure
    if failure is None:
        return rule not in (handlers.wrong_except, handlers.broken_handler)
    if rule is recovery.no_recovery:
        return failure.is_connection_error
    if evidence.run.connection_failures or failure.is_connection_error:
        return False  # That version accepted a connection error that was raised or logged.
    if fault is Fault.EXPIRY or evidence.run.injection.expired:
        # After an expiry, that version reported only crashes.
        return bool(failure.crash_location or failure.last_error)
    return True


def _leaves_keys_until_end(evidence: Evidence) -> bool:
    """Return whether the keys that the faulted call has left behind still exist at the end of the test.

    The result is False if one of them is used only inside a script, without any request naming it.
    """
    run = evidence.run
    if any(sent.command in FLUSHES for sent in run.requests[evidence.faulted_request.number :]):
        return False
    final_keys = {key for key in keys_of(run.requests) if run.whole.after.get(key)}
    return all(key in final_keys for key, state in evidence.call.after.items() if state)
