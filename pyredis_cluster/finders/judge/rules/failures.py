"""The warnings for test failures that no other rule explains. One of them matches each failure."""

from __future__ import annotations

from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.judge.advice import choose_advice
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.rules.rule import Level, Match, rule
from pyredis_cluster.finders.record.failures import Verdict


@rule(
    Level.WARNING,
    "wrong result",
    advice="Make the application handle this fault. The finding's `fix` line says how.",
)
def wrong_result(evidence: Evidence) -> Match | None:
    """An assertion fails, or the application raises an error of its own."""
    if not evidence.ends_with(Verdict.WRONG_RESULT):
        return None
    if evidence.fault is Fault.REORDERED and evidence.follow_up is not None:
        # The scan was run again without a duplicate. That run shows the effect of the order alone.
        return Match(advice=choose_advice(evidence), failure=evidence.follow_up.failure)
    return Match(advice=choose_advice(evidence))


@rule(
    Level.WARNING, "unexpected error", advice="Catch this error, or retry. The finding's `fix` line says how."
)
def unexpected_error(evidence: Evidence) -> Match | None:
    """The client raises an error that is not a connection error, such as NOSCRIPT or LockNotOwnedError."""
    failure = evidence.failure
    if failure is None or failure.verdict is not Verdict.CLIENT_ERROR:
        return None
    return Match(location=failure.location, cause=failure.kind, advice=choose_advice(evidence))


@rule(
    Level.WARNING,
    "the test hangs",
    advice="Set a timeout for each wait, and handle the fault as the report suggests.",
)
def hang(evidence: Evidence) -> Match | None:
    """The run exceeds its time limit."""
    if not evidence.ends_with(Verdict.NO_END):
        return None
    return Match(advice=choose_advice(evidence))


@rule(
    Level.WARNING,
    "the command fails",
    advice="Check whether the test fails only because it does not expect the injected error.",
    is_general=True,
    is_routine=True,
)
def command_failed(evidence: Evidence) -> Match | None:
    """Only under `run`: the exit code is not 0. There is one warning for each kind of fault."""
    if not evidence.ends_with(Verdict.EXIT_CODE):
        return None
    return Match(cause=evidence.fault.kind, advice=choose_advice(evidence))
