"""The warnings for test failures that no other rule explains. One of them matches each failure."""

from __future__ import annotations

from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.judge.advice import advice_for
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.rules.rule import Level, Match, rule
from pyredis_cluster.finders.record.failures import Verdict


@rule(Level.WARNING, "wrong result", "Handle the fault as the report suggests for its kind.")
def wrong_result(evidence: Evidence) -> Match | bool:
    """An assertion fails, or the application raises an error of its own."""
    # The follow-up of a scan shows the effect of the order alone.
    plain = evidence.follow_up.failure if evidence.follow_up and evidence.fault is Fault.REORDERED else None
    return evidence.ends_with(Verdict.WRONG_RESULT) and Match(advice=advice_for(evidence), failure=plain)


@rule(Level.WARNING, "unexpected error", "Handle the error as the report suggests for its class.")
def unexpected_error(evidence: Evidence) -> Match | bool:
    """The client raises an error that is not a connection error, such as NOSCRIPT or LockNotOwnedError."""
    if evidence.failure is None or not evidence.ends_with(Verdict.CLIENT_ERROR):
        return False
    return Match(place=evidence.failure.place, cause=evidence.failure.kind, advice=advice_for(evidence))


@rule(
    Level.WARNING, "the test hangs", "Put a limit on each wait, and handle the fault as the report suggests."
)
def hang(evidence: Evidence) -> Match | bool:
    """The run exceeds its time limit."""
    return evidence.ends_with(Verdict.NO_END) and Match(advice=advice_for(evidence))


@rule(
    Level.WARNING,
    "the command fails",
    "Check whether the test has only met the injected error.",
    is_general=True,
    is_routine=True,
)
def command_failed(evidence: Evidence) -> Match | bool:
    """Only under `run`: the exit code is not 0. There is one warning for each kind of fault."""
    return evidence.ends_with(Verdict.EXIT_CODE) and Match(
        cause=evidence.fault.kind, advice=advice_for(evidence)
    )
