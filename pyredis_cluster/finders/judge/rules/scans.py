"""The rule for scans that stop early."""

from __future__ import annotations

from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.judge.comparison import leaves_of
from pyredis_cluster.finders.judge.evidence import Evidence
from pyredis_cluster.finders.judge.rules.rule import Level, Match, rule
from pyredis_cluster.finders.record.failures import Verdict
from pyredis_cluster.finders.record.runs import (
    Sent,
)


@rule(
    Level.ERROR,
    "a scan stops before its end",
    advice="Repeat the scan with each new cursor until that is 0, as scan_iter does. A page may be empty.",
    outcome="wrong_result",
    formerly=("wrong_result",),
    suits_any_client=True,
)
def dropped_cursor(evidence: Evidence) -> Match | None:
    """A call gets a cursor other than 0 from SCAN, HSCAN, SSCAN or ZSCAN, and neither uses nor returns it.

    The test must notice the missing elements. It is a warning if the search does not know the call.
    """
    if evidence.fault is not Fault.REORDERED or not evidence.ends_with(Verdict.WRONG_RESULT):
        return None
    cursor = _next_cursor(evidence.hit)
    if cursor is None:
        return None
    if any(cursor in word for sent in evidence.later for word in sent.arguments):
        return None  # The scan goes on, or its cursor is stored for a later batch.
    if _may_return_cursor(evidence, cursor):
        return None
    template = "{} returned a cursor other than 0, but the scan was not continued"
    return Match(template, (evidence.hit,), is_proven=evidence.knows_calls)


def _next_cursor(sent: Sent) -> bytes | None:
    """The cursor with which a scan must go on; None if it is complete, or if the request is no scan."""
    match sent.reply:
        case (bytes(cursor), tuple()) if cursor != b"0":
            return cursor
    return None


def _may_return_cursor(evidence: Evidence, cursor: bytes) -> bool:
    """Whether the call's result has a new part that is long enough for the cursor, as a page token is."""
    new_parts = set(leaves_of(evidence.call.result)) - set(leaves_of(evidence.normal_call.result))
    return any(len(str(part)) >= len(cursor) for part in new_parts)
